// A Kafka topic: partition 0 is the stream T, and partition N the stream T~N.
import { get, streamPath } from "../api";
import { useLoad } from "../hooks";
import { go, withQuery } from "../route";
import type { Stream, StreamList } from "../types";

export type Topic = { name: string; partitions: number };

/** T for the partition T~N. */
export const topicOf = (name: string) => /^(.+)~\d+$/.exec(name)?.[1];

/** `first` is partition 0. */
export async function partitionsOf(first: Stream, stop: AbortSignal) {
  const others = await get<StreamList>(withQuery("/v1/streams", { prefix: `${first.stream}~`, limit: 10_000 }), stop);
  return [first, ...others.streams];
}

/** The topic of a stream, if it has several partitions. */
export function useTopic(stream: Stream): Topic | undefined {
  const name = topicOf(stream.stream);
  const first = useLoad<Stream>(name && streamPath(name), 10_000).data ?? stream;
  return first.partitions ? { name: first.stream, partitions: first.partitions } : undefined;
}

/** `shown` is a partition, or `T~` for all. T alone opens the whole topic, so partition 0 says its number. */
export function PartitionChoice({ topic: { name, partitions }, shown }: { topic: Topic; shown: string }) {
  const pathOf = (chosen: string) => (chosen === name ? `${name}?partition=0` : chosen.replace(/~$/, ""));
  return (
    <select
      aria-label="Partition"
      value={shown}
      onChange={(event) => go(`/streams/${pathOf(event.currentTarget.value)}`)}
    >
      <option value={`${name}~`}>All {partitions} partitions</option>
      {Array.from({ length: partitions }, (_, n) => (
        <option value={n ? `${name}~${n}` : name}>Partition {n}</option>
      ))}
    </select>
  );
}
