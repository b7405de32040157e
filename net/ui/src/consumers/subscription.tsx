// The page of one subscription.
import { useLayoutEffect, useRef } from "preact/hooks";
import { curl, get, send, withJson, type Call } from "../api";
import { age, amount, count, counted, moment, TIMES } from "../format";
import { useAction, useLoad } from "../hooks";
import { Command, Headline, Num, Pending, When, Wrong } from "../parts";
import { change, route } from "../route";
import { Redrive, Seek } from "./again";
import { LagPlot, noteLag, POLL_MS } from "./lag";
import { isExpiring, lagKey, RecordLink, retentionOf, Selection, subscriptionPath } from "./parts";
import { Rows, type Act } from "./rows";
import type { Page, Row, Settings, Subscription } from "./types";

async function load(path: string, stop: AbortSignal) {
  const about = await get<Subscription>(path, stop);
  noteLag(lagKey(about), about.lag_ms);
  return about;
}

const time = (ms: number) => (ms ? amount(ms, TIMES) : "0 s");

/** How many records wait behind parked ones. A row knows only those that workers have asked for. */
function useHeldUp({ name, parked, settings }: Subscription) {
  const holds = parked > 0 && settings.order === "stream";
  const { data } = useLoad<Page<"rows", Row>>(
    holds ? `${subscriptionPath(name)}/pending?state=parked&limit=200` : undefined,
    POLL_MS,
  );
  return data?.rows.reduce((sum, row) => sum + row.end_offset - row.offset - 1, 0);
}

function startOf({ from, from_position: position, from_time: start }: Settings) {
  return start ? moment(start) : typeof position === "number" ? `position ${position}` : `the ${from} record`;
}

function Verdict({ about }: { about: Subscription }) {
  const { name, oldest, lag_ms: lag, settings } = about;
  const expiring = isExpiring(about);
  const heldUp = useHeldUp(about);
  const stuck = about.parked > 0 && about.parked + (heldUp ?? 0) >= (about.lag_records ?? Infinity);
  const trouble = expiring
    ? "It may lose records."
    : about.blocked
      ? "It is blocked."
      : about.parked > 0 && `${counted(about.parked, "record")} ${about.parked === 1 ? "is" : "are"} parked.`;
  return (
    <div>
      <Headline>
        {name} is {settings.paused ? "paused" : stuck ? "stuck" : lag ? `${age(lag)} behind` : "caught up"}.{" "}
        <span class="warn">{trouble}</span>
      </Headline>
      <p class="lead">
        {oldest ? (
          <>
            The oldest unfinished record is <RecordLink {...oldest} />, stored at{" "}
            <time dateTime={oldest.timestamp}>{moment(oldest.timestamp)}</time>.
          </>
        ) : (
          !lag && "Every record is finished."
        )}
        {heldUp !== undefined &&
          (heldUp > 0
            ? ` ${stuck ? "" : "At least "}${counted(heldUp, "other record")} must wait behind the parked ones, until you retry or skip those.`
            : " Later records of a stream wait behind its parked one.")}
        {expiring && ` Records expire after ${time(retentionOf(about))}.`}
        {about.blocked &&
          !about.schedule_full &&
          " It has reached the limit of unfinished rows, and takes no further streams. Fix its workers, then retry or skip its parked records."}
      </p>
      {about.warning && <p class="warn">{about.warning}</p>}
    </div>
  );
}

function Totals({ about }: { about: Subscription }) {
  const totals = {
    Done: about.done,
    "Dead letters": about.dead,
    Skipped: about.skipped,
    Expired: about.expired,
  };
  return (
    <section>
      <h2>Records</h2>
      <dl>
        <dt>Unfinished</dt>
        <dd>{about.lag_records === null ? "not counted yet" : <Num n={about.lag_records} />}</dd>
        {Object.entries(totals).map(([label, n]) => [
          <dt>{label}</dt>,
          <dd>
            <Num n={n} />
          </dd>,
        ])}
      </dl>
      {about.last_error && (
        <>
          <h2>Latest error</h2>
          <p>
            {about.last_error_time && <When time={about.last_error_time} />}
            <span class="error">{about.last_error}</span>
          </p>
        </>
      )}
    </section>
  );
}

