// The page of one subscription.
import { useLayoutEffect, useRef } from "preact/hooks";
import { curl, get, send, withJson, type Call } from "../api";
import { age, amount, count, counted, moment, TIMES } from "../format";
import { useAction, useLoad } from "../hooks";
import { Command, Headline, Num, Pending, When, Wrong } from "../parts";
import { LagPlot, noteLag, POLL_MS } from "./lag";
import { isExpiring, lagKey, RecordLink, retentionOf, Selection, subscriptionPath } from "./parts";
import { Rows, type Act } from "./rows";
import type { Settings, Subscription } from "./types";

async function load(path: string, stop: AbortSignal) {
  const about = await get<Subscription>(path, stop);
  noteLag(lagKey(about), about.lag_ms);
  return about;
}

const time = (ms: number) => (ms ? amount(ms, TIMES) : "0 s");

function Verdict({ about }: { about: Subscription }) {
  const { name, oldest, lag_ms: lag, settings } = about;
  const expiring = isExpiring(about);
  const trouble = expiring
    ? "It may lose records."
    : about.blocked
      ? "It is blocked."
      : about.parked > 0 && `${counted(about.parked, "record")} ${about.parked === 1 ? "is" : "are"} parked.`;
  return (
    <div>
      <Headline>
        {name} is {settings.paused ? "paused" : lag ? `${age(lag)} behind` : "caught up"}.{" "}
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
        {expiring && ` Records expire after ${time(retentionOf(about))}.`}
        {about.blocked &&
          " It has reached the limit of unfinished rows, and takes no further streams. Fix its workers, then retry or skip its parked records."}
      </p>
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
        <Selection {...settings} />, from the {settings.from} record
      </dd>
      <dt>Order</dt>
      <dd>{settings.order === "stream" ? "in order for each stream" : "none"}</dd>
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
  const paused = !about.settings.paused;
  const said = () => (paused ? "Paused. Workers can finish what they hold, but get nothing new." : "It continues.");
  return (
    <>
      <div class="head top">
        <Verdict about={about} />
        <button onClick={() => act(withJson("PATCH", subscriptionPath(name), { paused }), said)}>
          {paused ? "Pause" : "Continue"}
        </button>
      </div>
      <Wrong problem={problem} />
      <LagPlot of={lagKey(about)} />
      <div class="slim outcome" ref={outcome} tabIndex={-1}>
        <Wrong problem={action.problem} />
        {action.result && [<p role="status">{action.result.text}</p>, <Command text={curl(action.result.call)} />]}
      </div>
      <Rows about={about} act={act} reload={reload} />
      <div class="columns halves">
        <Totals about={about} />
        <SettingList settings={about.settings} />
      </div>
    </>
  );
}
