// The page of one consumer group of Kafka clients.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { get } from "../api";
import { age, counted } from "../format";
import { useLoad } from "../hooks";
import { Headline, Num, Pending, Table, Wrong } from "../parts";
import { change, route } from "../route";
import { DeleteGroup, Outcome, ResetGroup, type Changed } from "./group_change";
import { LagPlot, noteLag, POLL_MS } from "./lag";
import { groupPath, RecordLink, Selection, useFirst } from "./parts";
import type { Group } from "./types";

type Named = Pick<Group, "id" | "cursor">;

export const GROUPS = "/v1/groups";
export const groupKey = ({ cursor }: Named) => `group ${cursor}`;

/** An id that could not be read, or could pass for another one, is shown with its escapes. */
const shownId = ({ id, cursor }: Named) => (/[\p{C}\ufffd]|^\s|\s$/u.test(id) ? cursor : id);

export const GroupLink = (group: Named) => (
  <a href={`#/groups/${group.cursor}`}>
    <bdi>{shownId(group)}</bdi>
  </a>
);

/** Its lag includes the partitions without a committed offset. */
export function withUnread(group: Group): Group {
  const whole = { ...group };
  for (const one of group.uncommitted ?? []) {
    whole.lag_records += one.lag_records;
    whole.lag_ms = Math.max(whole.lag_ms, one.lag_ms);
  }
  return whole;
}

async function load(path: string, stop: AbortSignal): Promise<Group> {
  const group = withUnread(await get<Group>(path, stop));
  noteLag(groupKey(group), group.lag_ms);
  return group;
}

function Offsets({ offsets }: Group) {
  const [shown, more] = useFirst(offsets);
  if (!offsets.length) return <p>It has committed no offsets in the streams that you may read.</p>;
  const rows = shown.map((one) => [
    <RecordLink {...one} />,
    one.offset > one.next_offset ? (
      <span class="warn">beyond the end</span>
    ) : one.lag_records ? (
      age(one.lag_ms)
    ) : (
      "none"
    ),
    <Num n={one.lag_records} />,
    <Num n={one.next_offset} />,
    <span class="error">{one.text === undefined ? "binary" : one.text.slice(0, 200)}</span>,
  ]);
  return (
    <>
      <Table heads={["Next record", "Lag", ">Records behind", ">End of the stream", "Text"]} narrow={3} rows={rows} />
      {more}
    </>
  );
}

function Uncommitted({ uncommitted = [] }: Group) {
  const [shown, more] = useFirst(uncommitted);
  if (!uncommitted.length) return null;
  const rows = shown.map((one) => [
    <Selection stream={one.stream} />,
    one.lag_records ? age(one.lag_ms) : "none",
    <Num n={one.lag_records} />,
  ]);
  return (
    <section class="consumers">
      <h2>{counted(uncommitted.length, "partition")} without a committed offset</h2>
      <p class="mute">Their records count as unread. A consumer with auto.offset.reset=latest skips them.</p>
      <Table heads={["Partition", "Lag", ">Records behind"]} rows={rows} />
      {more}
    </section>
  );
}

function Members({ members }: Group) {
  const [shown, more] = useFirst(members);
  if (!members.length) return <p>No consumer is in this group now.</p>;
  const rows = shown.map((one) =>
    [one.client_id, one.client_host, one.instance_id ?? "–", one.id].map((text) => (
      <span class="error">{text.slice(0, 200)}</span>
    )),
  );
  return (
    <>
      <Table heads={["Client", "Host", "Instance", "Member id"]} narrow={2} rows={rows} />
      {more}
    </>
  );
}

export function GroupPage({ cursor }: { cursor: string }) {
  const { data: group, problem, reload } = useLoad(groupPath(cursor), POLL_MS, load);
  const [changed, setChanged] = useState<Changed | undefined>(undefined);
  const missing = problem?.status === 404;
  const box = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => box.current?.focus(), [changed, missing]);
  function done(what: Changed) {
    setChanged(what);
    reload();
  }
  // It stays when the group is gone: nothing else has the old offsets then.
  const outcome = changed && (
    <div class="slim outcome" ref={box} tabIndex={-1}>
      <Outcome {...changed} />
    </div>
  );
  const back = (
    <p>
      <a href="#/consumers?kind=groups">All Kafka groups</a>
    </p>
  );
  if (!group || missing)
    return (
      <>
        <Headline>{missing ? `There is no Kafka group ${cursor}.` : cursor}</Headline>
        {!missing && <Pending problem={problem} />}
        {outcome}
        {problem && back}
      </>
    );
  const { members, offsets, lag_records: behind } = group;
  const { panel } = route.value.query;
  const uncommitted = (group.uncommitted ?? []).reduce((sum, one) => sum + one.lag_records, 0);
  return (
    <>
      <div class="head">
        <Headline>
          <bdi>{shownId(group)}</bdi>{" "}
          {behind ? `is ${counted(behind, "record")} behind` : offsets.length ? "is caught up" : "has no offsets"}.
        </Headline>
        <button onClick={() => change({ panel: "reset" })}>Reset</button>
        <button onClick={() => change({ panel: "delete" })}>Delete</button>
      </div>
      <p class="lead">
        {members.length
          ? `This Kafka group has ${counted(members.length, "member")} in generation ${group.generation}, with the protocol “${group.protocol.slice(0, 200)}”.`
          : "This Kafka group has no members."}
        {behind > 0 && ` Its oldest unread record is ${age(group.lag_ms)} old.`}
        {uncommitted > 0 &&
          ` The lag includes ${counted(uncommitted, "record")} in partitions without a committed offset, which the metrics count apart.`}
      </p>
      <Wrong problem={problem} />
      <div class="slim">
        {panel === "reset" && <ResetGroup group={group} done={done} />}
        {panel === "delete" && <DeleteGroup group={group} done={done} />}
      </div>
      {outcome}
      <section class="consumers">
        <h2>Committed offsets</h2>
        <Offsets {...group} />
      </section>
      <Uncommitted {...group} />
      <LagPlot of={groupKey(group)} />
      <section class="consumers">
        <h2>Members</h2>
        <Members {...group} />
      </section>
      {back}
    </>
  );
}
