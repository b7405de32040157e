import { durablePath, streamPath } from "../api";
import { about, counted, rate, size } from "../format";
import { useField, useLoad } from "../hooks";
import { explanation } from "../live";
import { Change, Headline, Num, Panel, Pending, Table, When, Wrong } from "../parts";
import { change, go, route, withQuery } from "../route";
import type { Log, Stream, StreamList } from "../types";

const PAGE_NAMES = 50;

export const listPath = (prefix: string, limit: number, after?: string) =>
  withQuery("/v1/streams", { prefix, after, limit, delimiter: "/" });

/** Groups and streams together, by name. */
export const entriesOf = (list?: StreamList): { name: string; stream?: Stream }[] =>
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
        <p class="mute">Letters, digits and . _ - : @ + =. Slashes make groups, as in payments/eu.</p>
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

const rowsOf = (last: StreamList | undefined, before: StreamList | undefined, seconds: number) =>
  entriesOf(last).map(({ name, stream }) => {
    if (!stream)
      return [
        <>
          <a class="strong" href={withQuery("#/streams", { prefix: name })}>
            {name}
          </a>{" "}
          <span class="mute">group</span>
        </>,
      ];
    const old = before?.streams.find((one) => one.stream === name && one.created === stream.created);
    return [
      <a href={`#/streams/${name}`}>{name}</a>,
      <>
        {about(stream)}
        <Num n={stream.next_offset - stream.lowest_offset} />
      </>,
      about(stream) + size(stream.bytes),
      old ? rate(Math.max(0, stream.next_offset - old.next_offset) / seconds) : "–",
      stream.last_append ? <When time={stream.last_append} /> : "never",
    ];
  });

export function Streams() {
  const { prefix = "", after, panel } = route.value.query;
  const { data, last, before, seconds, problem } = useLoad<StreamList>(listPath(prefix, PAGE_NAMES, after), 2000);
  const log = useLoad<Log>(explanation.value && "/v1/log", 10_000).data;
  const rows = rowsOf(last, before, seconds);
  return (
    <>
      <div class="head">
        <Headline>{log ? `The cluster has ${counted(log.streams, "stream")}.` : "Streams"}</Headline>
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
        {last && (
          <span class="mute">
            {last.next && "More than "}
            {counted(rows.length, "name")}
            {after && ` after ${after}`}
          </span>
        )}
      </div>
      {last ? (
        <div class="even names">
          <Wrong problem={problem} />
          <Table heads={["Name", ">Records", ">Size", ">Records/s", ">Last append"]} narrow={3} rows={rows} />
        </div>
      ) : (
        <Pending problem={problem} />
      )}
      <p class="actions">
        {data &&
          !rows.length &&
          !data.next &&
          (prefix ? `No stream starts with ${prefix}.` : "There is no stream that you may read.")}
        {after && <a href={withQuery("#/streams", { prefix })}>First page</a>}
        {data?.next && (
          <a href={withQuery("#/streams", { prefix, after: data.next })} onClick={() => scrollTo(0, 0)}>
            Next page
          </a>
        )}
      </p>
    </>
  );
}