const SettingList = ({ settings }: { settings: Settings }) => (
  <section>
    <h2>Settings</h2>
    <dl>
      <dt>Streams</dt>
      <dd>
        <Selection {...settings} />, from {startOf(settings)}
      </dd>
      <dt>Order</dt>
      <dd>{settings.order === "stream" ? "in order for each stream" : "none"}</dd>
      {settings.due_header && [<dt>Due time</dt>, <dd>in the header {settings.due_header}</dd>]}
      <dt>Lease</dt>
      <dd>{time(settings.lease_ms)}</dd>
      <dt>Attempts</dt>
      <dd>
        {count(settings.max_attempts)}, with delays from {time(settings.retry_ms)} to {time(settings.retry_max_ms)}
      </dd>
      <dt>After the last</dt>
      <dd>
        {settings.dead_letter
          ? ["copy the record to ", <Selection stream={settings.dead_letter} />]
          : "park the record"}
      </dd>
      {settings.webhook && [
        <dt>Webhook</dt>,
        <dd>
          {settings.webhook.url}, {counted(settings.webhook.concurrency, "request")} at once, each within{" "}
          {time(settings.webhook.timeout_ms)}
          {!!settings.webhook.header_names?.length && `; headers: ${settings.webhook.header_names.join(", ")}`}
        </dd>,
      ]}
    </dl>
  </section>
);

export function SubscriptionPage({ name }: { name: string }) {
  const { data: about, problem, reload } = useLoad(subscriptionPath(name), POLL_MS, load);
  const wanted = useRef<Parameters<Act> | undefined>(undefined);
  const outcome = useRef<HTMLDivElement>(null);
  const action = useAction(async (): Promise<{ call: Call; text: string }> => {
    const [call, said] = wanted.current!;
    const text = said(await (await send(call)).json());
    reload();
    return { call, text };
  });
  const act: Act = (...what) => {
    wanted.current = what;
    action.run();
  };
  // The button of a row goes with its row, and may be far from the answer.
  useLayoutEffect(() => {
    if (action.result || action.problem) outcome.current?.focus();
  }, [action.result, action.problem]);
  const back = (
    <p>
      <a href="#/consumers">All consumers</a>
    </p>
  );
  const missing = problem?.code === "subscription-not-found";
  if (!about || missing)
    return (
      <>
        <div class="head top">
          <div>
            <Headline>{missing ? `There is no subscription ${name}.` : name}</Headline>
          </div>
        </div>
        {!missing && <Pending problem={problem} />}
        {problem && back}
      </>
    );
  const { panel } = route.value.query;
  const paused = !about.settings.paused;
  const said = () => (paused ? "Paused. Workers can finish what they hold, but get nothing new." : "It continues.");
  return (
    <>
      <div class="head top">
        <Verdict about={about} />
        <button onClick={() => act(withJson("PATCH", subscriptionPath(name), { paused }), said)}>
          {paused ? "Pause" : "Continue"}
        </button>
        <button onClick={() => change({ panel: "seek" })}>Seek</button>
        {about.settings.dead_letter && <button onClick={() => change({ panel: "redrive" })}>Redrive</button>}
      </div>
      <Wrong problem={problem} />
      <div class="slim">
        {panel === "seek" && <Seek about={about} act={act} />}
        {panel === "redrive" && about.settings.dead_letter && <Redrive about={about} act={act} />}
      </div>
      <div class="slim outcome" ref={outcome} tabIndex={-1}>
        <Wrong problem={action.problem} />
        {action.result && [<p role="status">{action.result.text}</p>, <Command text={curl(action.result.call)} />]}
      </div>
      <Rows about={about} act={act} reload={reload} />
      <LagPlot of={lagKey(about)} />
      <div class="columns halves">
        <Totals about={about} />
        <SettingList settings={about.settings} />
      </div>
    </>
  );
}
