// The Consumers page: one tab for each kind of consumer.
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { curl, get, streamPath, withJson } from "../api";
import { age, count, counted } from "../format";
import { useLoad } from "../hooks";
import { Command, Headline, Num, Pending, Table, Wrong } from "../parts";
import { route, withQuery } from "../route";
import { token } from "../settings";
import { GroupLink, groupKey, GROUPS, withUnread } from "./group";
import { noteLag, POLL_MS, Trend } from "./lag";
import { isExpiring, lagKey, PAGE_ROWS, Pager, RecordLink, Selection, subscriptionPath } from "./parts";
import type { Group, LogCursor, Page, StreamCursor, Subscription } from "./types";

const TABS = [
  { kind: undefined, title: "Subscriptions", List: Subscriptions, path: "/v1/subscriptions" },
  { kind: "groups", title: "Kafka groups", List: Groups, path: GROUPS },
  { kind: "log-cursors", title: "Log cursors", List: LogCursors, path: "/v1/log/cursors" },
  { kind: "stream-cursors", title: "Stream cursors", List: StreamCursors, path: "/v1/cursors" },
];

const tally = (n: number, next?: string) => ` ${count(n)}${next ? "+" : ""}`;

/** How many consumers a tab has, up to one page. */
function Tally({ path }: { path: string }) {
  const first = withQuery(path, { limit: PAGE_ROWS, details: path === GROUPS ? "false" : undefined });
  const { data } = useLoad<Partial<Page<"subscriptions" | "groups" | "cursors", unknown>>>(first, 5 * POLL_MS);
  return <>{data && tally((data.subscriptions ?? data.groups ?? data.cursors ?? []).length, data.next)}</>;
}

type ListProps<Member extends string, T> = {
  path: string;
  member: Member;
  noun: string;
  lead: string;
  keyOf: (one: T) => string;
  /** The columns for the lag come after the first one. */
  heads: string[];
  cells: (one: T) => ComponentChildren[];
  needsAttention?: (one: T) => boolean;
  /** Completes what the node has sent. */
  adapt?: (one: T) => T;
  lagIsUnknown?: (one: T) => boolean;
  /** How many columns a phone shows. */
  narrow?: number;
  /** A command that creates the first one. */
  example: string;
};

/** One page of consumers of one kind, with their lag. */
function Listing<Member extends string, T extends { lag_ms: number }>(kind: ListProps<Member, T>) {
  const { after, kind: shown } = route.value.query;
  const { data, problem } = useLoad(withQuery(kind.path, { after, limit: PAGE_ROWS }), POLL_MS, async (path, stop) => {
    const page = await get<Page<Member, T>>(path, stop);
    const loaded = page[kind.member].map((one) => kind.adapt?.(one) ?? one);
    for (const one of loaded) noteLag(kind.keyOf(one), one.lag_ms);
    return { loaded, next: page.next };
  });
  const all = data?.loaded ?? [];
  const whole = !after && !data?.next;
  const troubled = all.filter((one) => kind.needsAttention?.(one)).length;
  const lag = Math.max(0, ...all.map((one) => one.lag_ms));
  const rows = all.map((one) => {
    const [name, ...rest] = kind.cells(one);
    const behind = (
      <span class="lag">
        {one.lag_ms ? age(one.lag_ms) : kind.lagIsUnknown?.(one) ? "unknown" : "none"}
        <Trend of={kind.keyOf(one)} />
      </span>
    );
    return [name, behind, ...rest];
  });
  return (
    <>
      <Headline>
        {!data ? (
          "Consumers"
        ) : whole && !all.length ? (
          `There are no ${kind.noun}s${token.value ? " that you may see" : " yet"}.`
        ) : (
          <>
            {counted(all.length, kind.noun)}
            {!whole && " on this page"}.{" "}
            {troubled ? (
              <span class="warn">{`${count(troubled)} ${troubled === 1 ? "needs" : "need"} attention.`}</span>
            ) : lag ? (
              `The longest lag is ${age(lag)}.`
            ) : (
              !all.some((one) => kind.lagIsUnknown?.(one)) && "Nothing is waiting."
            )}
          </>
        )}
      </Headline>
      <p class="lead">{kind.lead}</p>
      <nav class="tabs" aria-label="Kinds of consumers">
        {TABS.map((tab) => (
          <a href={withQuery("#/consumers", { kind: tab.kind })} aria-current={tab.kind === shown || undefined}>
            {tab.title}
            {tab.kind === shown && !after ? data && tally(all.length, data.next) : <Tally path={tab.path} />}
          </a>
        ))}
      </nav>
      {!data ? (
        <Pending problem={problem} />
      ) : (
        <div class="consumers">
          <Wrong problem={problem} />
          {whole && !all.length ? (
            <div class="slim">
              <p>Create one like this:</p>
              <Command text={kind.example} />
            </div>
          ) : (
            <Table heads={[kind.heads[0], "Lag", ...kind.heads.slice(1)]} narrow={kind.narrow ?? 3} rows={rows} />
          )}
        </div>
      )}
      <Pager next={data?.next} />
    </>
  );
}

