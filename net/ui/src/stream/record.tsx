// One record, shown from its stored bytes.
import { useMemo, useState } from "preact/hooks";
import { curl, send, streamPath } from "../api";
import { RecordLink } from "../consumers/parts";
import { count, counted, moment, size } from "../format";
import { useLoad } from "../hooks";
import { Copy, Num, Panel, Pending, save, When } from "../parts";
import { change } from "../route";
import type { Stream } from "../types";
import { bare, isContainer, members, partsOf } from "./json";
import { pathOf, readRows, type Source } from "./source";

const FIRST_LENGTH = 256 * 1024;
const FIRST_MEMBERS = 100;
const HEX_BYTES = 1024;
const asBytes = (path: string) => ({ path, headers: { Accept: "application/octet-stream" } });

function Json({ text, depth }: { text: string; depth: number }) {
  const all = useMemo(() => (isContainer(text) ? members(text) : []), [text]);
  const small = depth > 0 && text.length <= 40;
  const [limit, setLimit] = useState(depth < 2 || small ? FIRST_MEMBERS : 0);
  if (!all.length) return <>{text}</>;
  const gap = (level: number) => (small || !limit ? " " : `\n${"  ".repeat(level)}`);
  const rest = all.length - limit;
  return (
    <>
      {text[0]}
      {all
        .slice(0, limit)
        .map(([name, value], i) => [
          gap(depth + 1),
          name && <u>{name}: </u>,
          <Json text={value} depth={depth + 1} />,
          i < all.length - 1 && ",",
        ])}
      {rest > 0 && [
        gap(depth + 1),
        <button class="fold" onClick={() => setLimit(limit * 2 + FIRST_MEMBERS)}>
          {limit ? `${count(rest)} more` : counted(rest, text[0] === "{" ? "field" : "item")}
        </button>,
      ]}
      {gap(depth)}
      {text.at(-1)}
    </>
  );
}

function hex(bytes: Uint8Array) {
  const lines = [];
  for (let at = 0; at < bytes.length; at += 8) {
    const part = [...bytes.subarray(at, at + 8)];
    const codes = part.map((byte) => byte.toString(16).padStart(2, "0")).join(" ");
    lines.push(
      `${at.toString(16).padStart(4, "0")}  ${codes.padEnd(23)}  ${String.fromCharCode(...part).replace(/[^ -~]/g, ".")}`,
    );
  }
  return lines.join("\n");
}

async function load(path: string, stop: AbortSignal) {
  const [described, raw] = await Promise.all([send({ path }, stop), send(asBytes(path), stop)]);
  const parts = partsOf(await described.text());
  const bytes = await raw.arrayBuffer();
  const text = parts.value && new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
  return { parts, bytes, text, type: raw.headers.get("Content-Type") };
}

function Headers({ parts }: { parts: ReturnType<typeof partsOf> }) {
  type Header = { name: string; value?: string | null; value_base64?: string };
  const all = useMemo(
    (): Header[] =>
      parts.header_list
        ? JSON.parse(parts.header_list)
        : // Nodes of earlier releases send no list.
          [
            ["value", parts.headers],
            ["value_base64", parts.headers_base64],
          ].flatMap(([field, json = "{}"]) =>
            members(json).map(([name, value]) => ({ name: JSON.parse(name), [field!]: JSON.parse(value) })),
          ),
    [parts],
  );
  const [limit, setLimit] = useState(FIRST_MEMBERS);
  return (
    <>
      {all.slice(0, limit).map(({ name, value, value_base64 }) => (
        <div>
          <u>
            <bdi>{name || '""'}</bdi>
            {value_base64 !== undefined && " (base64)"}:
          </u>{" "}
          {value === null ? <u>null</u> : <bdi>{(value ?? value_base64) || '""'}</bdi>}
        </div>
      ))}
      {all.length > limit && (
        <button class="fold" onClick={() => setLimit(limit * 2 + FIRST_MEMBERS)}>
          {count(all.length - limit)} more
        </button>
      )}
    </>
  );
}

