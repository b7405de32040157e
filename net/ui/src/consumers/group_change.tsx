// Resets and deletes a Kafka group. Both show the offsets that they replace, before and afterwards.
import { curl, send, withJson, type Call } from "../api";
import { counted, moment, parseTime } from "../format";
import { useAction, useField } from "../hooks";
import { Command, Copy, Num, Panel, Table, Wrong } from "../parts";
import { change } from "../route";
import { topicOf } from "../stream/topic";
import { groupPath, useFirst } from "./parts";
import type { Group } from "./types";

type Moved = { stream: string; old_offset?: number | null; offset?: number };
export type Changed = { text: string; offsets: Moved[] };
type Props = { group: Group; done: (what: Changed) => void };

const close = () => change({ panel: undefined });
const topicIn = ({ stream }: { stream: string }) => topicOf(stream) ?? stream;
const before = (offsets: Group["offsets"]) => offsets.map(({ stream, offset }) => ({ stream, old_offset: offset }));

function OldOffsets({ offsets, head }: { offsets: Moved[]; head: string }) {
  const [shown, more] = useFirst(offsets);
  if (!offsets.length) return null;
  const hasNew = offsets.some((one) => one.offset !== undefined);
  const rows = shown.map((one) => [one.stream, <Num n={one.old_offset ?? undefined} />, <Num n={one.offset} />]);
  return (
    <div class="consumers">
      <Table heads={["Partition", `>${head}`, ...(hasNew ? [">New offset"] : [])]} rows={rows} />
      {more}
    </div>
  );
}

export const Outcome = ({ text, offsets }: Changed) => (
  <>
    <p role="status">{text}</p>
    <OldOffsets offsets={offsets} head="Old offset" />
    <p>
      <Copy text={JSON.stringify(offsets)}>Copy the offsets</Copy>
    </p>
  </>
);

type ConfirmProps = Props & { call?: Call; label: string; said: string; offsets: Group["offsets"] };

/** Without a `call`, the form is not complete. */
function Confirm({ group, done, call, label, said, offsets }: ConfirmProps) {
  const action = useAction(async () => {
    const answer: Pick<Changed, "offsets"> = await (await send(call!)).json();
    close();
    done({ text: said, offsets: answer.offsets });
  });
  const { length: members } = group.members;
  return (
    <>
      <OldOffsets offsets={before(offsets)} head="Offset now" />
      {members > 0 && <p class="warn">Stop its {counted(members, "member")} first: they would commit offsets again.</p>}
      <p>
        <button class="danger" disabled={!call || members > 0 || action.busy} onClick={action.run}>
          {label}
        </button>
      </p>
      <Wrong problem={action.problem} />
      {call && <Command text={curl(call)} />}
    </>
  );
}

export function ResetGroup({ group, done }: Props) {
  const [kind, kindField] = useField("earliest");
  const [typed, timeField] = useField();
  const [topic, topicField] = useField();
  const time = new Date(parseTime(typed.trim()));
  const to = kind !== "time" ? kind : isNaN(+time) ? undefined : time.toISOString();
  const words = { earliest: "the earliest record", latest: "the end" }[kind] ?? (to ? moment(to) : "a time");
  return (
    <Panel title="Reset the offsets of this group?" close={close}>
      <div class="pair">
        <label>
          Continue at
          <select {...kindField}>
            <option value="earliest">the earliest record</option>
            <option value="time">a time</option>
            <option value="latest">the end</option>
          </select>
        </label>
        {kind === "time" && (
          <label>
            Time
            <input {...timeField} placeholder="14:32, yesterday 9:00 or 7d" />
          </label>
        )}
        <label>
          Topic
          <select {...topicField}>
            <option value="">all its topics</option>
            {[...new Set(group.offsets.map(topicIn))].map((one) => (
              <option>{one}</option>
            ))}
          </select>
        </label>
      </div>
      <p>Moving back makes consumers read records again. Moving forward skips records.</p>
      <Confirm
        group={group}
        done={done}
        call={to ? withJson("POST", groupPath(group.cursor, "/reset"), { to, topic: topic || undefined }) : undefined}
        label={`Reset to ${words}`}
        said={`The group continues at ${words}${topic && ` in ${topic}`}.`}
        offsets={group.offsets.filter((one) => !topic || topicIn(one) === topic)}
      />
    </Panel>
  );
}

export const DeleteGroup = ({ group, done }: Props) => (
  <Panel title="Delete this group?" close={close}>
    <p>Its offsets are removed; the records stay. A consumer that returns starts where its auto.offset.reset says.</p>
    <Confirm
      group={group}
      done={done}
      call={{ method: "DELETE", path: groupPath(group.cursor) }}
      label={`Delete the group and ${counted(group.offsets.length, "offset")}`}
      said="The group was deleted."
      offsets={group.offsets}
    />
  </Panel>
);
