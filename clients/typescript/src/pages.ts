// Turns the pages of a stream or of the log into one sequence.
//
// Invariant: after the first answer, each request names an exact place. So a retry on any node
// neither skips nor repeats a record.
import type { Cursor } from "./cursor.js";
import { CairnError, checkRange, hasCode } from "./errors.js";
import { isDate } from "./json.js";
import type { Answer, Call, Link, Query } from "./link.js";
import { longPoll } from "./long_poll.js";
import type { QueryOptions } from "./options.js";
import type { ApiRecord } from "./records.js";
import { onAbort } from "./waiting.js";

export interface ReadOptions extends QueryOptions {
  /**
   * An offset (in the log: a position), -N for the last N offsets, or a time. Default `earliest`.
   * It is looked up when the iteration starts.
   */
  from?: number | Date | "earliest" | "latest" | undefined;
  /** Start at this cursor if it exists, else at `from`. Reading moves it only with `saveCursor`. */
  cursor?: string;
  /** Move the cursor each time the loop has finished a page. After a crash or a `break`, that page comes again. */
  saveCursor?: boolean;
  /** End after this many records. */
  limit?: number;
  /**
   * The node sends only records that meet these conditions: `key=ada`, `header.type^=order.`, `value.country!=DE`,
   * `value.tags[]=paid`, `value*=timeout`. If no record has a condition's field, there is one warning.
   */
  where?: string | readonly string[] | undefined;
}

/** @internal */
export const READ_OPTIONS = ["signal", "stale", "from", "cursor", "saveCursor", "limit", "where"];

/** @internal */
export interface Item extends ApiRecord {
  stream: string;
  position: number;
  event?: string;
}

interface Page {
  records: Item[];
  stream_id?: number;
  next_offset?: number;
  end_offset?: number;
  next_position?: number;
  end_position?: number;
  expired_before?: number;
  warning?: string;
}

interface Source {
  path: string;
  query: Query;
  follows: boolean;
  cursor?: Cursor | undefined;
  /** Where the cursor is, if it exists. The read keeps this up to date. */
  saved?: number | undefined;
  /** No warning if no record has a condition's field. */
  mayLackFields?: boolean;
  /** Called after the records of each page. */
  onPlace?: (next: number, streamId?: number) => void;
}

/** Below the idle timeouts of common proxies. */
const WAIT_MS = 20_000;
const PAGE_RECORDS = 10_000;
/** Saving a cursor takes a position itself. So a reader that finds nothing saves only after so many. */
const UNSAVED_POSITIONS_MAX = 100_000;

/** Warns once that no record has a condition's field, unless another page of the read had it. */
function fieldWarner(isSettled: boolean): (answer: Answer<Page>, isLast: boolean) => void {
  let waiting: string | undefined;
  return ({ body: { warning, records }, headers }, isLast) => {
    if (warning?.startsWith("last=")) console.warn(`cairn: ${warning}`);
    else if (warning) waiting ??= warning;
    else isSettled ||= headers.has("Cairn-Fields-Found") || records.some((one) => !one.event);
    if (!waiting || isSettled || !isLast) return;
    isSettled = true;
    console.warn(`cairn: ${waiting}`);
  };
}

/** Moves the cursor of a read. Each move has a condition, which exposes a second reader. */
function cursorSaver(source: Source, { saveCursor, signal }: ReadOptions) {
  const { cursor, follows } = source;
  if (!saveCursor) return undefined;
  if (!cursor) throw new TypeError("saveCursor needs a cursor");
  return async (page: Page, next: number, hasNews: boolean): Promise<void> => {
    const { saved } = source;
    if (page.stream_id === 0 || next === saved) return;
    if (saved !== undefined && !hasNews && next <= saved + UNSAVED_POSITIONS_MAX) return;
    // After a merge, the cursor may have the expected offset in other records.
    const headers: Record<string, string> = {};
    if (page.stream_id) headers["Cairn-Expected-Stream-Id"] = String(page.stream_id);
    await cursor.setWith(next, { expected: saved, signal }, { headers, ...(follows && { retryForMs: Infinity }) });
    source.saved = next;
  };
}

function askForPage(link: Link, path: string, query: Query, options: QueryOptions, more: Partial<Call>) {
  return link.get<Page>(path, query, options, more).catch((error: unknown) => {
    if (!options.stale || !hasCode(error, "offset-not-written")) throw error;
    // After a failover, a stale node may lack what another has shown. Asking the leader makes it wait.
    return link.get<Page>(path, query, { signal: options.signal }, more);
  });
}

function waitForPage(link: Link, path: string, query: Query, options: QueryOptions) {
  const patient = { awaitsRestore: true, retryForMs: Infinity };
  const ask = (waitMs: number, more: Partial<Call>) =>
    askForPage(link, path, { ...query, wait_ms: waitMs }, options, { ...more, ...patient });
  const hasNews = (page: Page) => {
    const next = (page.next_offset ?? page.next_position)!;
    return page.records.length > 0 || (next !== query.from && next < (page.end_offset ?? page.end_position)!);
  };
  return longPoll(ask, WAIT_MS, hasNews, options.signal);
}

/** @internal For a read that ends by itself. endable() would slow each record by about 6 %. */
export async function* lazily<T>(start: () => Promise<AsyncGenerator<T, void>>): AsyncGenerator<T, void> {
  yield* await start();
}

