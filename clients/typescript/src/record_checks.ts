// Refuses what a node would. In a producer's batch, that would be too late for the records after it.
import { checkFields } from "./errors.js";
import { kindOf } from "./json.js";
import type { RecordFields } from "./records.js";
import { cached } from "./runtime.js";

const STREAM = /^(?!_)([\w./:@+=-]{1,512})(~[1-9]\d{0,3})?$/;
const BAD_PART = /(^|\/)\.{0,2}(\/|$)/;
const HEADER = /^[\w!#$%&'*+.^`|~-]{1,128}$/;
const HEADER_RULE = "use 1 to 128 letters, digits and !#$%&'*+-.^_`|~";
const HEADERS_MAX = 64;

const isStreamName = cached((name: string) => !BAD_PART.test(STREAM.exec(name)?.[1] ?? ""));

function checkText(what: string, given: unknown): void {
  if (given === undefined || typeof given === "string") return;
  // A Date, for one, becomes a string.
  if (typeof given === "object" && JSON.stringify(given)?.startsWith('"')) return;
  throw new TypeError(`${what}: expected a string, not ${kindOf(given).toLowerCase()}`);
}

function checkHeaders(headers: Record<string, unknown>): void {
  if (kindOf(headers) !== "Object") throw new TypeError(`headers: expected an object, not ${kindOf(headers)}`);
  const names = new Set<string>();
  for (const [name, value] of Object.entries(headers)) {
    if (value === undefined) continue;
    if (!HEADER.test(name)) throw new TypeError(`invalid header name ${JSON.stringify(name)}: ${HEADER_RULE}`);
    if (names.has(name.toLowerCase())) throw new TypeError(`header "${name}" differs from another only in case`);
    names.add(name.toLowerCase());
    checkText(`header ${name}`, value);
  }
  if (names.size > HEADERS_MAX) throw new TypeError(`a record has at most ${HEADERS_MAX} headers`);
}

export function checkRecord(stream: string, fields: RecordFields): void {
  if (typeof stream !== "string") throw new TypeError("the first argument is the stream's name, a string");
  if (!isStreamName(stream)) {
    throw new TypeError(
      `invalid stream name ${JSON.stringify(stream.slice(0, 80))}: expected 1 to 512 characters from A-Z a-z 0-9 ` +
        ". _ - / : @ + =; it must not start with '_', and no part between slashes may be empty, '.' or '..'",
    );
  }
  checkFields("options", fields, ["key", "headers"]);
  checkText("key", fields.key);
  if (fields.headers !== undefined) checkHeaders(fields.headers);
}
