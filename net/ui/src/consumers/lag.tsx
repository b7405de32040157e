// Lag over time. Nodes keep no history of it, because there may be millions of cursors. So this tab remembers what it
// has loaded.
import { signal } from "@preact/signals";
import { age, clock, TIMES } from "../format";
import { SECONDS } from "../live";
import { Plot } from "../pages/plots";

export const POLL_MS = 2000;
const KEPT_MS = SECONDS * 1000;
const CONSUMERS_MAX = 1000;
/** No line is drawn between samples that are further apart. */
const GAP_MS = 5 * POLL_MS;
const TREND_POINTS = 60;
/** Half of each is a round time too. */
const TOPS_MS = [2, 10, 30, 120, 600, 1800, 7200, 21_600, 86_400].map((seconds) => seconds * 1000);

/** By a key for each consumer. The one that was loaded last comes last. */
const history = new Map<string, { at: number; ms: number }[]>();
const notes = signal(0);

export function noteLag(key: string, ms: number) {
  const at = Date.now();
  const kept = history.get(key)?.filter((one) => one.at > at - KEPT_MS) ?? [];
  history.delete(key);
  history.set(key, [...kept, { at, ms }]);
  if (history.size > CONSUMERS_MAX) history.delete(history.keys().next().value!);
  notes.value++;
}

/** `points` values at equal steps, up to the latest sample. They span what is known, in whole minutes. */
function seriesOf(key: string, points: number) {
  void notes.value; // `history` changes with it
  const samples = history.get(key) ?? [];
  const end = samples.at(-1)?.at ?? Date.now();
  const span = Math.max(1, Math.ceil((end - (samples[0]?.at ?? end)) / TIMES.min)) * TIMES.min;
  let next = 0;
  const values = Array.from({ length: points }, (_, i) => {
    const at = end - span * (1 - i / (points - 1));
    while (next < samples.length - 1 && samples[next].at < at) next++;
    const [before, after] = [samples[next - 1], samples[next]];
    if (after?.at === at) return after.ms;
    if (!before || after.at - before.at > GAP_MS) return undefined;
    return before.ms + ((after.ms - before.ms) * (at - before.at)) / (after.at - before.at);
  });
  const most = Math.max(0, ...samples.map((one) => one.ms));
  const top = TOPS_MS.find((ms) => ms >= most) ?? Math.ceil(most / (4 * TIMES.d)) * 4 * TIMES.d;
  return { values, top, end, span };
}

/** A small plot for a row of a table. The number stands beside it. */
export function Trend({ of }: { of: string }) {
  const { values, top } = seriesOf(of, TREND_POINTS);
  const path = values.map((ms, i) =>
    ms === undefined ? "" : `${values[i - 1] === undefined ? "M" : "L"}${i} ${(20 - (20 * ms) / top).toFixed(1)}h0`,
  );
  return (
    <svg class="trend" viewBox={`0 0 ${TREND_POINTS - 1} 20`} preserveAspectRatio="none" aria-hidden="true">
      <path d={path.join("")} />
    </svg>
  );
}

export function LagPlot({ of }: { of: string }) {
  const { values, top, end, span } = seriesOf(of, SECONDS);
  return (
    <section class="time" aria-label="Lag over time">
      <h2>Lag, while this tab has shown it</h2>
      <Plot
        at={SECONDS - 1}
        lines={[{ values, say: age }]}
        ticks={[top, top / 2, 0].map(age)}
        scale={(ms) => ms / top}
      />
      <div class="axis">
        {[0, 0.5, 1].map((share) => (
          <span style={{ left: `${100 * share}%` }}>{clock(end - span * (1 - share), 8)}</span>
        ))}
      </div>
    </section>
  );
}
