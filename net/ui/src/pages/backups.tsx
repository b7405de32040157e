// The scheduled backups, from each node's metrics.
import { send } from "../api";
import { age } from "../format";
import { useLoad } from "../hooks";
import { nodes } from "../live";
import { withQuery } from "../route";

/** As in the alert CairnBackupTooOld. */
const INTERVALS_MAX = 1.5;

async function load(path: string, stop: AbortSignal) {
  const text = await (await send({ path, headers: { Accept: "text/plain" } }, stop)).text();
  // NaN if the metric is absent or +Inf.
  const metric = (name: string) => Number(new RegExp(`^cairn_backup_${name}\\S* (.*)`, "m").exec(text)?.[1]);
  return {
    ageMs: metric("age_seconds") * 1000,
    everyMs: metric("interval_seconds") * 1000,
    fails: metric("failing") > 0,
  };
}

function Schedule({ node }: { node: string }) {
  const { data, problem } = useLoad(withQuery("/metrics", { node }), 10_000, load);
  if (problem || !data) return <span class="mute">{problem ? "unknown" : "–"}</span>;
  const { ageMs, everyMs, fails } = data;
  if (!everyMs) return <span>No schedule. Backups that are taken by hand do not show here.</span>;
  return (
    <span class={fails || ageMs > everyMs * INTERVALS_MAX ? "warn" : ""}>
      Every {age(everyMs)}. {Number.isNaN(ageMs) ? "None has finished yet." : `The latest is ${age(ageMs)} old.`}
      {fails && " Backups are failing: see the node's journal."}
    </span>
  );
}

export const Backups = () => (
  <section id="backups">
    <h2>Backups</h2>
    <ul class="news">
      {nodes.value.map(({ id }) => (
        <li key={id}>
          <span>{id}</span>
          <Schedule node={id} />
        </li>
      ))}
    </ul>
  </section>
);