function Stored({ name, offset }: { name: string; offset: number }) {
  const path = `${streamPath(name)}/records/${offset}`;
  const { data, problem } = useLoad(path, 0, load);
  const [whole, setWhole] = useState(false);
  if (!data) return <Pending problem={problem} />;
  const { parts, bytes, text, type } = data;
  const key = parts.key ?? parts.key_base64;
  const produced = parts.producer_timestamp && bare(parts.producer_timestamp);
  const cut = !whole && !!text && text.length > FIRST_LENGTH;
  return (
    <>
      <dl>
        <dt>Time</dt>
        <dd>
          <When time={bare(parts.timestamp!)} length={12} />
        </dd>
        {(produced || parts.producer_timestamp_ms) && (
          <>
            <dt>Producer’s time</dt>
            <dd>
              {produced ? (
                <time dateTime={produced}>{moment(produced, 12)}</time>
              ) : (
                `${parts.producer_timestamp_ms} ms since 1970`
              )}
            </dd>
          </>
        )}
        {key && (
          <>
            <dt>Key</dt>
            <dd>
              {bare(key)} {!parts.key && <u>(base64)</u>}
            </dd>
          </>
        )}
        {(parts.headers || parts.header_list || parts.headers_base64) && (
          <>
            <dt>Headers</dt>
            <dd>
              <Headers parts={parts} />
            </dd>
          </>
        )}
        <dt>Size</dt>
        <dd>{parts.tombstone ? "No value: this is a tombstone" : `${size(bytes.byteLength)}, ${type}`}</dd>
      </dl>
      <div class="head">
        {text && <Copy text={text}>Copy value</Copy>}
        <Copy text={curl(asBytes(path))} shortcut="c">
          Copy curl
        </Copy>
        <Copy text={location.href}>Copy link</Copy>
        {!parts.tombstone && <button onClick={() => save([bytes], `${name}-${offset}`)}>Download</button>}
        {cut && <button onClick={() => setWhole(true)}>Show all {size(bytes.byteLength)}</button>}
      </div>
      <pre class="stored">
        {text === undefined ? (
          hex(new Uint8Array(bytes.slice(0, HEX_BYTES)))
        ) : cut ? (
          `${text.slice(0, FIRST_LENGTH / 16)}…`
        ) : isContainer(parts.value!) ? (
          <Json text={text.trim()} depth={0} />
        ) : (
          text
        )}
      </pre>
      {text === undefined && bytes.byteLength > HEX_BYTES && <p class="mute">Download it to see the rest.</p>}
    </>
  );
}

function RecordView({ stream, offset }: { stream: Stream; offset: number }) {
  const { lowest_offset: lowest, next_offset: next } = stream;
  // Below an estimate, only the node knows whether the record exists.
  if (offset < lowest && !stream.estimated)
    return (
      <p>
        Record <Num n={offset} /> was trimmed. The first one is now <Num n={lowest} />.{" "}
        <button class="link" onClick={() => change({ offset: lowest })}>
          Go there
        </button>
      </p>
    );
  if (offset >= next)
    return (
      <p>
        Record <Num n={offset} /> does not exist yet. The next one will be <Num n={next} />. Wait for it: it will appear
        here.
      </p>
    );
  return <Stored key={offset} name={stream.stream} offset={offset} />;
}

export function RecordPanel({ source, place, close }: { source: Source; place: number; close: () => void }) {
  const { stream } = source;
  // The list may still have a record of an earlier stream with the same name, so only the log can say what this is.
  const { data, problem } = useLoad(stream ? undefined : pathOf(source, { from: place, limit: 1 }), 0, readRows);
  const row = data?.rows.find((one) => one.place === place);
  const title = stream ? <Num n={place} /> : row && <RecordLink stream={row.stream!} offset={row.offset} />;
  return (
    <Panel quiet title={["Record ", title]} close={close}>
      {stream ? (
        <RecordView stream={stream} offset={place} />
      ) : row ? (
        <Stored key={place} name={row.stream!} offset={row.offset} />
      ) : data ? (
        <p>
          {place < source.end
            ? "There is no record at this place. It may have been removed."
            : "No record is that new."}
        </p>
      ) : (
        <Pending problem={problem} />
      )}
    </Panel>
  );
}
