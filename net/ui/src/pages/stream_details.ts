// What the list of streams loads for its rows: last values, and the totals of folders and topics.
import { useSignal } from "@preact/signals";
import { useRef } from "preact/hooks";
import { get, problemOf } from "../api";
import { useLoad } from "../hooks";
import { withQuery } from "../route";
import { readRows, recordsPath, type Row } from "../stream/source";
import { partitionsOf, topicOf } from "../stream/topic";
import type { Stream, StreamList } from "../types";
import { sumOf, usagePath, type Usage, type Used } from "./usage";

/** A folder may have a million streams. Beyond this many, its totals are lower bounds. */
const FOLDER_STREAMS_MAX = 200;
const TOTALS_EVERY_MS = 10_000;
/** A record can be read only whole, so large ones get no preview. */
const VALUE_BYTES_MAX = 65_536;

/** Without `stream`: a folder. */
export type Entry = { name: string; stream?: Stream };
export type Totals = Record<"streams" | "records" | "bytes", number> & {
  estimated: boolean;
  compacted: boolean;
  newest?: Stream;
};
/** `used` is loaded only for a row that the usage of the whole page lacks. */
export type Details = { totals?: Totals; used?: Used | "refused"; partial?: boolean; last?: Row | "large" };

export const totalsOf = (all: Stream[]): Totals => ({
  streams: all.length,
  records: all.reduce((sum, one) => sum + one.next_offset - one.lowest_offset, 0),
  bytes: all.reduce((sum, one) => sum + (one.live_bytes ?? one.bytes), 0),
  estimated: all.some((one) => one.estimated),
  compacted: all.some((one) => one.compacted_offset),
  newest: all.reduce((a, b) => ((a.last_append ?? "") > (b.last_append ?? "") ? a : b), all[0]),
});

async function lastOf(one: Stream, stop: AbortSignal): Promise<Details["last"]> {
  const records = one.next_offset - one.lowest_offset;
  if (!records) return undefined;
  if (one.bytes > records * VALUE_BYTES_MAX) return "large";
  return (await readRows(recordsPath(one.stream, { from: -1, limit: 1 }), stop)).rows[0];
}

async function detailsOf({ name, stream }: Entry, stop: AbortSignal): Promise<Details> {
  if (!stream) {
    const list = await get<StreamList>(withQuery("/v1/streams", { prefix: name, limit: FOLDER_STREAMS_MAX }), stop);
    return { totals: totalsOf(list.streams), partial: !!list.next };
  }
  const totals = stream.partitions ? totalsOf(await partitionsOf(stream, stop)) : undefined;
  // The bucket may be down.
  return { totals, last: await lastOf(totals?.newest ?? stream, stop).catch(() => undefined) };
}

const usedBy = ({ name, stream }: Entry, stop: AbortSignal): Promise<Details["used"]> =>
  get<Usage>(usagePath(stream ? `${topicOf(name) ?? name}~` : name), stop).then(
    (usage) => (topicOf(name) ? usage.parts.find((one) => one.name === name) : sumOf(usage)),
    (error) => (problemOf(error).status === 403 ? "refused" : undefined),
  );

/** Changes when the details of a row may have changed. */
const versionOf = ({ stream }: Entry) =>
  stream && !stream.partitions && !stream.compacted_offset
    ? `${stream.stream_id} ${stream.lowest_offset} ${stream.next_offset}`
    : `${Math.floor(Date.now() / TOTALS_EVERY_MS)}`;

/** By name. Loads row by row, which leaves the browser's other connections to the list. `page` names these entries. */
export function useDetails(page: string | undefined, entries: Entry[], lacksUsage: (name: string) => boolean) {
  const known = useSignal(new Map<string, Details & { version: string }>());
  const shown = useRef({ entries, lacksUsage });
  shown.current = { entries, lacksUsage };
  useLoad(page, 500, async (_, stop) => {
    for (const entry of shown.current.entries) {
      const measures = (!entry.stream || entry.stream.compacted_offset) && shown.current.lacksUsage(entry.name);
      const version = `${versionOf(entry)} ${measures}`;
      const old = known.peek().get(entry.name);
      if (old?.version === version) continue;
      const details = await detailsOf(entry, stop);
      // Each refusal is a line in the node's audit log.
      if (measures) details.used = old?.used === "refused" ? old.used : await usedBy(entry, stop);
      stop.throwIfAborted();
      const kept = [...known.peek()].filter(([name]) => shown.current.entries.some((one) => one.name === name));
      known.value = new Map(kept).set(entry.name, { ...details, version });
    }
  });
  return known.value;
}
