// The subscriptions whose dead letters nobody has redriven.
import { useRef } from "preact/hooks";
import { get, problemOf, streamPath } from "../api";
import { RecordLink } from "../consumers/parts";
import type { Page, Subscription } from "../consumers/types";
import { counted } from "../format";
import { useLoad } from "../hooks";
import { Num, Table, When } from "../parts";
import { partsOf } from "../stream/json";
import { readLines, recordsPath, rowOf, type Row } from "../stream/source";
import type { Stream } from "../types";

const ROWS_MAX = 10;
const POLL_MS = 5000;

/** `oldest` is a string if the letters cannot be read: it says why. */
type Letters = { of: Subscription; oldest: (Row & { error?: string }) | string };

/** The first letter behind the cursor of redrives. Subscriptions may share the stream. */
async function oldestOf({ name, settings }: Subscription, stop: AbortSignal) {
  const stream = settings.dead_letter!;
  const { lowest_offset: lowest, next_offset: end } = await get<Stream>(streamPath(stream), stop);
  const cursor = `${streamPath(stream)}/cursors/${encodeURIComponent(`redrive:${name}`)}`;
  const redriven = await get<{ offset: number }>(cursor, stop).catch((error) =>
    [400, 404].includes(problemOf(error).status) ? { offset: 0 } : Promise.reject(error),
  );
  const where = `header.dead-subscription=${name}`;
  for (let from = Math.max(lowest, redriven.offset); from < end;) {
    const { lines, next } = await readLines(recordsPath(stream, { from, limit: 1, where }), stop);
    if (lines.length) return { ...rowOf(lines[0]), error: JSON.parse(partsOf(lines[0]).headers ?? "{}")["dead-error"] };
    from = next > from ? next : end;
  }
}

/** Up to ROWS_MAX of them, and one more if there are others. */
export function useDeadLetters() {
  // Redriven or unreadable letters are looked for again only when there is a new one.
  const settled = useRef(new Map<string, Letters["oldest"] | undefined>()).current;
  const { data } = useLoad("/v1/subscriptions?limit=1000", POLL_MS, async (path, stop) => {
    const { subscriptions } = await get<Page<"subscriptions", Subscription>>(path, stop);
    const found: Letters[] = [];
    for (const of of subscriptions.filter((one) => one.dead > 0 && one.settings.dead_letter)) {
      const key = `${of.id} ${of.dead}`;
      const oldest = settled.has(key)
        ? settled.get(key)
        : await oldestOf(of, stop).catch((error) => {
            const { status, detail } = problemOf(error);
            if (status === 403) settled.set(key, detail);
            return status === 404 ? undefined : detail;
          });
      if (!oldest) settled.set(key, undefined);
      else if (found.push({ of, oldest }) > ROWS_MAX) break;
    }
    return found;
  });
  return data ?? [];
}

export function DeadLetters({ all }: { all: Letters[] }) {
  if (!all.length) return null;
  const rows = all
    .slice(0, ROWS_MAX)
    .map(({ of, oldest }) => [
      <a href={`#/consumers/${of.name}`}>{of.name}</a>,
      <Num n={of.dead} />,
      ...(typeof oldest === "string"
        ? [<span class="error mute">{oldest}</span>]
        : [
            <RecordLink stream={of.settings.dead_letter!} offset={oldest.offset} />,
            <When time={oldest.time} />,
            <span class="error">{oldest.error?.slice(0, 200)}</span>,
          ]),
    ]);
  return (
    <section class="consumers" id="dead-letters">
      <h2>
        Dead letters of {all.length > ROWS_MAX && "more than "}
        {counted(rows.length, "subscription")}
      </h2>
      <p class="mute">
        Workers have given these records up. Fix the cause, then redrive them on the subscription's page.
      </p>
      <Table
        heads={["Subscription", ">Given up so far", "Oldest not redriven", "Time", "Error"]}
        narrow={3}
        rows={rows}
      />
    </section>
  );
}
