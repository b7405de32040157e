// A Kafka topic: partition 0 is the stream T, and partition N the stream T~N.
import { useState } from "preact/hooks";
import { get, pause, streamPath } from "../api";
import { RecordLink } from "../consumers/parts";
import { count, counted, moment } from "../format";
import { useLoad } from "../hooks";
import { Table, Wrong } from "../parts";
import { go, withQuery } from "../route";
import type { Stream, StreamList } from "../types";
import { Value } from "./list";
import { readableEnd, readRows, recordsPath, type Row } from "./records";
import { Backwards, searchOf, type Search } from "./search";
import { SearchBar, SearchHint } from "./searched";

const HITS_MAX = 200;
const STEP_RECORDS = 2500;
const TYPING_MS = 200;

export type Topic = { name: string; partitions: number };
type Hit = Row & { stream: string };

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

export const PartitionChoice = ({ topic, shown }: { topic: Topic; shown: string }) => (
  <select aria-label="Partition" value={shown} onChange={(event) => go(`/streams/${event.currentTarget.value}`)}>
    {Array.from({ length: topic.partitions }, (_, n) => (
      <option value={n ? `${topic.name}~${n}` : topic.name}>Partition {n}</option>
    ))}
  </select>
);

/** Searches the partitions in turn, each from its end backwards, and yields the result of each step. */
async function* search(partitions: Stream[], wanted: Search, stop: AbortSignal) {
  const turns = partitions.map((one) => ({ ...one, end: readableEnd(one), backwards: new Backwards(wanted) }));
  while (turns.length) {
    const turn = turns.shift()!;
    const { stream, stream_id, end } = turn;
    const found = await turn.backwards.step(turn.lowest_offset, end, STEP_RECORDS, (from, limit) => {
      const path = recordsPath(stream, { from, limit, stream_id, where: wanted.where });
      return readRows(path, stop, wanted.needle).catch((problem: { lowest_offset?: number }) => {
        if (!(problem.lowest_offset && problem.lowest_offset > from)) throw problem;
        turn.lowest_offset = problem.lowest_offset; // retention has moved on
        return { rows: [], next: problem.lowest_offset };
      });
    });
    if (found) {
      turn.end = found.from;
      yield { read: end - found.from, hits: found.rows.map((row): Hit => ({ ...row, stream })) };
    } else await pause(500);
    if (turn.end > turn.lowest_offset) turns.push(turn);
  }
}

/** Give it a new key for each `text`. */
export function TopicSearch({ topic, text }: { topic: Topic; text: string }) {
  const [found, setFound] = useState({ hits: [] as Hit[], read: 0, total: 0 });
  const { problem } = useLoad(streamPath(topic.name), 0, async (path, stop) => {
    await pause(TYPING_MS);
    const partitions = await partitionsOf(await get<Stream>(path, stop), stop);
    const total = partitions.reduce((sum, one) => sum + readableEnd(one) - one.lowest_offset, 0);
    let now = { hits: [] as Hit[], read: 0, total };
    for await (const step of search(partitions, searchOf(text), stop)) {
      const hits = [...now.hits, ...step.hits].sort((a, b) => Date.parse(a.time) - Date.parse(b.time));
      setFound((now = { hits: hits.slice(-HITS_MAX), read: now.read + step.read, total }));
      if (hits.length >= HITS_MAX) return;
    }
  });
  const rows = found.hits.map((hit) => [
    <RecordLink {...hit} />,
    <Value row={hit} shown={[]} />,
    hit.key,
    <time dateTime={hit.time}>{moment(hit.time, 12)}</time>,
  ]);
  return (
    <div class="list even hits">
      <p class="progress">
        <SearchBar done={found.read} total={found.total} />
        Searched {count(found.read)} of {counted(found.total, "record")} in {counted(topic.partitions, "partition")},{" "}
        {count(rows.length)} found.{rows.length === HITS_MAX && " It stops there: type more to narrow the search."}
        <SearchHint text={text} total={found.total} />
      </p>
      <Wrong problem={problem} />
      {rows.length > 0 && <Table heads={["Record", "Value", "Key", ">Time"]} narrow={2} rows={rows} />}
    </div>
  );
}
