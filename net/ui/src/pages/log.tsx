import { get, problemOf, through } from "../api";
import { count, counted, duration, size } from "../format";
import { useLoad } from "../hooks";
import { nodes } from "../live";
import { Headline, Num, Pending, Stone, Table, Wrong } from "../parts";
import { change, go, route } from "../route";
import type { Log, Segment } from "../types";

const ROWS = 30;
const FEW_SEGMENTS = 1000;

/** Leaves `segments` empty, unless the node is too old for that. */
export async function loadTotals(path: string, stop: AbortSignal): Promise<Log> {
  try {
    return { segments: [], ...(await get<Omit<Log, "segments">>(`${path}?segments=false`, stop)) };
  } catch (error) {
    if (problemOf(error).status !== 400) throw error;
    return get<Log>(path, stop);
  }
}

/** Has the segments only if they are few. */
export async function loadOutline(path: string, stop: AbortSignal) {
  const log = await loadTotals(path, stop);
  return log.segment_count && log.segment_count <= FEW_SEGMENTS ? get<Log>(path, stop) : log;
}

/** Renews a long list less often. */
function patientLoader() {
  let last: Log | undefined;
  let turn = 0;
  return async (path: string, stop: AbortSignal) => {
    if (!last || ++turn % Math.ceil((last.segments.length + 1) / FEW_SEGMENTS) === 0) last = await get<Log>(path, stop);
    return last;
  };
}

export function logSentence(log: Log) {
  const free = nodes.value.find((one) => one.id === through.value)?.sample?.disk_free_bytes;
  const takes = `It takes ${size(log.bytes)} on disk${free ? `, and ${through.value} has ${size(free)} free` : ""}.`;
  return size(log.live_bytes) === size(log.bytes)
    ? takes
    : `${takes} Cleaning its segments can free ${size(log.bytes - log.live_bytes)}.`;
}

export function Bucket({ log: { history, leader } }: { log: Log }) {
  if (!history) return null;
  return (
    <div class="bucket">
      <p>
        The bucket holds {size(history.bytes)} in {counted(history.packs, "pack")}. The cache on {through.value} takes{" "}
        {size(history.cache_bytes)}.
        {history.delay_ms > 0 && ` Uploads have been behind for ${duration(history.delay_ms)}.`}
        {history.taking_over && " A takeover is running."}
        {history.writes === false && leader === through.value && " The leader does not upload now."}
      </p>
      {!!history.missing && <p class="warn">The bucket is missing {counted(history.missing, "pack")}.</p>}
      {!!history.unknown && (
        <p class="warn">
          The bucket has {counted(history.unknown, "unknown pack")}. See <code>cairn history discard --help</code>.
        </p>
      )}
      {history.trouble && <p class="warn">Trouble with the bucket: {history.trouble}</p>}
    </div>
  );
}

/** Where each segment stands, in percent of all bytes. */
function placed({ segments }: Log) {
  const total = segments.reduce((sum, one) => sum + one.bytes, 0) || 1;
  let end = 0;
  return segments.map((segment) => {
    const width = (100 * segment.bytes) / total;
    return { segment, width, x: (end += width) - width };
  });
}

function percentAt(log: Log, position: number) {
  const place = placed(log).find(({ segment }) => position < segment.next_position);
  if (!place) return 100;
  const { base_position, next_position } = place.segment;
  return place.x + place.width * Math.max(0, (position - base_position) / (next_position - base_position));
}

export function Strata({ log, marked }: { log: Log; marked?: Segment }) {
  const all = placed(log);
  const bars = (height: (segment: Segment) => number) =>
    all.map(({ segment, x, width }) => `M${x} 1v${-height(segment)}h${width - Math.min(0.15, width / 8)}V1z`).join("");
  function onClick(event: MouseEvent) {
    const { left, width } = (event.currentTarget as Element).getBoundingClientRect();
    const hit = all.findLast(({ x }) => x <= (100 * (event.clientX - left)) / width);
    if (hit) go(`/log?position=${hit.segment.base_position}`);
  }
  return (
    <svg
      class="strata clickable"
      viewBox="0 0 100 1"
      preserveAspectRatio="none"
      role="img"
      aria-label={logSentence(log)}
      onClick={onClick}
    >
      <path d={bars(() => 1)} />
      <path class="live" d={bars((one) => one.live_bytes / (one.bytes || 1))} />
      <path class="marked" d={bars((one) => +(one === marked))} />
    </svg>
  );
}

function Segments({ log }: { log: Log }) {
  const { position = "" } = route.value.query;
  const wanted = position ? +position.replaceAll(",", "") : NaN;
  const at = log.segments.findIndex((one) => one.base_position <= wanted && wanted < one.next_position);
  const first = Math.max(0, at < 0 ? log.segments.length - ROWS : at - 3);
  const rows = log.segments.slice(first, first + ROWS).map((one, i) => [
    <a href={`#/log?position=${one.base_position}`} aria-current={first + i === at || undefined}>
      <Num n={one.base_position} />
      {one.next_position > one.base_position && (
        <>
          {" "}
          to <Num n={one.next_position - 1} />
        </>
      )}
    </a>,
    size(one.bytes),
    size(one.live_bytes),
    one.sealed ? "sealed" : "active",
  ]);
  return (
    <>
      <p class="lead">
        {logSentence(log)} Each bar is a segment file on {through.value}, oldest first. Its width shows its size.{" "}
        <a href="#/streams?order=size">Streams</a> shows the size of each stream.
      </p>
      <Bucket log={log} />
      <Strata log={log} marked={log.segments[at]} />
      {nodes.value.map(({ id, sample, stone, lag }) => (
        <div class={`replica ${stone}`}>
          <hr
            style={{
              width: `${stone === "leads" || lag === 0 ? 100 : sample ? percentAt(log, sample.next_position) : 0}%`,
            }}
          />
          <Stone id={id} /> {stone === "away" && "does not answer"}
          {sample && (
            <>
              {stone === "away" ? "; it was" : "is"} at position <Num n={sample.next_position} />
            </>
          )}
        </div>
      ))}
      <section>
        <div class="head">
          <h2>
            Segments{" "}
            {rows.length < log.segments.length &&
              `${count(first + 1)} to ${count(first + rows.length)} of ${count(log.segments.length)}`}
          </h2>
          <input
            aria-label="Find a position"
            placeholder="Find a position"
            value={position}
            onInput={(event) => change({ position: event.currentTarget.value })}
          />
        </div>
        {position && at < 0 && (
          <p class="warn">
            No segment holds position {position}. The next position is <Num n={log.next_position} />.
          </p>
        )}
        <Table heads={["Positions", ">Size", ">Live", ">State"]} narrow={3} rows={rows} />
      </section>
    </>
  );
}

export function LogPage() {
  const { data: log, problem } = useLoad<Log>("/v1/log", 2000, patientLoader());
  return (
    <>
      <Headline>
        The log {log && `holds ${counted(log.streams, "stream")} in ${counted(log.segments.length, "segment")}.`}
      </Headline>
      {log ? (
        <>
          <Wrong problem={problem} />
          <Segments log={log} />
        </>
      ) : (
        <Pending problem={problem} />
      )}
    </>
  );
}
