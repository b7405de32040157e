// The page of one stream.
import { useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { send, streamPath } from "../api";
import { about, count, counted, duration, rate, roughly, size } from "../format";
import { useAction, useField, useKeys, useLoad } from "../hooks";
import { listPath } from "../pages/streams";
import { useUsage } from "../pages/usage";
import { Headline, Num, Panel, Pending, Wrong } from "../parts";
import { change, route, withQuery } from "../route";
import type { Stream, StreamList } from "../types";
import { AppendForm, formatsFor } from "./append";
import { RecordList } from "./list";
import { Close, Delete, expiryOf, Settings, Trim } from "./manage";
import { RecordView } from "./record";
import { locate, RATE_MAX, Records, ROWS_MAX } from "./records";
import { Removals } from "./removals";
import { SearchBar, SearchHint } from "./searched";
import { PartitionChoice, topicOf, TopicSearch, useTopic, type Topic } from "./topic";

type Props = { stream: Stream; records: Records };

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
      {settings.compact && " Only the latest record of each key is kept."}
      {!!stream.compacted_offset && ` It is compacted below offset ${count(stream.compacted_offset)}.`}
      {stream.stable_offset !== undefined &&
        ` A transaction is open, so records from offset ${count(stream.stable_offset)} on are not shown yet.`}
      {settings.retention_ms > 0 && ` Records are kept for ${duration(settings.retention_ms)}.`}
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

function Tools({ stream, records, topic }: Props & { topic?: Topic }) {
  const [place, bound] = useField();
  const field = useRef<HTMLInputElement>(null);
  const jump = useAction(async () => {
    const offset = await locate(stream, place);
    change(topic ? { offset, filter: undefined } : { offset });
    records.show(offset);
    document.querySelector<HTMLElement>(".records")?.focus();
  });
  const following = records.following.value && !(topic && route.value.query.filter);
  const fresh = stream.next_offset - records.pausedAt;
  function follow() {
    change({ offset: undefined, ...(topic && { filter: undefined }) });
    records.follow();
  }
  useKeys({ t: () => field.current!.select(), f: follow });
  return (
    <>
      <div class="tools">
        {topic && <PartitionChoice topic={topic} shown={stream.stream} />}
        <form onSubmit={jump.run}>
          <input ref={field} aria-label="Go to" placeholder="Go to offset, time or −100" {...bound} />
        </form>
        <input
          type="search"
          aria-label="Show only records that contain"
          placeholder={`Search ${topic ? "all partitions " : ""}for text, or key=… header.NAME=… value.FIELD=…`}
          autocapitalize="off"
          value={route.value.query.filter ?? ""}
          onInput={(event) => change({ filter: event.currentTarget.value })}
        />
        <button class="follow" aria-pressed={following} onClick={following ? () => records.unfollow() : follow}>
          {following
            ? "Following the end"
            : fresh > 0 && !records.following.value
              ? `Resume (${count(fresh)} new)`
              : "Follow the end"}
        </button>
      </div>
      <Wrong problem={jump.problem} />
    </>
  );
}

function Progress({ stream, records }: Props) {
  const { rows, from, to } = records.view.value;
  const { lowest_offset: lowest, next_offset: next } = stream;
  const { stopped, following, problem } = records;
  if (problem.value?.status) return <span class="wrong">{problem.value.detail}</span>;
  if (stream.closed && (next === lowest || !route.value.query.filter))
    return <>This stream is closed. It accepts no more records.</>;
  if (next === lowest)
    return (
      <>
        {next ? "All records were trimmed. New ones" : "No records yet. They"} will appear here.{" "}
        {actionsOf(stream).includes("Append") && (
          <button class="link" onClick={() => change({ panel: "append" })}>
            Append one
          </button>
        )}
      </>
    );
  if (route.value.query.filter)
    return (
      <>
        <SearchBar done={to - from} total={(following.value ? to : next) - lowest} />
        Searched {count(to - from)} of{" "}
        {about(stream) + counted(next - lowest, stream.compacted_offset ? "offset" : "record")}, {count(rows.length)}{" "}
        found.{" "}
        {(from > lowest || (!following.value && to < next)) &&
          (rows.length >= ROWS_MAX / 2 && !stopped.value ? (
            "Scroll for more."
          ) : (
            <button class="link" onClick={() => (stopped.value = !stopped.value)}>
              {stopped.value ? "Continue search" : "Stop"}
            </button>
          ))}
        <SearchHint text={route.value.query.filter} total={next - lowest} />
      </>
    );
  if (!following.value) return <>Paused.</>;
  return (
    <>
      {records.rate > RATE_MAX
        ? `${count(records.rate)} records per second: only the newest are shown.`
        : "End of the stream. New records appear here."}
    </>
  );
}

function Side({ stream, selected, reload }: { stream: Stream; selected?: number; reload: () => void }) {
  const { panel } = route.value.query;
  const name = stream.stream;
  const close = () => change({ panel: undefined });
  const done = () => {
    close();
    reload();
  };
  const forms = [
    ["append", "Append to", <AppendForm name={name} contentType={stream.content_type} done={reload} />],
    ["trim", "Trim", <Trim stream={stream} keep={selected} done={done} />],
    ["settings", "Settings of", <Settings stream={stream} done={done} />],
    ["close", "Close", <Close stream={stream} done={done} />],
    ["delete", "Delete", <Delete stream={stream} />],
  ];
  const [, title, form] = forms.find(([id]) => id === panel) ?? [];
  if (form)
    return (
      <Panel key={panel} title={`${title} ${name}`} close={close}>
        {form}
      </Panel>
    );
  if (selected === undefined) return null;
  return (
    <Panel
      quiet
      title={
        <>
          Record <Num n={selected} />
        </>
      }
      close={() => change({ offset: undefined })}
    >
      <RecordView stream={stream} offset={selected} />
    </Panel>
  );
}

function Contents({ described, growth, reload }: { described: Stream; growth: number; reload: () => void }) {
  const { offset = "", filter = "", panel } = route.value.query;
  const selected = /^\d+$/.test(offset) ? +offset : undefined;
  const records = useMemo(() => new Records(described), []);
  records.view.value; // `end` changes with it
  const stream = { ...described, next_offset: Math.max(described.next_offset, records.end) };
  const trimming = panel === "trim";
  const topic = useTopic(described);
  // A trim is about this partition alone.
  const searchesTopic = !!topic && !!filter && !trimming;
  useLayoutEffect(() => records.update(described, growth), [described]);
  useLayoutEffect(() => {
    records.filter(searchesTopic ? "" : filter);
    if (selected !== undefined) records.show(selected);
    if (trimming) records.unfollow();
  }, [filter, searchesTopic, selected, trimming, selected !== undefined && selected < stream.next_offset]);
  useLayoutEffect(() => records.start(), []);
  // A stray click must not throw away a half-written record.
  const select = (offset: number) => change({ offset, panel: trimming || panel === "append" ? panel : undefined });
  return (
    <>
      <Facts stream={described} growth={growth} />
      <Tools stream={stream} topic={topic} records={records} />
      <div class="split">
        {searchesTopic ? (
          <TopicSearch key={filter} topic={topic} text={filter} />
        ) : (
          <div class={trimming ? "list trimming" : "list"}>
            <RecordList
              name={stream.stream}
              records={records}
              selected={selected}
              trimming={trimming}
              select={select}
            />
            <p class="progress">
              <Progress stream={stream} records={records} />
            </p>
          </div>
        )}
        <Side stream={stream} selected={selected} reload={reload} />
      </div>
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
      <p>
        If it was deleted by mistake, do not create it or append to it: the name must stay free. Run{" "}
        <code>cairn undo {topicOf(name) || name}</code>. If it is too late for that, run{" "}
        <code>cairn restore BACKUPS --prefix {topicOf(name) || name} --skip-existing --time TIME</code> with a time
        before the deletion.
      </p>
      <Wrong problem={create.problem} />
      <Removals prefix={topicOf(name) || name} />
    </>
  );
}

export function StreamPage({ name }: { name: string }) {
  const { data, before, seconds, problem, reload } = useLoad<Stream>(streamPath(name), 1000);
  const missing = problem?.status === 404;
  const growth = data && before ? (data.next_offset - before.next_offset) / Math.max(1, seconds) : 0;
  const parts = name.split(/(?<=\/)/);
  return (
    <div class="stream">
      <div class="head">
        <Headline>
          {parts.map((part, i) =>
            i < parts.length - 1 ? (
              <a href={withQuery("#/streams", { prefix: parts.slice(0, i + 1).join("") })}>{part}</a>
            ) : (
              part
            ),
          )}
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
          <Contents key={`${data.stream_id} ${data.created}`} described={data} growth={growth} reload={reload} />
        </>
      ) : (
        <Pending problem={problem} />
      )}
    </div>
  );
}
