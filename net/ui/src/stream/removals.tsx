// Removals that `cairn undo` can still take back.
import { cairn, cluster, quoted } from "../api";
import { duration, moment } from "../format";
import { useLoad } from "../hooks";
import { useReport } from "../pages/cluster_settings";
import { Copy, Table, When } from "../parts";
import { withQuery } from "../route";
import { topicOf } from "./topic";

type Removal = {
  position: number;
  time: string;
  subject: string | null;
  kind: "delete" | "trim" | "retention";
  stream: string | null;
  until: string;
  held: boolean;
  undone?: boolean;
};

const FIRST_VERSION = 12;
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

/** A writer may create a deleted stream again at any time, and then only --merge brings it back under its name. */
function commandOf(stream: string | null, deletes: boolean, position?: number) {
  const how = deletes ? "--merge" : `--as ${quoted(`old/${stream ? topicOf(stream) || stream : ""}`)}`;
  return [cairn(), "undo", stream && quoted(stream), position !== undefined && `--position ${position}`, how]
    .filter(Boolean)
    .join(" ");
}

/** Without the permission `admin`, these are only the subject's own. */
function useRemovals(prefix: string, limit: number, everyMs: number) {
  const isKept = (cluster.value?.cluster_version ?? 0) >= FIRST_VERSION;
  const path = isKept ? withQuery("/v1/removals", { prefix, limit }) : undefined;
  return useLoad<{ removals: Removal[]; next?: number }>(path, everyMs).data;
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

/** For the page of a stream: the way back from its newest deletion that was not undone. */
export function WayBack({ name, exists }: { name: string; exists: boolean }) {
  const topic = topicOf(name) || name;
  // The node also lists trims, and the removals of longer names.
  const data = useRemovals(topic, 1000, 3000);
  const deletion = data?.removals.find((one) => one.stream === topic && one.kind === "delete" && !one.undone);
  if (!deletion)
    return exists ? null : (
      <p>
        If it was deleted by mistake, run <code>{commandOf(topic, true)}</code>. If it is too late for that, run{" "}
        <code>
          {cairn()} restore BACKUPS --prefix {quoted(topic)} --skip-existing --time TIME
        </code>{" "}
        with a time before the deletion.
      </p>
    );
  const { time, subject, until, held, position } = deletion;
  const command = commandOf(topic, true, position);
  return (
    <section id="way-back" aria-label="Deletion">
      <p>
        <span class="warn">
          {exists ? "An earlier stream of this name" : "It"} was deleted at {moment(time)}
          {subject && ` by ${subject}`}.
        </span>{" "}
        {held
          ? "An undo has begun. If it was interrupted, run its command again."
          : `Until ${moment(until)}, an admin can put its records back${exists ? ", before the present ones" : ""}:`}
      </p>
      {!held && (
        <div class="command">
          <pre>{command}</pre>
          <Copy text={command}>Copy</Copy>
        </div>
      )}
    </section>
  );
}

export function Removals({ prefix }: { prefix: string }) {
  const data = useRemovals(prefix, SHOWN, 2000);
  if (!data?.removals.length) return null;
  const rows = data.removals.map((one) => [
    `${one.stream ?? "All streams"}: ${KINDS[one.kind]}`,
    one.undone ? "It was undone." : <code>{commandOf(one.stream, one.kind === "delete", one.position)}</code>,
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
          For older ones, run <code>{cairn()} undo</code>.
        </p>
      )}
    </section>
  );
}