const LEFT = new Error("the reader has left");

/**
 * @internal A generator runs return() and throw() only after its pending next(), which for a follower may be never.
 * Here they first abort the signal that `start` gets, and that next() resolves as done.
 */
export function endable<T>(
  given: AbortSignal | undefined,
  start: (signal: AbortSignal) => Promise<AsyncGenerator<T, void>>,
): AsyncGenerator<T, void> {
  const own = new AbortController();
  const records = (async function* () {
    const unwatch = onAbort(given, () => own.abort(given!.reason));
    try {
      yield* await start(own.signal);
    } catch (error) {
      // A move of the cursor that is cut short fails with `aborted`.
      if (error !== LEFT && !(own.signal.reason === LEFT && hasCode(error, "aborted"))) throw error;
    } finally {
      unwatch();
    }
  })();
  const [finish, fail] = [records.return.bind(records), records.throw.bind(records)];
  records.return = (value) => (own.abort(LEFT), finish(value));
  records.throw = (error) => (own.abort(LEFT), fail(error));
  return records;
}

/** A stream that appears may come from a backup, with the cursor that was missing. Returns that cursor's place. */
async function restoredCursor({ cursor, saved, follows }: Source, asking: Promise<Answer<Page>>, signal?: AbortSignal) {
  if (!follows || !cursor || saved !== undefined) return undefined;
  const hasAppeared = await asking.then(
    ({ body }) => Boolean(body.stream_id),
    // A restored stream may begin after the offset at which this reader has waited for it.
    (error: unknown) => error instanceof CairnError && Boolean(error.facts.lowestOffset),
  );
  return hasAppeared ? cursor.place({ signal }, { awaitsRestore: true, retryForMs: Infinity }) : undefined;
}

/** @internal Yields what `take` makes of each item, unless that is undefined. */
export async function* readPages<T>(
  link: Link,
  source: Source,
  options: ReadOptions & { last?: number | undefined },
  take: (item: Item, streamId: number) => T | undefined,
): AsyncGenerator<T, void> {
  const { from, last, signal } = options;
  if (options.limit !== undefined) checkRange("limit", options.limit, 0, Number.MAX_SAFE_INTEGER);
  const where = [options.where ?? []].flat();
  if (where.some((one) => typeof one !== "string"))
    throw new TypeError('where: expected a string such as "value.country=DE", or an array of them');
  // An older node would find nothing with these forms, but it refuses the parameter.
  const filter = { where, where_syntax: where.some((one) => /^[^=]*(\[]|\*=)/.test(one)) ? 2 : undefined };
  let left = options.limit ?? Infinity;
  let since = isDate(from) ? from : undefined;
  let query: Query = { ...source.query, ...(isDate(from) ? { from_time: from.toISOString() } : { from, last }) };
  let end = Infinity;
  let stalled = false;
  let expiredBefore = 0;
  const [warnOfField, save] = [fieldWarner(source.mayLackFields ?? false), cursorSaver(source, options)];
  for (let first = true; left > 0; first = false) {
    // The first request does not wait: asking for `latest` again after a failure would skip records.
    const asked = { ...query, ...filter, limit: Math.min(left, PAGE_RECORDS), wait_ms: 0 };
    const how = { signal, stale: options.stale && !stalled };
    const asking =
      source.follows && !first
        ? waitForPage(link, source.path, asked, how)
        : askForPage(link, source.path, asked, how, { awaitsRestore: source.follows });
    const restored = query.stream_id ? undefined : await restoredCursor(source, asking, signal);
    if (restored) {
      [source.saved, since] = [restored.next, undefined];
      query = { ...source.query, from: restored.next, stream_id: restored.streamId };
      continue;
    }
    const answer = await asking;
    const { body } = answer;
    if (body.expired_before && body.expired_before > expiredBefore) {
      expiredBefore = body.expired_before;
      console.warn(
        `cairn: the log has expired before position ${expiredBefore}, and this reader was at ${query.from}: ` +
          "it misses what the cluster's retention has removed in between",
      );
    }
    if (first && !source.follows) end = (body.end_offset ?? body.end_position)!;
    const next = Math.min((body.next_offset ?? body.next_position)!, end);
    warnOfField(answer, next >= Math.min(end, (body.end_offset ?? body.end_position)!) || body.records.length >= left);
    const [head] = body.records;
    // Created before the caller gets a record, so that a crash in the first page skips none.
    if (first) await save?.(body, Math.min(head?.position ?? head?.offset ?? next, next), false);
    for (const item of body.records) {
      if ((item.position ?? item.offset) >= end) break;
      // A time in the future starts at the end, before records that are still too early.
      const taken = since && new Date(item.timestamp) < since ? undefined : take(item, body.stream_id ?? 0);
      if (taken === undefined) continue;
      signal?.throwIfAborted();
      yield taken;
      --left;
    }
    const savesProgress = body.next_offset !== undefined || (where.length > 0 && !source.follows);
    await save?.(body, next, head !== undefined || savesProgress || body.expired_before !== undefined);
    source.onPlace?.(next, body.stream_id);
    if (next >= end) return;
    stalled = !source.follows && next === query.from;
    query = { ...source.query, from: next, stream_id: body.stream_id || query.stream_id };
  }
}
