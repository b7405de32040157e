// The page of one stream, or of a topic.
import { useLayoutEffect } from "preact/hooks";
import { send, streamPath } from "../api";
import { about, count, counted, duration, rate, roughly, size } from "../format";
import { useAction, useLoad } from "../hooks";
import { listPath } from "../pages/streams";
import { useUsage } from "../pages/usage";
import { Headline, Num, Panel, Pending, Wrong } from "../parts";
import { change, route, withQuery } from "../route";
import type { Stream, StreamList } from "../types";
import { AppendForm, formatsFor } from "./append";
import { Close, Delete, expiryOf, Settings, Trim } from "./manage";
import { Crumbs, PrefixFacts, usePrefix } from "./prefix";
import { WayBack } from "./removals";
import { sourceOf } from "./source";
import { PartitionChoice, topicOf, useTopic } from "./topic";
import { RecordsView, selectedIn } from "./view";

function actionsOf({ stream: name, closed, content_type }: Stream) {
  if (name[0] === "_") return ["Trim"];
  const offered = {
    Append: !closed && formatsFor(content_type).length > 0,
    Trim: true,
    Settings: true,
    Close: closed === false,
    Delete: name !== "default" && !topicOf(name),
  };
  return Object.entries(offered).flatMap(([action, on]) => (on ? [action] : []));
}

/** This holds for all partitions of a topic. */
const keepingOf = ({ settings }: Stream) =>
  (settings.compact ? " Only the latest record of each key is kept." : "") +
  (settings.retention_ms > 0 ? ` Records are kept for ${duration(settings.retention_ms)}.` : "");

function Facts({ stream, growth }: { stream: Stream; growth: number }) {
  const { lowest_offset: lowest, next_offset: next, settings } = stream;
  const topic = topicOf(stream.stream);
  const usage = useUsage(stream.compacted_offset ? `${topic ?? stream.stream}~` : undefined);
  const left = usage.problem ? undefined : usage.data?.parts.find((one) => one.name === stream.stream);
  const bound = left ? "" : roughly(stream);
  return (
    <p class="facts">
      <b>{bound + counted(left?.records ?? next - lowest, "record")}</b>, <b>{bound + size((left ?? stream).bytes)}</b>
      {left && " on this node's disk"}.
      {next > lowest && (
        <>
          {" "}
          Offsets {about(stream)}
          <b>
            <Num n={lowest} />
          </b>{" "}
          to{" "}
          <b>
            <Num n={next - 1} />
          </b>
          {lowest > 0 && "; older ones were trimmed"}.
        </>
      )}
      {stream.partitions && [
        " The first of ",
        <a href={withQuery("#/streams", { prefix: `${stream.stream}~` })}>{counted(stream.partitions, "partition")}</a>,
        " of a Kafka topic.",
      ]}
      {topic && [
        " A partition of the Kafka topic ",
        <a href={`#/streams/${topic}`}>{topic}</a>,
        ", where its settings are changed.",
      ]}
      {keepingOf(stream)}
      {!!stream.compacted_offset && ` It is compacted below offset ${count(stream.compacted_offset)}.`}
      {stream.stable_offset !== undefined &&
        ` A transaction is open, so records from offset ${count(stream.stable_offset)} on are not shown yet.`}
      {stream.content_type &&
        ` ${stream.closed ? "A closed" : "An open"} stream of ${stream.content_type}. ${expiryOf(stream)}`}
      {settings.expire_ms > 0 &&
        ` It is deleted ${duration(settings.expire_ms)} after its last append${expiryOf(stream) && ", if that is earlier"}.`}
      {growth > 0 && (
        <>
          {" "}
          <b>{rate(growth)}</b> new records per second.
        </>
      )}
    </p>
  );
}

