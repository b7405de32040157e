// The forms that trim, change and delete a stream.
import { useLayoutEffect, useState } from "preact/hooks";
import { durablePath, streamPath, withJson } from "../api";
import {
  about,
  amount,
  counted,
  duration,
  moment,
  parseAmount,
  roughly,
  size,
  SIZES,
  TIMES,
  type Units,
} from "../format";
import { useAction, useField, useLoad } from "../hooks";
import { Change, Num, Pending, Table, Wrong } from "../parts";
import { visit, withQuery } from "../route";
import type { Cursors, Stream, StreamList } from "../types";
import { fields } from "./json";
import { locate, readRows, recordsPath, sourceOf } from "./source";
import { UndoHint } from "./removals";

type Props = { stream: Stream; done: () => void };

const SETTINGS: [name: string, label: string, units: Units, example: string][] = [
  ["retention_ms", "Keep records for", TIMES, "7 d"],
  ["retention_bytes", "Keep about this much data", SIZES, "10 GiB"],
  ["retention_records", "Keep at most this many records", { "": 1 }, "1000"],
  ["expire_ms", "Delete the stream if it gets no record for", TIMES, "12 h"],
  ["max_record_bytes", "Maximum record size", SIZES, "64 KiB"],
];
const TOMBSTONE_MS = 86_400_000;
const COMPACTION: typeof SETTINGS = [
  ["compact_lag_ms", "Do not compact records younger than", TIMES, "1 h"],
  ["compact_within_ms", "Start to compact a record within", TIMES, "1 d"],
  ["tombstone_ms", "Keep the deletion of a key for", TIMES, "1 d"],
];

/** When the Durable Streams protocol deletes the stream; empty: never. */
export function expiryOf({ ttl_ms, expires }: Stream) {
  if (ttl_ms !== undefined) return `The stream is deleted ${duration(ttl_ms)} after its last use (Stream-TTL).`;
  return expires ? `The stream is deleted at ${moment(expires)} (Stream-Expires-At).` : "";
}

const useCursors = (name: string) => useLoad<Cursors>(`${streamPath(name)}/cursors`, 2000);
const useRow = (name: string, from: number) =>
  useLoad(recordsPath(name, { from, limit: 1 }), 0, readRows).data?.rows[0];

function TrimEffects({ stream, keep }: { stream: Stream; keep: number }) {
  const { stream: name, lowest_offset: lowest, next_offset: next } = stream;
  const [oldest, first] = [useRow(name, lowest), useRow(name, keep)];
  const cursors = useCursors(name);
  const late = cursors.data?.cursors.filter((one) => one.offset < keep) ?? [];
  const preview =
    first &&
    fields(first.text)
      .slice(0, 3)
      .map(([, text]) => text.slice(0, 40))
      .join(", ");
  return (
    <>
      <p>
        <b>
          {roughly(stream) + counted(keep - lowest, "record")} will be deleted, about{" "}
          {size((stream.bytes * (keep - lowest)) / (next - lowest))}.
        </b>{" "}
        Offsets {about(stream)}
        <Num n={lowest} /> to <Num n={keep - 1} />
        {oldest && `, the oldest from ${moment(oldest.time)}`}.
      </p>
      <p>
        <b>
          <Num n={next - keep} /> will stay.
        </b>{" "}
        {first && `The first one is ${preview}, from ${moment(first.time, 12)}.`}
      </p>
      {late.slice(0, 5).map((one) => (
        <p class="warn">
          The cursor “{one.name}” is at <Num n={one.offset} />. It would miss{" "}
          {counted(keep - Math.max(lowest, one.offset), "record")}.
        </p>
      ))}
      {late.length > 5 && <p class="warn">{counted(late.length - 5, "more cursor")} would miss records.</p>}
      <Wrong problem={cursors.problem} />
      <p>Offsets do not change.</p>
      <UndoHint stream={name} />
    </>
  );
}

export function Trim({ stream, keep, done }: Props & { keep?: number }) {
  const [text, bound, setText] = useField();
  useLayoutEffect(() => setText(`${keep ?? ""}`), [keep]);
  const preview = useAction(async () => {
    const offset = await locate(sourceOf(stream), text);
    setText(`${offset}`);
    visit({ offset });
  });
  const going = (keep ?? 0) - stream.lowest_offset;
  // Two forms, so that Enter in the field shows the effects and never trims.
  return (
    <>
      <form class="pair" onSubmit={preview.run}>
        <label>
          Keep records from
          <input {...bound} />
        </label>
        <button>Preview</button>
      </form>
      <p class="mute">Click the first record to keep, or type an offset, a time or an age such as 7d.</p>
      <Wrong problem={preview.problem} />
      {keep === undefined ? null : keep > stream.next_offset ? (
        <p>
          The stream ends before <Num n={keep} />.
        </p>
      ) : going <= 0 ? (
        <p>There are no older records to delete.</p>
      ) : (
        <Change
          call={withJson("POST", `${streamPath(stream.stream)}/trim`, { before_offset: keep })}
          label={`Trim ${about(stream)}${counted(going, "record")}`}
          danger
          disabled={text !== `${keep}`}
          done={done}
        >
          <TrimEffects stream={stream} keep={keep} />
        </Change>
      )}
    </>
  );
}

