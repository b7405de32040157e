import { durablePath, streamPath } from "../api";
import { about, counted, listed, rate, size } from "../format";
import { useField, useLoad } from "../hooks";
import { explanation } from "../live";
import { Change, Headline, Num, Panel, Pending, Table, When, Wrong } from "../parts";
import { change, go, route, withQuery } from "../route";
import { Value } from "../stream/list";
import { Removals } from "../stream/removals";
import { topicOf } from "../stream/topic";
import type { Log, StreamList } from "../types";
import { totalsOf, useDetails, type Details, type Entry } from "./stream_details";

const PAGE_NAMES = 50;

export const listPath = (prefix: string, limit: number, after?: string) =>
  withQuery("/v1/streams", { prefix, after, limit, delimiter: "/" });

/** Folders and streams together, by name. */
export const entriesOf = (list?: StreamList): Entry[] =>
  [
    ...(list?.groups ?? []).map((name) => ({ name })),
    ...(list?.streams ?? []).map((stream) => ({ name: stream.stream, stream })),
  ].sort((a, b) => (a.name < b.name ? -1 : 1));

function Create({ initial }: { initial: string }) {
  const [name, bound] = useField(initial);
  const [type, typeField] = useField();
  return (
    <Panel title="Create a stream" close={() => change({ panel: undefined })}>
      <Change
        call={
          type
            ? { method: "PUT", path: durablePath(name), headers: { "Content-Type": type } }
            : { method: "PUT", path: streamPath(name) }
        }
        label="Create"
        disabled={!name}
        done={() => go(`/streams/${name}`)}
      >
        <label>
          Name
          <input {...bound} autocapitalize="off" />
        </label>
        <p class="mute">Letters, digits and . _ - : @ + =. Slashes make folders, as in payments/eu.</p>
        <label>
          Content type
          <select {...typeField}>
            <option value="">Any</option>
            {["application/json", "text/plain", "application/octet-stream"].map((one) => (
              <option>{one}</option>
            ))}
          </select>
        </label>
        <p class="mute">Durable Streams clients can write only to a stream with one content type.</p>
      </Change>
    </Panel>
  );
}

const KINDS = ["stream", "topic", "partition", "folder"];
const kindOf = ({ name, stream }: Entry) =>
  !stream ? "folder" : stream.partitions ? "topic" : topicOf(name) ? "partition" : "stream";

function noteOf({ name, stream }: Entry, { totals, partial }: Details) {
  if (!stream) return `folder${totals ? ` of ${partial ? "over " : ""}${counted(totals.streams, "stream")}` : ""}`;
  if (stream.partitions) return `topic with ${counted(stream.partitions, "partition")}`;
  return topicOf(name) && `partition ${name.split("~")[1]} of a topic`;
}

function cellsOf(entry: Entry, details: Details, before: StreamList | undefined, seconds: number) {
  const { name, stream } = entry;
  const { last, partial } = details;
  const single = stream?.partitions ? undefined : stream;
  const totals = single ? totalsOf([single]) : details.totals;
  const title = (
    <>
      <a
        class={kindOf(entry) === "stream" ? "" : "strong"}
        href={stream ? `#/streams/${name}` : withQuery("#/streams", { prefix: name })}
      >
        {name}
      </a>{" "}
      <span class="mute">{noteOf(entry, details)}</span>
    </>
  );
  if (!totals) return [title];
  const roughly = partial ? "at least " : about(totals);
  const old = before?.streams.find((one) => one.stream === name && one.created === single?.created);
  const time = totals.newest?.last_append;
  return [
    title,
    <>
      {roughly}
      <Num n={totals.records} />
    </>,
    // A few streams say nothing about the size of a folder.
    partial ? "not counted" : roughly + size(totals.bytes),
    last === "large" ? <span class="mute">too large to show here</span> : last && <Value row={last} shown={[]} />,
    single && old ? rate(Math.max(0, single.next_offset - old.next_offset) / seconds) : "–",
    partial ? "–" : time ? <When time={time} /> : "never",
  ];
}

export function Streams() {
  const { prefix = "", after, panel } = route.value.query;
  const { data, last, before, seconds, problem } = useLoad<StreamList>(listPath(prefix, PAGE_NAMES, after), 2000);
  const log = useLoad<Log>(explanation.value && "/v1/log", 10_000).data;
  // The row of a topic stands for its partitions.
  const isFolded = (name: string) => last?.streams.some((one) => one.partitions && one.stream === topicOf(name));
  const entries = entriesOf(last).filter((one) => !isFolded(one.name));
  const next = data?.next && isFolded(data.next) ? `${topicOf(data.next)}~~` : data?.next;
  const details = useDetails(data && listPath(prefix, PAGE_NAMES, after), entries);
  const rows = entries.map((one) => cellsOf(one, details.get(one.name) ?? {}, before, seconds));
  const kinds = KINDS.flatMap((kind) => {
    const { length } = entries.filter((one) => kindOf(one) === kind);
    return length ? [counted(length, kind)] : [];
  });
  return (
    <>
      <div class="head">
        <Headline>
          {log
            ? `The cluster has ${counted(log.streams, "stream")}${entries.some((one) => one.stream?.partitions) ? ", counting each partition" : ""}.`
            : "Streams"}
        </Headline>
        <button class="main" onClick={() => change({ panel: "create" })}>
          Create stream
        </button>
      </div>
      {panel === "create" && (
        <div class="slim">
          <Create initial={prefix} />
        </div>
      )}
      <div class="tools">
        <input
          type="search"
          aria-label="Names that start with"
          placeholder="Names that start with"
          autocapitalize="off"
          value={prefix}
          onInput={(event) => change({ prefix: event.currentTarget.value, after: undefined })}
        />
        {rows.length > 0 && (
          <span class="mute">
            On this page: {listed(kinds)}
            {after && ` after ${after}`}
          </span>
        )}
      </div>
      {last ? (
        <div class="even names">
          <Wrong problem={problem} />
          <Table
            heads={["Name", ">Records", ">Size", "Last value", ">Records/s", ">Last append"]}
            narrow={4}
            rows={rows}
          />
        </div>
      ) : (
        <Pending problem={problem} />
      )}
      {entries.some((one) => details.get(one.name)?.partial) && (
        <p class="mute">
          For the size of large folders, run <code>cairn streams list --largest --delimiter /</code>.
        </p>
      )}
      <p class="actions">
        {data &&
          !rows.length &&
          !data.next &&
          (prefix ? `No stream starts with ${prefix}.` : "There is no stream that you may read.")}
        {after && <a href={withQuery("#/streams", { prefix })}>First page</a>}
        {next && (
          <a href={withQuery("#/streams", { prefix, after: next })} onClick={() => scrollTo(0, 0)}>
            Next page
          </a>
        )}
      </p>
      <Removals prefix={prefix} />{" "}
    </>
  );
}
