// A bounded window on a stream that loads at both ends.
import { signal } from "@preact/signals";
import { pause, problemOf, send, streamPath, type Problem } from "../api";
import { parseTime, size } from "../format";
import { visible } from "../live";
import { withQuery, type Query } from "../route";
import type { Stream } from "../types";
import { bare, fields, members } from "./json";
import { Backwards, searchOf } from "./search";

export const ROWS_MAX = 5000;
export const RATE_MAX = 500;
const PREVIEW_LENGTH = 2048;
const PAGE_BYTES = 2 ** 21;

/** `text` is the beginning of the value as JSON, or says that it is bytes or a tombstone. */
export type Row = { offset: number; time: string; key: string; text: string; arrived?: number };

export const partsOf = (line: string): Partial<Record<string, string>> =>
  Object.fromEntries(members(line).map(([name, text]) => [bare(name), text]));

/** Hides how a writer has spelled its JSON: escaped letters, and spaces after colons and commas. */
const folded = (text: string) =>
  text
    .replace(/\\(u[\da-fA-F]{4}|.)/g, (escape) => bare(`"${escape}"`))
    .replace(/(":|,)\s+/g, "$1")
    .toLowerCase();

/** Finds `needle`, which is in lower case, in a record as it is stored or as the list shows it. */
function filterFor(needle: string) {
  const wanted = folded(needle);
  const has = (text = "") => text.toLowerCase().includes(needle) || folded(text).includes(wanted);
  const words = needle.match(/[\p{L}\p{N}]+/gu) ?? [];
  return (line: string) => {
    // Most records lack a word, and need not be taken apart.
    const all = line.toLowerCase() + (line.includes("\\") ? folded(line) : "");
    if (!words.every((word) => all.includes(word))) return false;
    const { key = "", headers, header_list, value = "" } = partsOf(line);
    return has(bare(key)) || has(headers) || has(header_list) || has(value) || has(fields(value).flat().join(" "));
  };
}

function rowOf(line: string): Row {
  const { offset, timestamp, key, key_base64, value, value_base64 = "", tombstone } = partsOf(line);
  const text = tombstone
    ? "tombstone, no value"
    : (value?.slice(0, PREVIEW_LENGTH) ??
      `${size(Math.floor(value_base64.replace(/["=]/g, "").length * 0.75))}, binary`);
  // A slice would keep its whole page in memory.
  return structuredClone({
    offset: +offset!,
    time: bare(timestamp!),
    key: bare(key ?? key_base64 ?? "").slice(0, 200),
    text,
  });
}

export const readableEnd = (stream: Stream) => stream.stable_offset ?? stream.next_offset;

export const recordsPath = (name: string, query: Query) => withQuery(`${streamPath(name)}/records`, query);

export async function readRows(path: string, stop?: AbortSignal, needle = "") {
  const answer = await send({ path, headers: { Accept: "application/x-ndjson" } }, stop).catch((problem) => {
    if (!/^(unknown|duplicate) query parameter 'where'/.test(problem.detail)) throw problem;
    throw { ...problem, detail: "This node is too old to search by conditions. Search for text instead." };
  });
  const lines = (await answer.text()).split("\n").slice(0, -1);
  const last = lines.at(-1);
  return {
    rows: (needle ? lines.filter(filterFor(needle)) : lines).map(rowOf),
    /** Where the next page starts; 0 if that is where this one did. Offsets may have gaps. */
    next: +(answer.headers.get("Cairn-Resume-Offset") ?? (last ? rowOf(last).offset + 1 : 0)),
    end: +answer.headers.get("Cairn-Next-Offset")!,
  };
}

/** The offset for "1203318", "-100", a Durable Streams offset or a time. Throws a Problem. */
export async function locate(stream: Stream, typed: string) {
  const text = typed
    .trim()
    .replace("−", "-")
    .replace(/^\d{16}_/, "");
  if (/^-?\d[\d,]{0,18}$/.test(text)) {
    const n = +text.replaceAll(",", "");
    return n < 0 ? Math.max(stream.lowest_offset, stream.next_offset + n) : n;
  }
  const time = parseTime(text);
  if (isNaN(time)) throw new Error(`Invalid offset or time “${text}”. Try 1203318, -100, 14:32, yesterday 9:00 or 7d.`);
  const { rows, end } = await readRows(recordsPath(stream.stream, { from_time: Math.max(0, time), limit: 1 }));
  return rows[0]?.offset ?? end;
}

export class Records {
  /** The records of [from, to) that pass the filter. */
  readonly view = signal({ rows: [] as Row[], from: 0, to: 0 });
  readonly following = signal(true);
  /** The user has stopped the search, which otherwise keeps loading older records. */
  readonly stopped = signal(false);
  readonly problem = signal<Problem | undefined>(undefined);
  /** Where the stream ended when the reader stopped following. */
  pausedAt = 0;
  /** Set by the list: the reader is close to this end of the rows. */
  near = { top: true, bottom: true };
  rate = 0;
  /** The next offset of the stream. Reads learn it sooner than update(). */
  end = 0;
  private text = "";
  private backwards = new Backwards(searchOf(""));
  private reads = new AbortController();

  constructor(private stream: Stream) {
    this.jump(readableEnd(stream));
  }

  /** Loads until the returned function is called. */
  start() {
    let running = true;
    const repeat = async (step: () => Promise<number>) => {
      while (running) {
        const { signal } = this.reads;
        await pause(
          // A bad condition stays bad until jump().
          !visible.peek() || this.problem.peek()?.status === 400
            ? 200
            : await step().catch((error) => {
                // update() learns of a trim or deletion within a second.
                if (!signal.aborted && error.status !== 410) this.problem.value = problemOf(error);
                return signal.aborted || error.status === 400 ? 0 : 1000;
              }),
        );
      }
    };
    repeat(() => this.loadEarlier());
    repeat(() => this.loadLater());
    return () => {
      running = false;
      this.reads.abort();
    };
  }

  update(stream: Stream, rate: number) {
    [this.stream, this.rate] = [stream, rate];
    this.end = Math.max(this.end, readableEnd(stream));
    const { rows, from, to } = this.view.peek();
    const lowest = stream.lowest_offset;
    if (to < lowest) this.jump(lowest);
    else if (from < lowest) this.view.value = { rows: rows.filter((one) => one.offset >= lowest), from: lowest, to };
  }

  /** Searches outwards from the end of what is loaded. */
  filter(text: string) {
    if (text === this.text) return;
    this.text = text;
    this.jump(this.view.peek().to);
  }

  show(offset: number) {
    const { from, to } = this.view.peek();
    this.unfollow();
    if (offset < from || offset > to) this.jump(Math.max(this.stream.lowest_offset, Math.min(offset, this.end)));
  }

  follow() {
    if (this.end - this.view.peek().to > RATE_MAX) this.jump(this.end);
    this.following.value = true;
  }

  unfollow() {
    if (this.following.peek()) this.pausedAt = this.end;
    this.following.value = false;
  }

  private jump(offset: number) {
    this.reads.abort();
    this.reads = new AbortController();
    this.near = { top: true, bottom: true };
    this.stopped.value = false;
    this.problem.value = undefined;
    this.backwards = new Backwards(searchOf(this.text));
    this.view.value = { rows: [], from: offset, to: offset };
  }

  private get pageRecords() {
    const { bytes, next_offset, lowest_offset } = this.stream;
    const fit = Math.ceil((PAGE_BYTES * (next_offset - lowest_offset + 1)) / (bytes + 1));
    return Math.min(fit, this.text ? ROWS_MAX / 2 : 200);
  }

  private async read(from: number, limit: number, wait_ms = 0) {
    const { signal } = this.reads;
    const { stream, stream_id } = this.stream;
    const { where, needle } = searchOf(this.text);
    const page = await readRows(
      recordsPath(stream, { from, limit, wait_ms, max_bytes: PAGE_BYTES, stream_id, where }),
      signal,
      needle,
    );
    signal.throwIfAborted();
    this.end = Math.max(this.end, page.end, page.next);
    this.problem.value = undefined;
    return page;
  }

  // Both return how many milliseconds to rest.

  private async loadEarlier() {
    const { from: end, rows: had } = this.view.peek();
    const lowest = this.stream.lowest_offset;
    const searching = this.text && had.length < ROWS_MAX / 2;
    if (lowest >= end || this.stopped.peek() || !(searching || this.near.top)) return 50;
    const found = await this.backwards.step(lowest, end, this.pageRecords, (at, limit) => this.read(at, limit));
    if (!found) return 500;
    const { from } = found;
    const now = this.view.peek();
    const rows = [...found.rows, ...now.rows];
    if (now.from === end)
      this.view.value = { rows: rows.slice(0, ROWS_MAX), from, to: rows[ROWS_MAX]?.offset ?? now.to };
    return 0;
  }

  // Short long polls: a flood of records cannot swamp the tab, and no connection is held for long.
  private async loadLater() {
    const { to } = this.view.peek();
    const following = this.following.peek();
    if (!following && (!this.near.bottom || this.stopped.peek())) return 50;
    if (following && !this.text && (this.rate > RATE_MAX || this.end - to > ROWS_MAX)) {
      const { rows, next } = await this.read(-this.pageRecords, this.pageRecords);
      if (next && this.following.peek()) this.view.value = { rows, from: rows[0]?.offset ?? next, to: next };
      return 1000;
    }
    const page = await this.read(to, this.pageRecords, 1000);
    const now = this.view.peek();
    if (now.to !== to || page.next <= to) return 100;
    if (following) for (const row of page.rows) row.arrived = Date.now();
    const rows = [...now.rows, ...page.rows].slice(-ROWS_MAX);
    this.view.value = { rows, from: rows.length === ROWS_MAX ? rows[0].offset : now.from, to: page.next };
    return page.next < page.end ? 0 : 100;
  }
}
