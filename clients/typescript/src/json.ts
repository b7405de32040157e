// JSON in which big integers stay exact. JSON.parse gives a reviver the source text only on recent
// runtimes, so such integers pass through the built-in functions as strings with a random mark.

/** 128 random bits in hex. crypto.randomUUID is missing on pages that are served without TLS. */
export function randomId(): string {
  const words = crypto.getRandomValues(new Uint32Array(4));
  return Array.from(words, (word) => word.toString(16).padStart(8, "0")).join("");
}

/** As JSON.parse, but an integer beyond Number.MAX_SAFE_INTEGER becomes a bigint. */
export function parse(text: string): unknown {
  const plain: unknown = JSON.parse(text); // also makes sure that only valid JSON is rewritten
  if (!/\d{16}/.test(text)) return plain;
  const mark = randomId();
  let inString = false;
  const marked = text.replace(/\\.|"|-?\d[\d.eE+-]*/g, (token) => {
    if (token === '"') inString = !inString;
    const isBig = !inString && /^-?[1-9]\d{15,}$/.test(token) && !Number.isSafeInteger(Number(token));
    return isBig ? `"${mark}${token}"` : token;
  });
  if (marked.length === text.length) return plain;
  return JSON.parse(marked, (_, value: unknown) =>
    typeof value === "string" && value.startsWith(mark) ? BigInt(value.slice(mark.length)) : value,
  );
}

/** Unlike `instanceof`, this knows the objects of other realms, as under Jest. */
export const kindOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1);
export const isDate = (value: unknown): value is Date => kindOf(value) === "Date";

function isLostInJson(value: unknown): boolean {
  if (typeof value !== "object" || value === null || Object.getPrototypeOf(value) === Object.prototype) return false;
  return ArrayBuffer.isView(value) || [Map, Set, Promise, ArrayBuffer, Blob].some((kind) => value instanceof kind);
}

/** Names `given` if JSON stores it as something else. `value` is the result of its toJSON, if it has one. */
function changedInJson(given: unknown, value: unknown, inArray: boolean): string | undefined {
  if (inArray && ["undefined", "function", "symbol"].includes(typeof value)) return `${typeof value} in an array`;
  if (typeof given !== "object" || given === null) return undefined;
  if (ArrayBuffer.isView(given)) return "a Buffer";
  if (given !== value) return value === null && isDate(given) ? "an invalid Date" : undefined;
  const kind = kindOf(given);
  if (kind === "Error" || given instanceof Error) return "an Error";
  const isKept = ["Object", "Array", "String", "Number", "Boolean"].includes(kind) || Object.keys(given).length > 0;
  return isKept ? undefined : `a ${kind}`;
}

let hasWarned = false;

function noteChange(what: string, strict: boolean): void {
  if (strict) throw new TypeError(`JSON cannot hold ${what}: convert it first, for example to a string`);
  if (hasWarned) return;
  hasWarned = true;
  console.warn(
    `cairn: ${what} is stored as something else. JSON changes every Buffer, Error and invalid Date in a value: ` +
      "convert them first, or refuse them with the option strictValues. This is said only once.",
  );
}

/**
 * As JSON.stringify, but writes a bigint, and throws a TypeError for NaN, a Map and the like.
 * What else would not come back as it was gets a warning, or with `strict` a TypeError.
 */
export function stringify(whole: unknown, strict = false): string {
  let mark = "";
  const raw = (digits: string) => (mark ||= randomId()) + digits;
  const text: string | undefined = JSON.stringify(whole, function (this: Record<string, unknown>, name, value) {
    // Not `value`: many programs define a BigInt.prototype.toJSON that makes a string.
    const given = this[name];
    if (typeof given === "bigint" || typeof value === "bigint")
      return raw(String(typeof given === "bigint" ? given : value));
    if (typeof value === "number" ? !Number.isFinite(value) : isLostInJson(value)) {
      const what = typeof value === "number" ? value : Object.prototype.toString.call(value);
      throw new TypeError(`JSON cannot hold ${what}${name && ` (in "${name}")`}`);
    }
    const changed = changedInJson(given, value, Array.isArray(this));
    if (changed) noteChange(`${changed} (in "${name}")`, strict);
    // With an exponent, a large number is not read back as a bigint.
    return Number.isInteger(value) && !Number.isSafeInteger(value) ? raw(value.toExponential()) : value;
  });
  if (text === undefined) throw new TypeError(`JSON cannot hold a value of the type ${typeof whole}`);
  return mark ? text.replace(new RegExp(`"${mark}([^"]+)"`, "g"), "$1") : text;
}

function renamed(value: unknown, rename: (name: string) => string, dates: string[]): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  if (isDate(value)) return value.toISOString();
  const result: Record<string, unknown> = {};
  for (const [name, field] of Object.entries(value)) {
    // The names of a webhook's headers are the user's.
    if (name === "headers") result[name] = kindOf(field) === "Headers" ? Object.fromEntries(field) : field;
    else if (typeof field === "string" && dates.includes(name)) result[rename(name)] = new Date(field);
    else result[rename(name)] = renamed(field, rename, dates);
  }
  return result;
}

const NAMES_MAX = 1000;

/** Replaces `pattern` in names. It keeps the results, because every receipt and ack has the same few names. */
function renamer(pattern: RegExp, replace: (found: string) => string): (name: string) => string {
  const known = new Map<string, string>();
  return (name) => {
    if (known.size > NAMES_MAX) known.clear();
    if (!known.has(name)) known.set(name, name.replace(pattern, replace));
    return known.get(name)!;
  };
}

const toCamelCase = renamer(/_./g, (found) => found.slice(1).toUpperCase());
const toSnakeCase = renamer(/[A-Z]/g, (capital) => `_${capital.toLowerCase()}`);

const TIMES = ["timestamp", "created", "last_append", "expires", "due", "last_error_time", "from_time"];

/** An object of the API, with names in camel case and times as dates. Not for arrays or users' values. */
export function fromApi<T>(value: unknown): T {
  return renamed(value, toCamelCase, TIMES) as T;
}

/** The reverse. Unknown names are kept, so that the node refuses a misspelt one. */
export function toApi(value: object): object {
  return renamed(value, toSnakeCase, []) as object;
}
