import { useState } from "preact/hooks";
import { counted, moment, told } from "../format";
import { events, refusal } from "../live";
import { Headline, Wrong } from "../parts";
import { route, withQuery } from "../route";
import type { NodeEvent } from "../types";

const PAGE_EVENTS = 200;

export const EventList = ({ events, brief }: { events: NodeEvent[]; brief?: boolean }) => (
  <ol class={brief ? "news brief" : "news"}>
    {events.map(({ id, time, node, kind, severity, text }) => (
      <li key={id}>
        <time dateTime={time}>{moment(time, brief ? 8 : 12)}</time>
        <span class="mute">{node}</span>
        <span class={kind === "leader" ? "strong" : ""}>
          {!brief && severity !== "info" && <span class={severity === "error" ? "wrong" : "warn"}>{severity}: </span>}
          {told(text)}
        </span>
      </li>
    ))}
  </ol>
);

export function Events() {
  const { kind } = route.value.query;
  const [limit, setLimit] = useState(PAGE_EVENTS);
  const of = (kind?: string) => events.value.filter((one) => !kind || one.kind === kind);
  const kinds = [undefined, ...new Set([...events.value.map((one) => one.kind), ...(kind ? [kind] : [])].sort())];
  return (
    <>
      <Headline>{counted(of(kind).length, kind ? `${kind} event` : "event")}</Headline>
      <p class="lead">Newest first. Events are lost when a node stops. It also writes them to standard error.</p>
      <Wrong problem={refusal.value} />
      <nav class="tabs" aria-label="Kinds">
        {kinds.map((one) => (
          <a href={withQuery("#/nodes/events", { kind: one })} aria-current={one === kind || undefined}>
            {one ?? "all"} {of(one).length}
          </a>
        ))}
      </nav>
      <EventList events={of(kind).slice(0, limit)} />
      {of(kind).length > limit && <button onClick={() => setLimit(limit + PAGE_EVENTS)}>Show older events</button>}
    </>
  );
}
