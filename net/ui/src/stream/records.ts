// A bounded window on the records of a source. It loads at both ends.
import { signal } from "@preact/signals";
import { pause, problemOf, type Problem } from "../api";
import { visible } from "../live";
import type { Query } from "../route";
import { Backwards, searchOf } from "./search";
import { PAGE_BYTES, pathOf, readRows, type Row, type Source } from "./source";

export const ROWS_MAX = 5000;
export const RATE_MAX = 500;
const PAGE_RECORDS = 200;

export class Records {
  /** The records of [from, to) that pass the filter. */
  readonly view = signal({ rows: [] as Row[], from: 0, to: 0 });
  readonly following = signal(true);
  /** The user has stopped the search, which otherwise keeps loading older records. */
  readonly stopped = signal(false);
  readonly problem = signal<Problem | undefined>(undefined);
  /** The node's words, while no examined record has had a field of the conditions. */
  readonly warning = signal("");
  /** Records of a prefix were passed over to keep up. */
  readonly skipped = signal(false);
  /** Where the source ended when the reader stopped following. */
  pausedAt = 0;
  /** Set by the list: the reader is close to this end of the rows. */
  near = { top: true, bottom: true };
  rate = 0;
  /** The end of the source. Reads learn it sooner than update(). */
  end = 0;
  private text = "";
  private hasFields = false;
  /** Of a prefix, whose positions do not tell how many records are missing: at least a page is. */
  private isBehind = false;
  /** It reads on up to here before it passes over records again, or large ones could keep it from the end. */
  private newestEnd = 0;
  /** The record to show comes just after the rows. It is loaded even if the reader is far above. */
  private lacksShown = false;
  /** Nodes of earlier releases lack `last`. */
  private hasLast = true;
  /** Of a prefix, as of the latest page. */
  private recordBytes = 2 ** 16;
  private backwards = new Backwards(searchOf(""), false);
  private reads = new AbortController();

  constructor(private source: Source) {
    this.jump(source.end);
    this.isBehind = !source.stream;
  }

