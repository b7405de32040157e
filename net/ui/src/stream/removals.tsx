// Removals that `cairn undo` can still take back.
import { duration, moment } from "../format";
import { useLoad } from "../hooks";
import { useReport } from "../pages/cluster_settings";
import { Table, When } from "../parts";
import { withQuery } from "../route";
import { topicOf } from "./topic";

type Removal = {
  position: number;
  time: string;
  subject: string | null;
  kind: "delete" | "trim" | "retention";
  stream: string | null;
  until: string;
};

const SHOWN = 10;
const KINDS = { delete: "deleted", trim: "trimmed", retention: "retention cut" };
/** As undo_window_ms() on the nodes. */
const ERASURE_PARTS = 6;

/** How long a removal can be undone; undefined if this subject may not know. */
function useUndoMs() {
  const settings = useReport()?.settings;
  if (!settings) return undefined;
  return Math.min(settings.undo_ms?.value ?? 0, settings.erase_within_ms?.value / ERASURE_PARTS || Infinity);
}

function commandOf(stream: string | null, deletes: boolean) {
  if (!stream) return "cairn undo --as old/";
  return `cairn undo ${stream}${deletes ? "" : ` --as old/${topicOf(stream) || stream}`}`;
}

/** For the form that removes. */
export function UndoHint({ stream, deletes = false }: { stream: string; deletes?: boolean }) {
  const ms = useUndoMs();
  if (ms === 0) return <p>This cannot be undone, except from a backup.</p>;
  return (
    <p>
      {ms ? `For up to ${duration(ms)}` : "Within the cluster’s undo_ms"}, an admin can get the records back with{" "}
      <code>{commandOf(stream, deletes)}</code>.
    </p>
  );
}

/** Shows nothing without the permission `admin`. */
export function Removals({ prefix }: { prefix: string }) {
  const path = useUndoMs() ? withQuery("/v1/removals", { prefix, limit: SHOWN }) : undefined;
  const { data } = useLoad<{ removals: Removal[]; next?: number }>(path, 2000);
  if (!data?.removals.length) return null;
  const rows = data.removals.map((one) => [
    `${one.stream ?? "All streams"}: ${KINDS[one.kind]}`,
    <code>
      {commandOf(one.stream, one.kind === "delete")} --position {one.position}
    </code>,
    moment(one.until),
    <When time={one.time} />,
    one.subject ?? "–",
  ]);
  return (
    <section id="removals">
      <h2>Recent removals</h2>
      <Table heads={["What", "To undo it", ">Until", ">Removed", ">By"]} narrow={3} rows={rows} />
      {data.next !== undefined && (
        <p class="mute">
          For older ones, run <code>cairn undo</code>.
        </p>
      )}
    </section>
  );
}
