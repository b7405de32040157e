import { through } from "../api";
import { count, counted, rate, told } from "../format";
import { useLoad } from "../hooks";
import { nodes } from "../live";
import { Headline, Num, Pending, Stone, Table, Wrong } from "../parts";
import { change, route, withQuery } from "../route";
import type { Actor } from "../types";
import { startTrace } from "./trace";

const ROWS_MAX = 200;
/** The actors of the design come first. The log's segments are below it. */
const FIRST_KINDS = ["raft", "membership", "log"];
const SEGMENTS_SHOWN = 3;
type Row = Actor & { depth: number; rate?: number; busy?: number };

/** A segment's number loses its leading zeros, so that a narrow column does not cut what tells it apart. */
const nameOf = ({ kind, type = kind, name }: Actor) =>
  name === kind ? type : `${type} ${name.replace(/\/0+(?=\w)/, "/")}`;
const ORDERS = new Map<string, (a: Row, b: Row) => number>([
  ["Actor", (a, b) => nameOf(a).localeCompare(nameOf(b))],
  ["Mailbox", (a, b) => b.mailbox - a.mailbox],
  ["Messages/s", (a, b) => (b.rate ?? 0) - (a.rate ?? 0)],
  ["Busy", (a, b) => (b.busy ?? 0) - (a.busy ?? 0)],
  ["State", (a, b) => a.state.localeCompare(b.state)],
]);

const rankOf = ({ kind }: Actor) => (FIRST_KINDS.includes(kind) ? FIRST_KINDS.indexOf(kind) : FIRST_KINDS.length);

function treeOf(actors: Actor[], before: Actor[], seconds: number) {
  const earlier = new Map(before.map((one) => [one.id, one]));
  const children = new Map(actors.map((one) => [one.id, [] as Actor[]]));
  const roots: Actor[] = [];
  for (const one of actors) (children.get(one.parent ?? 0) ?? roots).push(one);
  function rows(actor: Actor, depth: number): Row[] {
    const old = earlier.get(actor.id);
    const growth = (field: "processed" | "busy_us") =>
      old?.[field] === undefined ? undefined : Math.max(0, (actor[field] ?? 0) - old[field]) / seconds;
    const below = children
      .get(actor.id)!
      .toSorted((a, b) => rankOf(a) - rankOf(b))
      .map((one) => rows(one, depth + 1));
    return [{ ...actor, depth, rate: growth("processed"), busy: growth("busy_us") }, ...below.flat()];
  }
  return roots.flatMap((one) => rows(one, 0));
}

export function Actors() {
  const { node = through.value, sort } = route.value.query;
  const { data, before, seconds, problem } = useLoad<{ actors: Actor[] }>(
    node && withQuery("/v1/actors", { node }),
    1000,
  );
  const all = treeOf(data?.actors ?? [], before?.actors ?? [], seconds);
  const fullest = all.toSorted(ORDERS.get("Mailbox"))[0];
  const order = ORDERS.get(sort ?? "");
  // Thousands of segments must not hide the other actors.
  const folded = new Set(order ? [] : all.filter((one) => one.kind === "segment").slice(0, -SEGMENTS_SHOWN));
  const listed = order ? all.toSorted(order) : all.filter((one) => !folded.has(one));
  const rows = listed.slice(0, ROWS_MAX).map((one, i, shown) => [
    <a href={`#/actors/${node}/${one.id}`} title={one.name} style={{ marginLeft: `${order ? 0 : one.depth * 16}px` }}>
      {nameOf(one)}
    </a>,
    <Num n={one.mailbox} />,
    one.rate === undefined ? "–" : rate(one.rate),
    one.busy === undefined ? "–" : `${rate(one.busy / 1e4)} %`,
    <>
      {one.kind !== shown[i - 1]?.kind && <div>{one.purpose}</div>}
      <span class="mute">{one.state}</span>
    </>,
  ]);
  return (
    <>
      <div class="head">
        <Headline>
          {!fullest ? (
            "Actors"
          ) : (
            <>
              {node} runs {counted(all.length, "actor")}.{" "}
              {fullest.mailbox < 100 ? (
                "No backlog."
              ) : (
                <span class="warn">
                  {count(fullest.mailbox)} messages wait for {nameOf(fullest)}.
                </span>
              )}
            </>
          )}
        </Headline>
        <button onClick={startTrace}>Trace an append</button>
      </div>
      <p class="lead">
        An actor is a part of a node that handles one message at a time. The mailbox is its queue; a long queue shows a
        bottleneck.
      </p>
      <nav class="tabs" aria-label="Nodes">
        {nodes.value.map(({ id }) => (
          <a href={withQuery("#/actors", { node: id, sort })} aria-current={id === node || undefined}>
            <Stone id={id} />
          </a>
        ))}
      </nav>
      {data ? (
        <div class="even actors">
          <Wrong problem={problem} />
          <Table
            heads={["Actor", ">Mailbox", ">Messages/s", ">Busy", "State"]}
            narrow={4}
            rows={rows}
            sort={{ by: sort, set: (sort) => change({ sort }) }}
          />
        </div>
      ) : (
        <Pending problem={problem} />
      )}
      {all.length > rows.length && (
        <p class="mute">
          {count(all.length - rows.length)} more are not shown{folded.size > 0 && ", such as older SegmentActors"}. Sort
          by a column to find {folded.size > 0 ? "them" : "the busy ones"}.
        </p>
      )}
    </>
  );
}

export function ActorPage({ node, id }: { node: string; id: string }) {
  const { data, problem } = useLoad<Actor>(withQuery(`/v1/actors/${id}`, { node }), 1000);
  return (
    <>
      <Headline>
        <a href={withQuery("#/actors", { node })}>{node}/</a>
        {data ? nameOf(data) : id}
      </Headline>
      {!data ? (
        <Pending problem={problem} />
      ) : (
        <>
          <p class="lead">{data.state}</p>
          <Wrong problem={problem} />
          <dl>
            <dt>Purpose</dt>
            <dd>{data.purpose ?? "–"}</dd>
            <dt>Kind and name</dt>
            <dd>
              {data.kind} {data.name}
            </dd>
            <dt>Mailbox</dt>
            <dd>{counted(data.mailbox, "message")}</dd>
            <dt>Handled</dt>
            <dd>{counted(data.processed, "message")}</dd>
            <dt>Restarts</dt>
            <dd>{data.restarts}</dd>
          </dl>
          <h2>{data.events?.length ? "Latest events" : "No events yet"}</h2>
          <ol class="news">
            {data.events?.toReversed().map((text) => (
              <li>{told(text)}</li>
            ))}
          </ol>
        </>
      )}
    </>
  );
}