  /** Loads until the returned function is called. */
  start() {
    let running = true;
    const repeat = async (step: () => Promise<number>) => {
      while (running) {
        const { signal } = this.reads;
        await pause(
          // A bad condition stays bad until jump(), and each refusal is a line in the node's audit log.
          !visible.peek() || [400, 403].includes(this.problem.peek()?.status ?? 0)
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

  update(source: Source) {
    [this.source, this.rate] = [source, source.rate ?? this.rate];
    this.end = Math.max(this.end, source.end);
    const { rows, from, to } = this.view.peek();
    const { lowest } = source;
    if (to < lowest) this.jump(lowest);
    else if (from < lowest) this.view.value = { rows: rows.filter((one) => one.place >= lowest), from: lowest, to };
  }

  /** Searches outwards from the end of what is loaded. */
  filter(text: string) {
    if (text === this.text) return;
    [this.text, this.hasFields, this.warning.value] = [text, false, ""];
    this.jump(this.view.peek().to);
  }

  show(place: number) {
    const { from, to } = this.view.peek();
    this.unfollow();
    if (place < from || place > to) this.jump(Math.max(this.source.lowest, Math.min(place, this.end)));
    this.lacksShown = place >= this.view.peek().to;
  }

  follow() {
    if (this.end - this.view.peek().to > RATE_MAX) this.jump(this.end);
    this.following.value = true;
  }

  unfollow() {
    if (this.following.peek()) this.pausedAt = this.end;
    this.following.value = false;
  }

  private jump(place: number) {
    this.reads.abort();
    this.reads = new AbortController();
    this.near = { top: true, bottom: true };
    this.lacksShown = false;
    this.stopped.value = false;
    this.problem.value = undefined;
    this.backwards = new Backwards(searchOf(this.text), !this.source.stream);
    this.view.value = { rows: [], from: place, to: place };
  }

  private get pageRecords() {
    const { stream } = this.source;
    const each = stream ? (stream.bytes + 1) / (stream.next_offset - stream.lowest_offset + 1) : this.recordBytes;
    return Math.min(Math.ceil(PAGE_BYTES / each), this.text ? ROWS_MAX / 2 : PAGE_RECORDS);
  }

  /** A search goes on at both ends, wherever the reader is, until it has found enough. */
  private get isSearching() {
    return !!this.text && this.view.peek().rows.length < ROWS_MAX / 2;
  }

  private get wantsNewest() {
    if (!this.following.peek() || this.text) return false;
    if (!this.source.stream) return this.isBehind && this.hasLast;
    return this.rate > RATE_MAX || this.end - this.view.peek().to > ROWS_MAX;
  }

  private async read(start: Query, limit: number, wait_ms = 0) {
    const { signal } = this.reads;
    const { where, needle, refusal } = searchOf(this.text);
    if (refusal) throw refusal;
    const path = pathOf(this.source, { ...start, limit, wait_ms, max_bytes: PAGE_BYTES, where });
    const page = await readRows(path, signal, needle);
    signal.throwIfAborted();
    this.hasFields ||= page.hasFields;
    this.warning.value = this.hasFields ? "" : this.warning.peek() || (page.warning ?? "");
    this.recordBytes = page.recordBytes || this.recordBytes;
    this.end = Math.max(this.end, page.end, page.next);
    this.problem.value = undefined;
    return page;
  }

  // These return how many milliseconds to rest.

  private async loadEarlier() {
    const { from: end } = this.view.peek();
    const { lowest, stream } = this.source;
    if (lowest >= end || this.stopped.peek() || !(this.isSearching || this.near.top)) return 50;
    if (!stream && this.wantsNewest) return 50;
    const found = await this.backwards.step(lowest, end, this.pageRecords, (from, limit) => this.read({ from }, limit));
    if (!found) return 500;
    const { from } = found;
    const now = this.view.peek();
    const rows = [...found.rows, ...now.rows];
    if (now.from === end)
      this.view.value = { rows: rows.slice(0, ROWS_MAX), from, to: rows[ROWS_MAX]?.place ?? now.to };
    return 0;
  }

  private async loadNewest() {
    const n = this.pageRecords;
    const { stream } = this.source;
    const page = await this.read(stream ? { from: -n } : { last: n }, n).catch((problem: Problem) => {
      if (problem.code !== "too-old") throw problem;
      this.hasLast = false;
    });
    if (!page || !this.following.peek()) return 0;
    const from = page.rows[0]?.place ?? page.next;
    // Records that are larger than expected fill the page early. Then it asks for fewer.
    [this.isBehind, this.newestEnd] = [page.next < page.end && this.pageRecords < n, page.end];
    this.skipped.value = !stream && from > this.view.peek().to;
    this.view.value = { rows: page.rows, from, to: page.next };
    // A prefix is behind again after this time if it gets more than RATE_MAX records a second.
    return stream ? 1000 : this.isBehind ? 0 : (1000 * PAGE_RECORDS) / RATE_MAX;
  }

  // Short long polls: a flood of records cannot swamp the tab, and no connection is held for long.
  private async loadLater() {
    const { to } = this.view.peek();
    const following = this.following.peek();
    if (!following && (!(this.isSearching || this.near.bottom || this.lacksShown) || this.stopped.peek())) return 50;
    if (this.wantsNewest) return this.loadNewest();
    const page = await this.read({ from: to }, this.pageRecords, 1000);
    this.isBehind = to >= this.newestEnd && page.next < page.end && page.rows.length > 0;
    if (page.next >= page.end) this.skipped.value = false;
    const now = this.view.peek();
    if (now.to !== to || page.next <= to) return 100;
    this.lacksShown = false;
    if (following) for (const row of page.rows) row.arrived = Date.now();
    let rows = [...now.rows, ...page.rows];
    for (const { stream, position, before_offset: kept = Infinity } of page.removals)
      rows = rows.filter((one) => one.stream !== stream || one.place > position || one.offset >= kept);
    rows = rows.slice(-ROWS_MAX);
    if (!this.source.stream) this.rate = rows.filter((one) => Date.now() - (one.arrived ?? 0) < 1000).length;
    this.view.value = { rows, from: rows.length === ROWS_MAX ? rows[0].place : now.from, to: page.next };
    return page.next < page.end ? 0 : 100;
  }
}
