import { useRef } from "preact/hooks";
import { counted, duration, size, told } from "../format";
import { useLoad } from "../hooks";
import { events, explanation, nodes, refusal } from "../live";
import { Headline, Num, Pending, Stone, Table, Wrong } from "../parts";
import { AppendForm } from "../stream/append";
import type { Finding, Log, NodeEvent } from "../types";
import { DeadLetters, useDeadLetters } from "./dead_letters";
import { EventList } from "./events";
import { Bucket, loadOutline, logSentence, Strata } from "./log";
import { JoinCommand, statusOf } from "./nodes";
import { Plots } from "./plots";
import { OpenTransactions } from "./transactions";

const NUMBERS = ["No", "One", "Two", "Three", "Four", "Five", "Six", "Seven", "Eight", "Nine"];
/** The node's advice is written for terminals too. Here a link follows it. */
const adviceOf = (one: Finding) => one.advice.replace(" on the Consumers page of the browser console", "");
function sentences(findings: Finding[]) {
  const isRepeated = (one: Finding) => findings.findLast((other) => other.advice === one.advice) !== one;
  return told(findings.map((one) => `${one.text} ${isRepeated(one) ? "" : adviceOf(one)}`.trim()).join(" "));
}

function Verdict({ empty, hasDead }: { empty: boolean; hasDead: boolean }) {
  const { headline = "", leader, findings = [] } = explanation.value ?? {};
  const bad = findings.filter((one) => one.severity === "bad");
  const notes = findings.filter((one) =>
    one.topic === "transactions" ? one.severity !== "good" : one.topic === "nodes" || one.topic === "subscriptions",
  );
  const about = (topic: string) => findings.filter((one) => one.topic === topic);
  // One cause shows under several topics. The first says enough.
  const topic = (bad.find((one) => one.topic !== "election") ?? bad[0])?.topic;
  const shown = !leader
    ? about("leader")
    : topic
      ? bad.filter((one) => one.topic === topic).slice(0, 3)
      : notes.length
        ? notes.slice(-2)
        : [];
  const [first, ...rest] = headline.split(/(?<=\.) /);
  // The cluster is healthy, but these do not pass by themselves.
  const needsHelp = !topic && about("subscriptions").length > 0;
  if (needsHelp) rest.push("A subscription needs attention.");
  else if (!topic && hasDead) rest.push("There are dead letters.");
  const n = nodes.value.length;
  return (
    <>
      <Headline>
        {!headline ? (
          <span class="unseen">Overview</span>
        ) : !leader ? (
          <span class="wrong">{headline}</span>
        ) : empty && !topic ? (
          `${NUMBERS[n] ?? n} ${n === 1 ? "node is" : "nodes are"} ready. Nothing has been stored yet.`
        ) : (
          <>
            {first} <span class="warn">{rest.join(" ")}</span>
          </>
        )}
      </Headline>
      {headline ? (
        <p class="lead">
          {!topic && !notes.length && (hasDead ? "The nodes are well. " : "Nothing is wrong. ")}
          <span class={needsHelp ? "warn" : ""}>{sentences(shown)}</span>{" "}
          {shown.some((one) => one.topic === "subscriptions") ? (
            <a href="#/consumers">See the consumers</a>
          ) : (
            <a href="#/nodes">{leader ? `Why does ${leader} lead?` : "See the nodes"}</a>
          )}
        </p>
      ) : (
        <Pending />
      )}
      <Wrong problem={refusal.value} />
    </>
  );
}

function NodeTable() {
  const rows = nodes.value.map((node) => {
    const fresh = node.stone === "away" ? undefined : node.sample;
    const sync = fresh?.latencies.sync;
    return [
      <Stone id={node.id} />,
      statusOf(node),
      <Num n={node.sample?.next_position} />,
      <span class={node.stone === "follows" || !node.lag ? "" : "warn"}>
        <Num n={node.lag} />
      </span>,
      sync ? duration(sync.p99_us / 1000) : "–",
      fresh ? size(fresh.resident_bytes) : "–",
      fresh ? size(fresh.disk_free_bytes) : "–",
    ];
  });
  return (
    <div class="even">
      <Table
        heads={["Node", "Status", ">Position", ">Lag", ">Sync, p99", ">Memory", ">Disk free"]}
        narrow={4}
        rows={rows}
      />
    </div>
  );
}

/** Nodes often report the same thing: it gets one line that names them all. No node's events change their order. */
function merged(newestFirst: NodeEvent[]) {
  const lines: { event: NodeEvent; nodes: Set<string> }[] = [];
  for (const event of newestFirst) {
    const from = lines.findLastIndex((one) => one.nodes.has(event.node));
    const same = lines.find((one, i) => i >= from && one.event.text === event.text);
    if (same) same.nodes.add(event.node);
    else lines.push({ event, nodes: new Set([event.node]) });
  }
  return lines.map((one) => ({ ...one.event, node: [...one.nodes].sort().join(", ") }));
}

function News() {
  // New links and segments are routine.
  const news = events.value
    .filter((one) => !["link", "segment"].includes(one.kind) || one.severity !== "info")
    .slice(0, 60);
  return (
    <section>
      <div class="head">
        <h2>Recent events</h2>
        <a href="#/nodes/events">All events</a>
      </div>
      <EventList events={merged(news).slice(0, 7)} brief />
    </section>
  );
}

export function Overview() {
  const log = useLoad<Log>("/v1/log", 5000, loadOutline);
  const dead = useDeadLetters();
  const empty = log.data?.next_position === 0;
  // The form stays after the first append, to show its receipt.
  const firstVisit = useRef(false);
  firstVisit.current ||= empty;
  return (
    <>
      <Verdict empty={empty} hasDead={dead.length > 0} />
      {firstVisit.current && (
        <section class="slim first">
          <h2>Append a record to the stream “default”</h2>
          <AppendForm name="default" initial='{"hello":"world"}' done={log.reload} />
          {nodes.value.length === 1 && (
            <>
              <h2>Start a second node</h2>
              <JoinCommand />
            </>
          )}
        </section>
      )}
      <NodeTable />
      <DeadLetters all={dead} />
      <div class="columns">
        <Plots />
        <News />
      </div>
      <OpenTransactions />
      {log.data && !empty && (
        <section>
          <p>
            <a href="#/log">The log</a>{" "}
            <span class="mute">
              holds {counted(log.data.streams, "stream")} in{" "}
              {counted(log.data.segment_count ?? log.data.segments.length, "segment")}. {logSentence(log.data)}
            </span>
          </p>
          <Bucket log={log.data} />
          {/* A single bar would look like a full disk. */}
          {log.data.segments.length > 1 && <Strata log={log.data} />}
        </section>
      )}
    </>
  );
}
