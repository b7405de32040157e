// What the whole cluster keeps, and the flags that this comes from.
import { cluster } from "../api";
import { count, duration, size } from "../format";
import { useLoad } from "../hooks";
import { Table } from "../parts";

type Setting = { value: number; source: "flags" | "set"; flags: Record<string, number | null> };
type Report = { settings: Record<string, Setting>; conflicts: { text: string; advice: string }[] };

const FIRST_VERSION = 7;

export const useReport = () =>
  useLoad<Report>((cluster.value?.cluster_version ?? 0) >= FIRST_VERSION ? "/v1/settings" : undefined, 3000).data;

function shown(name: string, value: number | null) {
  if (!value) return value === null ? "unknown" : /^(undo_ms|backup_keep_days)$/.test(name) ? "none" : "no limit";
  return (name.endsWith("_ms") ? duration : name.endsWith("_bytes") ? size : count)(value);
}

function flagsText(name: string, flags: [string, number | null][]) {
  if (new Set(flags.map(([, value]) => value)).size === 1) return shown(name, flags[0][1]);
  return flags.map(([node, value]) => `${node}: ${shown(name, value)}`).join(", ");
}

/** Warns of each value that only the flag of this node holds. */
export function SettingsWithout({ id }: { id: string }) {
  return Object.entries(useReport()?.settings ?? {}).map(([name, { value, source, flags }]) => {
    const others = Object.entries(flags).filter(([node]) => node !== id);
    if (source === "set" || others.some(([, flag]) => (flag ?? 0) === value)) return null;
    return (
      <p class="warn">
        {name} ({shown(name, value)}) will change: the other nodes have {flagsText(name, others)}.
        {/^(retention|backup)/.test(name) && " What is older will be deleted."}
      </p>
    );
  });
}

export function ClusterSettings() {
  const report = useReport();
  if (!report) return null;
  const rows = Object.entries(report.settings).map(([name, { value, source, flags }]) => [
    name,
    shown(name, value),
    source,
    flagsText(name, Object.entries(flags)),
  ]);
  return (
    <section id="cluster-settings">
      <h2>Cluster settings</h2>
      {report.conflicts.map(({ text, advice }) => (
        <p class="warn">
          {text} {advice}
        </p>
      ))}
      <Table heads={["Setting", "Value", "Source", "Flags"]} narrow={3} rows={rows} />
      <p>
        To change one without a restart, run <code>cairn settings set NAME VALUE</code>.
      </p>
    </section>
  );
}
