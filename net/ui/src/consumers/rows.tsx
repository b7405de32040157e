// The parked, delayed and leased rows of one subscription, and what one can do with the parked ones.
import type { ComponentChildren } from "preact";
import { withJson, type Call } from "../api";
import { count, counted, moment } from "../format";
import { useLoad } from "../hooks";
import { Change, Num, Panel, Pending, Table, Wrong } from "../parts";
import { change, route, withQuery } from "../route";
import { POLL_MS } from "./lag";
import { PAGE_ROWS, Pager, RecordLink, subscriptionPath } from "./parts";
import type { Page, Row, RowState, Subscription } from "./types";

/** Of one request without a stream. */
const RESUMED_MAX = 1000;
const STATES: Record<RowState, { title: string; none: string; heads: string[] }> = {
  parked: {
    title: "Parked",
    none: "No record is parked. A record is parked when its workers give up on it.",
    heads: ["Record", "Error", "Actions", ">Attempts"],
  },
  delayed: {
    title: "Delayed",
    none: "No record waits for another attempt, or for its due time.",
    heads: ["Record", "Error", "Next attempt", ">Attempts"],
  },
  leased: {
    title: "Leased",
    none: "No worker holds a record.",
    heads: ["First record", "Worker", "Lease ends", ">Attempt", ">Records", "Earlier error"],
  },
};

/** Sends a change, and shows what `said` makes of the answer. */
export type Act = (call: Call, said: (answer: Record<string, number>) => string) => void;

const resume = (name: string, which: { stream?: string; skip?: boolean }) =>
  withJson("POST", `${subscriptionPath(name)}/resume`, which);
const close = () => change({ panel: undefined, stream: undefined });
const allOf = (parked: number) => (parked > RESUMED_MAX ? `the first ${count(RESUMED_MAX)}` : "all");

/** Without `stream`: the parked records of all streams. */
function Skip({ about, stream, done }: { about: Subscription; stream?: string; done: () => void }) {
  const what = !stream
    ? counted(Math.min(about.parked, RESUMED_MAX), "parked record")
    : about.settings.order === "stream"
      ? `the parked record of ${stream}`
      : `the parked records of ${stream}`;
  return (
    <Panel title={`Skip ${what}?`} close={close}>
      <Change call={resume(about.name, { stream, skip: true })} label="Skip for good" danger done={done}>
        <p>A skipped record stays in its stream, but {about.name} never delivers it again. Later records go on.</p>
      </Change>
    </Panel>
  );
}

export function Rows({ about, act, reload }: { about: Subscription; act: Act; reload: () => void }) {
  const { state: wanted, after, panel, stream: chosen } = route.value.query;
  const states = Object.keys(STATES) as RowState[];
  const state = states.find((one) => one === wanted) ?? "parked";
  const list = useLoad<Page<"rows", Row>>(
    withQuery(`${subscriptionPath(about.name)}/pending`, { state, after, limit: PAGE_ROWS }),
    POLL_MS,
  );
  const retry = (stream?: string) =>
    act(resume(about.name, { stream }), ({ resumed }) => `${counted(resumed, "record")} will be tried again.`);
  function skipped() {
    close();
    reload();
    list.reload();
  }
  function cellsOf(row: Row): ComponentChildren[] {
    const { stream } = row;
    const record = <RecordLink {...row} />;
    const error = <span class="error">{row.last_error ?? "–"}</span>;
    const due = row.due && <time dateTime={row.due}>{moment(row.due)}</time>;
    const attempts = <Num n={row.attempt} />;
    if (state === "delayed") return [record, error, due, attempts];
    if (state === "leased")
      return [record, row.worker ?? "–", due, attempts, <Num n={row.end_offset - row.offset} />, error];
    const actions = (
      <span class="buttons">
        <button aria-label={`Retry ${stream}`} onClick={() => retry(stream)}>
          Retry
        </button>
        <button aria-label={`Skip ${stream}`} onClick={() => change({ panel: "skip", stream })}>
          Skip
        </button>
      </span>
    );
    return [record, error, actions, attempts];
  }
  return (
    <section class="consumers" aria-label="Unfinished records">
      <div class="head">
        <nav class="tabs" aria-label="States">
          {states.map((one) => (
            <a href={withQuery(`#/consumers/${about.name}`, { state: one })} aria-current={one === state || undefined}>
              {STATES[one].title} {count(about[one])}
            </a>
          ))}
        </nav>
        {state === "parked" && about.parked > 1 && (
          <span class="buttons">
            <button onClick={() => retry()}>Retry {allOf(about.parked)}</button>
            <button onClick={() => change({ panel: "skip", stream: undefined })}>Skip {allOf(about.parked)}</button>
          </span>
        )}
      </div>
      {panel === "skip" && (
        <div class="slim">
          <Skip key={chosen} about={about} stream={chosen} done={skipped} />
        </div>
      )}
      {list.data && <Wrong problem={list.problem} />}
      {!list.data ? (
        <Pending problem={list.problem} />
      ) : list.data.rows.length ? (
        <Table heads={STATES[state].heads} narrow={3} rows={list.data.rows.map(cellsOf)} />
      ) : (
        <p class="mute">{after ? "There are no more rows." : STATES[state].none}</p>
      )}
      <Pager next={list.data?.next} />
    </section>
  );
}
