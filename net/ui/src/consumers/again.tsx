// Seek and redrive: the two ways to deliver finished records again.
import { curl, withJson, type Call } from "../api";
import { counted, moment, parseTime } from "../format";
import { useField } from "../hooks";
import { Command, Panel } from "../parts";
import { change } from "../route";
import { Selection, subscriptionPath } from "./parts";
import type { Act } from "./rows";
import type { Subscription } from "./types";

type Props = { about: Subscription; act: Act };

const close = () => change({ panel: undefined });

function submit(event: Event, act: Act, ...what: Parameters<Act>) {
  event.preventDefault();
  close();
  act(...what);
}

/** The body of a seek, and the place in words. Undefined: `text` is not valid. */
function placeOf(kind: string, text: string): { body: object; words: string } | undefined {
  if (kind === "earliest") return { body: { from: kind }, words: "the earliest record" };
  if (kind === "latest") return { body: { from: kind }, words: "the end of the log" };
  if (kind === "position") {
    const digits = text.replaceAll(",", "");
    return /^\d{1,15}$/.test(digits) ? { body: { from_position: +digits }, words: `position ${digits}` } : undefined;
  }
  const time = new Date(parseTime(text));
  return isNaN(+time) ? undefined : { body: { from_time: time.toISOString() }, words: moment(+time) };
}

export function Seek({ about, act }: Props) {
  const [kind, kindField] = useField("earliest");
  const [text, textField] = useField();
  const place = placeOf(kind, text.trim());
  const call = withJson("POST", `${subscriptionPath(about.name)}/seek`, place?.body ?? {});
  const said = ({ skipped, delayed, warning }: Record<string, number>) =>
    [
      `It continues at ${place?.words}.`,
      skipped > about.skipped && `It has skipped ${counted(skipped - about.skipped, "record")}.`,
      delayed > 0 && `It keeps ${counted(delayed, "waiting job")}.`,
      warning,
    ]
      .filter(Boolean)
      .join(" ");
  return (
    <Panel title={`Seek ${about.name}`} close={close}>
      <form onSubmit={(event) => submit(event, act, call, said)}>
        <div class="pair">
          <label>
            Continue at
            <select {...kindField}>
              <option value="earliest">the earliest record</option>
              <option value="time">a time</option>
              <option value="position">a position</option>
              <option value="latest">the end of the log</option>
            </select>
          </label>
          {kind === "time" && (
            <label>
              Time
              <input {...textField} placeholder="14:32, yesterday 9:00 or 7d" />
            </label>
          )}
          {kind === "position" && (
            <label>
              Position
              <input {...textField} inputMode="numeric" />
            </label>
          )}
        </div>
        <p>
          Every record from there on is delivered, even if it was done. A seek back keeps earlier unfinished records. A
          seek forward skips them, and one to the end also skips jobs that wait for their time. Workers lose their
          leases.
        </p>
        <button class="danger" disabled={!place}>
          Seek to {place?.words ?? `a ${kind}`}
        </button>
        {place && <Command text={curl(call)} />}
      </form>
    </Panel>
  );
}

function redriven({ redriven: again, missing, next_offset: next, end_offset: end, warning }: Record<string, number>) {
  return [
    `${counted(again, "record")} will be delivered again.`,
    missing > 0 && `${counted(missing, "record")} had been removed.`,
    next < end && `Redrive again for the other ${counted(end - next, "dead letter")}.`,
    warning && `Warning: ${warning}`,
  ]
    .filter(Boolean)
    .join(" ");
}

export function Redrive({ about, act }: Props) {
  const call: Call = withJson("POST", `${subscriptionPath(about.name)}/redrive`, {});
  return (
    <Panel title="Redrive the dead letters?" close={close}>
      <form onSubmit={(event) => submit(event, act, call, redriven)}>
        <p>
          This reads the next dead letters in <Selection stream={about.settings.dead_letter} />, up to 1,000, and
          delivers their original records to {about.name} again. Each letter counts once, and other readers see no copy.
        </p>
        <button class="main">Deliver them again</button>
        <Command text={curl(call)} />
      </form>
    </Panel>
  );
}
