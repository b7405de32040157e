// Reads pages of records: of one stream, or of all streams with a prefix.
import { cluster, send, streamPath, through, type Problem } from "../api";
import { parseTime, size } from "../format";
import { withQuery, type Query } from "../route";
import type { Stream } from "../types";
import { bare, members, partsOf } from "./json";
import { filterFor, hasNewForm } from "./search";

const PREVIEW_LENGTH = 2048;
export const PAGE_BYTES = 2 ** 21;

/**
 * One stream, or the streams with a prefix: a folder, or `T~` for the topic T. A record's *place* is its offset in the
 * first case, and its position in the log in the second. Readable records have places in [lowest, end).
 */
export type Source = { name: string; stream?: Stream; lowest: number; end: number; rate?: number };
/** `text` is the beginning of the value as JSON, or says that it is bytes or a tombstone. */
export type Row = Record<"place" | "offset", number> &
  Record<"time" | "key" | "text", string> & { stream?: string; arrived?: number };
/** A deletion, or a trim. */
type Removal = { position: number; stream: string; before_offset?: number };

export const sourceOf = (stream: Stream, rate?: number): Source => ({
  name: stream.stream,
  stream,
  lowest: stream.lowest_offset,
  end: stream.stable_offset ?? stream.next_offset,
  rate,
});

export const recordsPath = (name: string, query: Query) => withQuery(`${streamPath(name)}/records`, query);
export const prefixPath = (prefix: string, query: Query) => withQuery("/v1/log/records", { prefix, ...query });
export const pathOf = ({ name, stream }: Source, query: Query) =>
  stream ? recordsPath(name, { ...query, stream_id: stream.stream_id }) : prefixPath(name, query);

export function rowOf(line: string): Row {
  const { position, stream, offset, timestamp, key, key_base64, value, value_base64 = "", tombstone } = partsOf(line);
  const text = tombstone
    ? "tombstone, no value"
    : (value?.slice(0, PREVIEW_LENGTH) ??
      `${size(Math.floor(value_base64.replace(/["=]/g, "").length * 0.75))}, binary`);
  // A slice would keep its whole page in memory.
  return structuredClone({
    place: +(position ?? offset!),
    stream: stream && bare(stream),
    offset: +offset!,
    time: bare(timestamp!),
    key: bare(key ?? key_base64 ?? "").slice(0, 200),
    text,
  });
}

const tooOld = (what: string): Problem => ({ status: 400, code: "too-old", detail: `This node is too old ${what}` });

function explainAge(problem: Problem): never {
  const parameter = /^(?:unknown|duplicate) query parameter '(where|last)'/.exec(problem.detail)?.[1];
  if (parameter === "where") throw tooOld("to search by conditions. Search for text instead.");
  throw parameter ? tooOld("to count the records of several streams. Go to a time instead.") : problem;
}

/** `lines` has the JSON text of each record that contains `needle`. The next page starts at `next`. */
export async function readLines(path: string, stop?: AbortSignal, needle = "") {
  const answer = await send({ path }, stop).catch(explainAge);
  const text = await answer.text();
  // Such a node takes [] and * for parts of a name, and finds nothing.
  const { version = "" } = cluster.peek()?.members.find((one) => one.id === through.peek()) ?? {};
  if (/^0\.1[0-4]\./.test(version) && new URLSearchParams(path.split("?")[1]).getAll("where").some(hasNewForm))
    throw tooOld("for [] and *=. Search for text instead.");
  const page = partsOf(text.trim());
  const lines: string[] = [];
  const removals: Removal[] = [];
  for (const [, line] of members(page.records!)) {
    if (line.includes('"event":') && partsOf(line).event) removals.push(JSON.parse(line));
    else lines.push(line);
  }
  return {
    lines: needle ? lines.filter(filterFor(needle)) : lines,
    removals,
    recordBytes: lines.length && text.length / lines.length,
    next: +(page.next_position ?? page.next_offset!),
    end: +(page.end_position ?? page.end_offset!),
    warning: page.warning && bare(page.warning),
    /** With neither this nor a warning, a filtered page has examined no record. */
    hasFields: answer.headers.has("Cairn-Fields-Found") || (lines.length > 0 && !page.warning),
  };
}

export async function readRows(path: string, stop?: AbortSignal, needle = "") {
  const { lines, ...page } = await readLines(path, stop, needle);
  return { ...page, rows: lines.map(rowOf) };
}

/** The place of the first record from `start` on, or the end. A page of the log may be empty before its end. */
async function firstPlace(source: Source, start: Query): Promise<number> {
  const { rows, next, end } = await readRows(pathOf(source, { ...start, limit: 1 }));
  if (rows.length || next >= end || next === start.from) return rows[0]?.place ?? next;
  return firstPlace(source, { from: next });
}

/** The place for "-100" or a time; in one stream also for "1203318" or a Durable Streams offset. Throws a Problem. */
export async function locate(source: Source, typed: string) {
  const text = typed
    .trim()
    .replace("−", "-")
    .replace(/^\d{16}_/, "");
  if (/^-?\d[\d,]{0,18}$/.test(text)) {
    const n = +text.replaceAll(",", "");
    if (source.stream) return n < 0 ? Math.max(source.lowest, source.stream.next_offset + n) : n;
    if (n < 0) return firstPlace(source, { last: -n });
    throw new Error(`Each stream here has its own offset ${text}. Open one stream, or try -100, 14:32 or 7d.`);
  }
  const time = parseTime(text);
  const [what, offset] = source.stream ? ["offset or time", "1203318, "] : ["time", ""];
  if (isNaN(time)) throw new Error(`Invalid ${what} “${text}”. Try ${offset}-100, 14:32, yesterday 9:00 or 7d.`);
  return firstPlace(source, { from_time: Math.max(0, time) });
}