function formOf(stream: Stream, reload: () => void) {
  const { panel } = route.value.query;
  const name = stream.stream;
  const close = () => change({ panel: undefined });
  const done = () => {
    close();
    reload();
  };
  const forms = [
    [
      "append",
      stream.partitions ? "Append to partition 0 of" : "Append to",
      <AppendForm name={name} contentType={stream.content_type} done={reload} />,
    ],
    ["trim", "Trim", <Trim stream={stream} keep={selectedIn(sourceOf(stream))} done={done} />],
    ["settings", "Settings of", <Settings stream={stream} done={done} />],
    ["close", "Close", <Close stream={stream} done={done} />],
    ["delete", "Delete", <Delete stream={stream} done={done} />],
  ];
  const [, title, form] = forms.find(([id]) => id === panel) ?? [];
  if (!form) return undefined;
  return (
    <Panel key={panel} title={`${title} ${name}`} close={close}>
      {form}
    </Panel>
  );
}

function Contents({ stream, growth, reload }: { stream: Stream; growth: number; reload: () => void }) {
  const { offset, filter, panel, partition } = route.value.query;
  const topic = useTopic(stream);
  const all = usePrefix(topic && `${topic.name}~`);
  // A search is about all partitions, and a trim about one.
  const wantsAll = !!topic && panel !== "trim" && (!!filter || (!!stream.partitions && !offset && !partition));
  const whole = wantsAll ? all.source : undefined;
  // Otherwise the view would change when its record or its panel is closed.
  useLayoutEffect(() => {
    if (stream.partitions && !wantsAll && !partition) change({ partition: 0 });
  });
  if (wantsAll && !whole && !filter) return <Pending problem={all.problem} />;
  const source = whole ?? sourceOf(stream, growth);
  return (
    <>
      {whole ? (
        <PrefixFacts prefix={whole.name} isHeld={all.isHeld} more={keepingOf(stream)} />
      ) : (
        <Facts stream={stream} growth={growth} />
      )}
      <RecordsView
        source={source}
        choice={topic && <PartitionChoice topic={topic} shown={source.name} />}
        invitation={
          actionsOf(stream).includes("Append") && (
            <button class="link" onClick={() => change({ panel: "append" })}>
              Append one
            </button>
          )
        }
        form={(known) => formOf(known.stream ?? stream, reload)}
      />
    </>
  );
}

function Missing({ name, reload }: { name: string; reload: () => void }) {
  const similar = useLoad<StreamList>(listPath(name.slice(0, name.lastIndexOf("/") + 1 || 2), 5)).data?.streams ?? [];
  const create = useAction(() => send({ method: "PUT", path: streamPath(name) }).then(reload));
  return (
    <>
      <p class="lead">
        There is no stream {name}.{" "}
        {topicOf(name) ? (
          "Only Kafka clients create partitions"
        ) : (
          <button class="link" onClick={create.run}>
            Create it
          </button>
        )}
        {similar.map(({ stream }, i) => [i ? ", " : ". Similar names: ", <a href={`#/streams/${stream}`}>{stream}</a>])}
      </p>
      <Wrong problem={create.problem} />
      <WayBack name={name} exists={false} />
    </>
  );
}

export function StreamPage({ name }: { name: string }) {
  const { data, before, seconds, problem, reload } = useLoad<Stream>(streamPath(name), 1000);
  const missing = problem?.status === 404;
  const growth = data && before ? (data.next_offset - before.next_offset) / Math.max(1, seconds) : 0;
  return (
    <div class="stream">
      <div class="head">
        <Headline>
          <Crumbs name={name} />
        </Headline>
        {data &&
          !missing &&
          actionsOf(data).map((one) => (
            <button class={one === "Append" ? "main" : ""} onClick={() => change({ panel: one.toLowerCase() })}>
              {one === "Close" ? "Close stream" : one}
            </button>
          ))}
      </div>
      {missing ? (
        <Missing name={name} reload={reload} />
      ) : data ? (
        <>
          <Wrong problem={problem} />
          <WayBack key={data.stream_id} name={name} exists />
          <Contents key={`${data.stream_id} ${data.created}`} stream={data} growth={growth} reload={reload} />
        </>
      ) : (
        <Pending problem={problem} />
      )}
    </div>
  );
}
