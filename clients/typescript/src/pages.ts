// Turns the pages of a stream or of the log into one sequence.
//
// Invariant: after the first answer, each request names an exact place. So a retry on any node
// neither skips nor repeats a record.
import { checkRange, hasCode } from "./errors.js";
import { isDate } from "./json.js";
import type { Answer, Link, Query } from "./link.js";
import type { QueryOptions } from "./options.js";
import type { ApiRecord } from "./records.js";

export interface ReadOptions extends QueryOptions {
  /**
   * An offset (in the log: a position), -N for the last N offsets, or a time. Default `earliest`.
   * It is looked up when the iteration starts.
   */
  from?: number | Date | "earliest" | "latest" | undefined;
  /** Start at this cursor if it exists, else at `from`. Reading does not move it. */
  cursor?: string;
  /** End after this many records. */
  limit?: number;
  /** The node sends only records that meet these conditions: `key=ada`, `header.type^=order.`, `value.country!=DE`. */
  where?: string | readonly string[] | undefined;
}

/** @internal */
export const READ_OPTIONS = ["signal", "stale", "from", "cursor", "limit", "where"];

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
}

/** Below the idle timeouts of common proxies. */
const WAIT_MS = 20_000;
const PAGE_RECORDS = 10_000;

/** @internal Yields what `take` makes of each item, unless that is undefined. */
export async function* readPages<T>(
  link: Link,
  source: { path: string; query: Query; follows: boolean },
  options: ReadOptions,
  take: (item: Item, streamId: number) => T | undefined,
): AsyncGenerator<T, void> {
  const { from, signal } = options;
  if (options.limit !== undefined) checkRange("limit", options.limit, 0, Number.MAX_SAFE_INTEGER);
  const where = [options.where ?? []].flat();
  if (where.some((one) => typeof one !== "string"))
    throw new TypeError('where: expected a string such as "value.country=DE", or an array of them');
  let left = options.limit ?? Infinity;
  const since = isDate(from) ? from : undefined;
  let query: Query = { ...source.query, ...(isDate(from) ? { from_time: from.toISOString() } : { from }) };
  let end = Infinity;
  let stalled = false;
  let expiredBefore = 0;
  for (let first = true; left > 0; first = false) {
    // The first request does not wait: asking for `latest` again after a failure would skip records.
    const waits = source.follows && !first;
    const waitMs = waits ? WAIT_MS : 0;
    const asked = { ...query, where, limit: Math.min(left, PAGE_RECORDS), wait_ms: waitMs };
    const ask = (stale: boolean | undefined): Promise<Answer<Page>> =>
      link.get<Page>(source.path, asked, { signal, stale }, waits ? { waitMs, retryForMs: Infinity } : {});
    // After a failover, a stale node may lack what another has shown. Asking the leader makes it wait.
    const { body } = await ask(options.stale && !stalled).catch((error: unknown) => {
      if (options.stale && hasCode(error, "offset-not-written")) return ask(false);
      throw error;
    });
    if (body.expired_before && body.expired_before > expiredBefore) {
      expiredBefore = body.expired_before;
      console.warn(
        `cairn: the log has expired before position ${expiredBefore}, and this reader was at ${query.from}: ` +
          "it misses what the cluster's retention has removed in between",
      );
    }
    if (first && !source.follows) end = (body.end_offset ?? body.end_position)!;
    for (const item of body.records) {
      if ((item.position ?? item.offset) >= end) return;
      // A time in the future starts at the end, before records that are still too early.
      const taken = since && new Date(item.timestamp) < since ? undefined : take(item, body.stream_id ?? 0);
      if (taken === undefined) continue;
      signal?.throwIfAborted();
      yield taken;
      --left;
    }
    const next: number = (body.next_offset ?? body.next_position)!;
    if (next >= end) return;
    stalled = !source.follows && next === query.from;
    query = { ...source.query, from: next, stream_id: body.stream_id || query.stream_id };
  }
}