export function Settings({ stream, done }: Props) {
  const [typed, setTyped] = useState<Record<string, string>>({});
  const [compact, setCompact] = useState(stream.settings.compact);
  const switches = compact !== stream.settings.compact;
  const offered = compact ? [...SETTINGS, ...COMPACTION] : SETTINGS;
  const cursors = useCursors(stream.stream).data?.cursors ?? [];
  const changes = Object.fromEntries(
    offered
      .filter(([name]) => name in typed)
      .map(([name, , units]) => [
        name,
        typed[name].trim() ? parseAmount(typed[name], units) : name === "tombstone_ms" ? TOMBSTONE_MS : 0,
      ]),
  );
  const values = Object.values(changes);
  const removes = Object.entries(changes).some(
    ([name, n]) => /^(retention|expire)/.test(name) && n > 0 && n < (stream.settings[name] || Infinity),
  );
  return (
    <>
      {cursors.length > 0 && (
        <Table
          heads={["Cursor", ">Offset", ">Lag"]}
          rows={cursors.map((one) => [
            <a href={`#/streams/${stream.stream}?offset=${one.offset}`}>{one.name}</a>,
            <Num n={one.offset} />,
            <Num n={Math.max(0, stream.next_offset - one.offset)} />,
          ])}
        />
      )}
      <Change
        call={withJson("PATCH", streamPath(stream.stream), switches ? { ...changes, compact } : changes)}
        label="Save"
        danger={removes || (switches && compact)}
        disabled={(!values.length && !switches) || values.some(isNaN)}
        done={done}
      >
        {offered.map(([name, label, units, example]) => (
          <label>
            {label}
            <input
              placeholder={`${name === "max_record_bytes" ? "Node default" : "Not set"}; for example ${example}`}
              value={typed[name] ?? (stream.settings[name] ? amount(stream.settings[name], units) : "")}
              onInput={(event) => setTyped({ ...typed, [name]: event.currentTarget.value })}
            />
            {Number.isNaN(changes[name]) && <span class="warn">Expected something like {example}.</span>}
          </label>
        ))}
        {compact !== undefined && !stream.content_type && (
          <label>
            Records with the same key
            <select value={`${compact}`} onChange={(event) => setCompact(event.currentTarget.value === "true")}>
              <option value="false">Keep all</option>
              <option value="true">Keep only the latest</option>
            </select>
          </label>
        )}
        {stream.partitions && (
          <p>These settings apply to each of the topic’s {counted(stream.partitions, "partition")}.</p>
        )}
        {expiryOf(stream) && <p>{expiryOf(stream)} These settings cannot extend that.</p>}
        {removes && <p class="warn">Records over the new limit will be deleted.</p>}
        {removes && <UndoHint stream={stream.stream} />}
      </Change>
    </>
  );
}

export const Close = ({ stream, done }: Props) => (
  <Change
    call={{ method: "POST", path: durablePath(stream.stream), headers: { "Stream-Closed": "true" } }}
    label="Close the stream permanently"
    danger
    done={done}
  >
    <p>The stream keeps its records, but accepts no more. Durable Streams readers are told that it has ended.</p>
  </Change>
);

export function Delete({ stream, done }: Props) {
  const [typed, bound] = useField();
  const others = useLoad<StreamList>(
    stream.partitions ? withQuery("/v1/streams", { prefix: `${stream.stream}~`, limit: stream.partitions }) : undefined,
  );
  if (stream.partitions && !others.data) return <Pending problem={others.problem} />;
  const all = [stream, ...(others.data?.streams ?? [])];
  const total = (of: (one: Stream) => number) => all.reduce((sum, one) => sum + of(one), 0);
  const records =
    roughly(...all) +
    counted(
      total((one) => one.next_offset - one.lowest_offset),
      "record",
    );
  const partitions = stream.partitions && counted(stream.partitions, "partition");
  return (
    <Change
      call={{ method: "DELETE", path: streamPath(stream.stream) }}
      label={`Delete ${partitions || "the stream"} and ${records}`}
      danger
      disabled={typed !== stream.stream}
      done={done}
    >
      <p>
        This deletes the {partitions ? `Kafka topic with all ${partitions}` : "stream"}, its settings, its cursors and{" "}
        <b>
          {records}, {roughly(...all) + size(total((one) => one.bytes))}
        </b>
        .
      </p>
      <UndoHint stream={stream.stream} deletes />
      <label>
        Type {stream.stream} to confirm
        <input autocapitalize="off" {...bound} />
      </label>
    </Change>
  );
}
