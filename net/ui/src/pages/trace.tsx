import { signal } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";
import { curl, send } from "../api";
import { duration, told } from "../format";
import { useAction } from "../hooks";
import { timeline } from "../live";
import { Command, Copy, Headline, Stone, Table, Wrong } from "../parts";
import { go } from "../route";
import type { Trace } from "../types";

const CALL = { method: "POST", path: "/v1/trace" };
const STAGES = {
  queue: "Waiting in the leader's queue",
  write: "Writing to the log",
  sync: "Syncing to disk",
  replicate: "Replication",
  commit: "Commit (without queue time)",
  answer: "Response",
};
const took = (ns: number) => duration(ns / 1e6);

// A trace writes a record, so a link alone must not start one.
const wanted = signal(false);
export function startTrace() {
  wanted.value = true;
  go("/actors/trace");
}

function Lanes({ trace }: { trace: Trace }) {
  const end = 1.2 * Math.max(trace.total_ns, ...trace.steps.map((one) => one.at_ns + one.took_ns));
  const percent = (ns: number) => `${(100 * ns) / end}%`;
  const rows = trace.steps.map((step) => [
    <Stone id={step.node} />,
    step.what,
    <div
      class={step.waited ? "bar waited" : "bar"}
      style={{ marginLeft: percent(step.at_ns), width: percent(step.took_ns) }}
    >
      <span>
        {step.took_ns ? took(step.took_ns) : `at ${took(step.at_ns)}`}
        {step.waited && <span class="wide-only">, waited</span>}
      </span>
    </div>,
  ]);
  return (
    <div class="lanes">
      <Table heads={["Node", "Step", `0 to ${took(end)}`]} rows={rows} />
    </div>
  );
}

function Stages() {
  const samples = timeline.value.seconds.flat().filter((one) => one.leader === one.node);
  const rows = Object.entries(STAGES).flatMap(([stage, name]) => {
    const sorted = (field: "p50_us" | "p99_us") =>
      samples.flatMap((one) => one.latencies[stage]?.[field] ?? []).sort((a, b) => a - b);
    const [half, most] = [sorted("p50_us"), sorted("p99_us")];
    const middle = half.length >> 1;
    return half.length ? [[name, ...[half[middle], most[middle], most.at(-1)!].map((us) => duration(us / 1000))]] : [];
  });
  return (
    <section>
      <h2>All appends of the last 15 minutes, measured once per second</h2>
      {rows.length ? (
        <Table heads={["Stage", ">Typical p50", ">Typical p99", ">Highest p99"]} narrow={3} rows={rows} />
      ) : (
        <p class="mute">There were none.</p>
      )}
    </section>
  );
}

export function TracePage() {
  const { result: trace, problem, run } = useAction<Trace>(async () => (await send(CALL)).json());
  useLayoutEffect(() => {
    if (wanted.value) run();
    wanted.value = false;
  }, [wanted.value]);
  const lines = trace?.steps.map((one) => [took(one.at_ns), took(one.took_ns), one.node, one.what].join("\t"));
  return (
    <>
      <Headline>{trace ? told(trace.headline) : "Where does an append's time go?"}</Headline>
      <p class="lead">
        One small record is appended to the stream _trace and followed through the cluster.{" "}
        {trace && "The append waited for the blue steps. Grey steps ran in parallel."}
      </p>
      {trace && <Lanes trace={trace} />}
      <div class="head">
        <button class="main" onClick={run}>
          Trace {trace ? "another" : "an"} append
        </button>
        {trace && <Copy text={[trace.headline, ...lines!].join("\n")}>Copy as text</Copy>}
      </div>
      <Wrong problem={problem} />
      <div class="slim">
        <Command text={curl(CALL)} />
      </div>
      <Stages />
    </>
  );
}
