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
import { loadTotals } from "./log";
import { totalsOf, useDetails, type Details, type Entry, type Totals } from "./stream_details";
import { Largest, useUsage, type Used } from "./usage";

const PAGE_NAMES = 50;

export const listPath = (prefix: string, limit: number, after?: string) =>
  withQuery("/v1/streams", { prefix, after, limit, delimiter: "/" });

const recordsOf = (prefix: string) => withQuery("#/records", { prefix });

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

function noteOf({ name, stream }: Entry, { totals, partial }: Details, used?: Used) {
  const streams = (used ?? totals)?.streams;
  if (!stream) return `folder${streams ? ` of ${partial && !used ? "over " : ""}${counted(streams, "stream")}` : ""}`;
  if (stream.partitions) return `topic with ${counted(stream.partitions, "partition")}`;
  return topicOf(name) && `partition ${name.split("~")[1]} of a topic`;
}

/** Offsets count the bucket too, so they come first, unless they have gaps or only some streams were listed. */
function recordsCell(totals: Totals, partial = false, used?: Used) {
  if ((partial || totals.compacted) && used?.records !== undefined) return <Num n={used.records} />;
  if (partial) return "not counted";
  return [totals.compacted ? "at most " : about(totals), <Num n={totals.records} />];
}

function sizeCell(totals: Totals, partial = false, used?: Used) {
  // A few streams say nothing about the size of a folder.
  if (partial) return used ? size(used.bytes) : "not counted";
  if (totals.estimated) return `about ${size(totals.bytes)}${used ? `, ${size(used.bytes)} on disk` : ""}`;
  return size((used ?? totals).bytes);
}

function cellsOf(entry: Entry, details: Details, before: StreamList | undefined, seconds: number) {
  const { name, stream } = entry;
  const { last, partial } = details;
  const used = details.used === "refused" ? undefined : details.used;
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
      <span class="mute">{noteOf(entry, details, used)}</span>
    </>
  );
  if (!totals) return [title, "", used && size(used.bytes)];
  const old = before?.streams.find((one) => one.stream === name && one.created === single?.created);
  const time = totals.newest?.last_append;
  return [
    title,
    recordsCell(totals, partial, used),
    sizeCell(totals, partial, used),
    !stream ? (
      details.used !== "refused" && <a href={recordsOf(name)}>Show records</a>
    ) : last === "large" ? (
      <span class="mute">too large to show here</span>
    ) : (
      last && <Value row={last} shown={[]} />
    ),
    single && old ? rate(Math.max(0, single.next_offset - old.next_offset) / seconds) : "–",
    partial ? "–" : time ? <When time={time} /> : "never",
  ];
}

export function Streams() {
  const { prefix = "", after, panel, order } = route.value.query;
  const bySize = order === "size";
  const usage = useUsage(prefix);
  const parts = new Map(usage.problem ? [] : usage.data?.parts.map((one) => [one.name, one]));
  const { data, last, before, seconds, problem } = useLoad<StreamList>(listPath(prefix, PAGE_NAMES, after), 2000);
  const log = useLoad<Log>(explanation.value && "/v1/log", 10_000, loadTotals).data;
  // The row of a topic stands for its partitions.
  const isFolded = (name: string) => last?.streams.some((one) => one.partitions && one.stream === topicOf(name));
  const entries = entriesOf(last).filter((one) => !isFolded(one.name));
  const next = data?.next && isFolded(data.next) ? `${topicOf(data.next)}~~` : data?.next;
  const details = useDetails(
    data && listPath(prefix, PAGE_NAMES, after),
    bySize ? [] : entries,
    (name) => !!(usage.data ?? usage.problem) && !parts.has(name),
  );
  const rows = entries.map((one) => {
    const own = details.get(one.name);
    return cellsOf(one, { ...own, used: parts.get(one.name) ?? own?.used }, before, seconds);
  });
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
        {rows.length > 0 && !bySize && (
          <span class="mute">
            On this page: {listed(kinds)}
            {after && ` after ${after}`}
          </span>
        )}
        {prefix && <button onClick={() => go(recordsOf(prefix))}>Show their records</button>}
        <button onClick={() => change({ order: bySize ? undefined : "size", after: undefined })}>
          {bySize ? "Sort by name" : "Largest first"}
        </button>
      </div>
      {bySize ? (
        usage.data && !usage.problem ? (
          <Largest usage={usage.data} />
        ) : (
          <Pending problem={usage.problem} />
        )
      ) : last ? (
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
      {entries.some((one) => details.get(one.name)?.used === "refused" && !one.stream) && (
        <p class="mute">Totals exclude streams that you may not read.</p>
      )}
      {log?.history && (
        <p class="mute">Sizes leave out the bucket. So do the counts of compacted streams and of large folders.</p>
      )}
      <p class="actions">
        {data &&
          !rows.length &&
          !data.next &&
          (prefix ? `No stream starts with ${prefix}.` : "There is no stream that you may read.")}
        {after && <a href={withQuery("#/streams", { prefix })}>First page</a>}
        {next && !bySize && (
          <a href={withQuery("#/streams", { prefix, after: next })} onClick={() => scrollTo(0, 0)}>
            Next page
          </a>
        )}
      </p>
      <Removals prefix={prefix} />{" "}
    </>
  );
}