function Subscriptions() {
  const troublesOf = (one: Subscription) =>
    [
      isExpiring(one) && "may lose records",
      one.blocked && "blocked",
      one.warning?.includes("partition 0") && "only partition 0",
      one.parked > 0 && `${count(one.parked)} parked`,
    ].filter(Boolean);
  function stateOf(one: Subscription) {
    const paused = one.settings.paused && "paused";
    const troubles = troublesOf(one);
    if (troubles.length) return <span class="warn">{[...troubles, paused].filter(Boolean).join(", ")}</span>;
    return (
      paused ||
      (one.leased
        ? "working"
        : one.delayed
          ? "delayed"
          : one.lag_ms
            ? "waiting"
            : one.warning
              ? "no stream yet"
              : "caught up")
    );
  }
  return (
    <Listing<"subscriptions", Subscription>
      path="/v1/subscriptions"
      member="subscriptions"
      noun="subscription"
      lead="A subscription shares records between workers. Its lag is the age of its oldest unfinished record."
      keyOf={lagKey}
      heads={["Name", "State", ">Unfinished", "Streams", "Oldest unfinished record", ">Done"]}
      narrow={4}
      cells={(one) => [
        <a href={`#/consumers/${one.name}`}>{one.name}</a>,
        stateOf(one),
        <Num n={one.lag_records ?? undefined} />,
        <Selection {...one.settings} />,
        one.oldest ? <RecordLink {...one.oldest} /> : "–",
        <Num n={one.done} />,
      ]}
      needsAttention={(one) => troublesOf(one).length > 0}
      example={curl(withJson("PUT", subscriptionPath("mailer"), { prefix: "orders/" }))}
    />
  );
}

function Groups() {
  return (
    <Listing<"groups", Group>
      path={GROUPS}
      member="groups"
      noun="Kafka group"
      lead="A group shares partitions between Kafka consumers. Its lag is the age of the oldest record that it has not committed."
      keyOf={groupKey}
      adapt={withUnread}
      lagIsUnknown={(one) => !one.offsets.length}
      heads={["Group", ">Records behind", ">Members", ">Partitions"]}
      cells={(one) => [
        <GroupLink {...one} />,
        <Num n={one.lag_records} />,
        <Num n={one.members.length} />,
        <Num n={one.offsets.length + (one.uncommitted?.length ?? 0)} />,
      ]}
      example="kcat -b KAFKA_ADDRESS -G readers -X auto.offset.reset=earliest default"
    />
  );
}

function LogCursors() {
  return (
    <Listing<"cursors", LogCursor>
      path="/v1/log/cursors"
      member="cursors"
      noun="log cursor"
      lead="A cursor on the log keeps the place of one reader of many streams. Its lag is the age of its next record."
      keyOf={(one) => `log ${one.name}`}
      heads={["Name", "Streams", ">Position", ">End of the log"]}
      cells={(one) => [
        one.name,
        <Selection prefix={one.prefix} />,
        <>
          <Num n={one.position} />
          {one.expired_before && (
            <span class="warn">
              {" "}
              expired before <Num n={one.expired_before} />
            </span>
          )}
        </>,
        <Num n={one.end_position} />,
      ]}
      example={curl(withJson("PUT", "/v1/log/cursors/totals", { position: 0, prefix: "orders/" }))}
    />
  );
}

function StreamCursors() {
  // A committed offset is a cursor too, and must not look like a second consumer.
  const named = useLoad<Page<"groups", Pick<Group, "id" | "cursor">>>(
    withQuery(GROUPS, { details: "false", limit: 1000 }),
    5 * POLL_MS,
  );
  const groups = new Map(named.data?.groups.map((one) => [one.cursor, one]));
  function nameOf({ name }: StreamCursor) {
    const group = groups.get(name);
    return group ? [<span class="mute">Kafka group </span>, <GroupLink {...group} />] : name;
  }
  return (
    <Listing<"cursors", StreamCursor>
      path="/v1/cursors"
      member="cursors"
      noun="stream cursor"
      lead="A cursor of a stream keeps the place of one reader of it. Its lag is the age of its next record."
      keyOf={(one) => `stream ${one.stream} ${one.name}`}
      heads={["Name", "Next record", ">Records behind"]}
      cells={(one) => [nameOf(one), <RecordLink {...one} />, <Num n={Math.max(0, one.next_offset - one.offset)} />]}
      example={curl(withJson("PUT", `${streamPath("default")}/cursors/reader`, { offset: 0 }))}
    />
  );
}

export function Consumers() {
  const { kind } = route.value.query;
  const tab = TABS.find((one) => one.kind === kind);
  const shown = useRef(kind);
  // Each list has its own tabs, so the one that had the focus is gone.
  useLayoutEffect(() => {
    if (shown.current !== kind) document.querySelector<HTMLElement>(".tabs [aria-current]")?.focus();
    shown.current = kind;
  }, [kind]);
  return tab ? <tab.List /> : <Headline>There are no consumers of the kind {kind}.</Headline>;
}
