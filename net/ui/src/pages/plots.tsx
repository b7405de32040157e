// Rate, latency and leaders on one time axis.
import { computed } from "@preact/signals";
import { useMemo, useState } from "preact/hooks";
import { clock, count, duration } from "../format";
import { SECONDS, timeline } from "../live";
import type { Sample } from "../types";
import { startTrace } from "./trace";

type Line = { values: (number | undefined)[]; say: (value: number) => string };
const across = (second: number) => `${(100 * second) / (SECONDS - 1)}%`;

/** One sample a second: the leader's, or else that of a node which is not catching up. */
const leading = computed(() =>
  timeline.value.seconds.map(
    (samples): Sample | undefined =>
      samples.toSorted(
        (a, b) =>
          b.term - a.term ||
          +(b.leader === b.node) - +(a.leader === a.node) ||
          a.records_per_second - b.records_per_second,
      )[0],
  ),
);

const series = computed(() => ({
  rates: leading.value.map((one) => one?.records_per_second),
  medians: leading.value.map((one) => one?.latencies.commit?.p50_us),
  slowest: leading.value.map((one) => one?.latencies.commit?.p99_us),
}));

const reigns = computed(() => {
  const all: { name: string; from: number; to: number }[] = [];
  leading.value.forEach((sample, i) => {
    if (!sample) return;
    const name = sample.leader ? `${sample.leader}, term ${sample.term}` : "";
    if (all.at(-1)?.name === name) all.at(-1)!.to = i;
    else all.push({ name, from: i, to: i });
  });
  return all;
});

/** `scale` maps a value to 0..1. `at` is the second whose values stand at the right. */
export function Plot({
  lines,
  ticks,
  scale,
  at,
}: {
  lines: Line[];
  ticks: string[];
  scale: (value: number) => number;
  at: number;
}) {
  const y = (value: number) => +(100 - 100 * Math.max(0, Math.min(1, scale(value)))).toFixed(1);
  const tickY = (i: number) => (100 * i) / (ticks.length - 1);
  // A missing sample breaks the line; "h0" makes a lone one a dot.
  const paths = useMemo(
    () =>
      lines.map(({ values }) =>
        values
          .map((value, i) =>
            value === undefined ? "" : values[i - 1] === undefined ? `M${i} ${y(value)}h0` : `L${i} ${y(value)}`,
          )
          .join(""),
      ),
    [lines[0].values],
  );
  const known = lines.filter(({ values }) => values[at] !== undefined);
  const said = known.map(({ values, say }) => say(values[at]!));
  const middle = known.reduce((sum, { values }) => sum + y(values[at]!), 0) / known.length;
  return (
    <div class="plot" role="img" aria-label={said.length ? `Now: ${said.join(", ")}.` : "No value for this second."}>
      <svg viewBox={`0 0 ${SECONDS - 1} 100`} preserveAspectRatio="none">
        <path class="grid" d={ticks.map((_, i) => `M0 ${tickY(i)}H${SECONDS}`).join("")} />
        {paths.map((d) => (
          <path d={d} />
        ))}
      </svg>
      {ticks.map((text, i) => (
        <span class="tick" style={{ top: `${tickY(i)}%` }}>
          {text}
        </span>
      ))}
      <span class="end" style={{ top: `${middle || 0}%` }}>
        {said.join("\n")}
      </span>
    </div>
  );
}

const Reigns = () => (
  <div class="reigns">
    {reigns.value.map(({ name, from, to }) => (
      <b class={name ? "" : "nobody"} title={name} style={{ left: across(from), width: across(to - from) }}>
        {name || "no leader"}
      </b>
    ))}
  </div>
);

export function Plots() {
  const [pointed, point] = useState<number | undefined>(undefined);
  const { end } = timeline.value;
  const { rates, medians, slowest } = series.value;
  const at = pointed ?? SECONDS - 1;
  const timeAt = (i: number) => (end - SECONDS + 1 + i) * 1000;
  const most = Math.max(10, ...rates.map((one) => one ?? 0));
  const top = [1, 2, 4, 6, 10].map((n) => n * 10 ** Math.floor(Math.log10(most))).find((n) => n >= most)!;
  function onPointerMove(event: PointerEvent) {
    const { left, width } = (event.currentTarget as Element).getBoundingClientRect();
    point(Math.round(Math.max(0, Math.min(1, (event.clientX - left) / width)) * (SECONDS - 1)));
  }
  return (
    <section
      class="time"
      aria-label="The last 15 minutes"
      onPointerMove={onPointerMove}
      onPointerLeave={() => point(undefined)}
    >
      <h2>Records per second, including commands and rejected appends</h2>
      <Plot
        at={at}
        lines={[{ values: rates, say: count }]}
        ticks={[top, top / 2, 0].map(count)}
        scale={(n) => n / top}
      />
      <h2>
        Commit latency (without queue time){" "}
        <button class="link" onClick={startTrace}>
          Trace an append
        </button>
      </h2>
      <div class="clickable" onClick={startTrace}>
        <Plot
          at={at}
          ticks={["1 s", "100 ms", "10 ms", "1 ms", "0.1 ms"]}
          scale={(us) => Math.log10(us / 100) / 4}
          lines={[
            { values: slowest, say: (us) => `p99 ${duration(us / 1000)}` },
            { values: medians, say: (us) => `p50 ${duration(us / 1000)}` },
          ]}
        />
      </div>
      <h2>Leader</h2>
      <Reigns />
      <div class="axis">
        {end > 0 &&
          rates.map(
            (_, i) =>
              timeAt(i) % 180_000 === 0 &&
              i < SECONDS - 120 && <span style={{ left: across(i) }}>{clock(timeAt(i), 5)}</span>,
          )}
        <span style={{ left: "100%" }}>now</span>
        {pointed !== undefined && (
          <span class="pointed" style={{ left: across(at) }}>
            {clock(timeAt(at), 8)}
          </span>
        )}
      </div>
      {reigns.value.slice(1).map(({ from }) => (
        <div class="rule dashed" style={{ left: across(from) }} />
      ))}
      {pointed !== undefined && <div class="rule" style={{ left: across(at) }} />}
    </section>
  );
}
