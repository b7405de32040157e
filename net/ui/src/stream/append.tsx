import { useMemo, useRef, useState } from "preact/hooks";
import { curl, problemOf, send, streamPath } from "../api";
import { counted, duration } from "../format";
import { useAction, useField } from "../hooks";
import { Command, Num, Wrong } from "../parts";
import type { Receipt } from "../types";

const TYPES = {
  "application/json": "JSON",
  "text/plain": "Text",
  "application/x-ndjson": "JSON, a record per line",
  "application/octet-stream": "Bytes",
};

/** The formats that a stream of this content type accepts from the form; perhaps none. */
export const formatsFor = (contentType?: string) =>
  Object.entries(TYPES).filter(
    ([type]) => !contentType || type.replace("x-nd", "") === contentType.toLowerCase().split(/[;\s]/)[0],
  );

// crypto.randomUUID() exists only with TLS or on localhost.
const randomKey = () => [...crypto.getRandomValues(new Uint32Array(3))].map((n) => n.toString(36)).join("");
// fetch() sends one byte for each character of a header.
const asUtf8 = (text: string) => String.fromCharCode(...new TextEncoder().encode(text));

const Stored = ({ stream, offset, count, durable_on, replicas, ms }: Receipt & { ms: number }) => (
  <p role="status">
    Stored as{" "}
    <a href={`#/streams/${stream}?offset=${offset}`}>
      {count > 1 ? (
        <>
          records <Num n={offset} /> to <Num n={offset + count - 1} />
        </>
      ) : (
        <>
          record <Num n={offset} />
        </>
      )}{" "}
      of {stream}
    </a>
    , on the disks of {durable_on} of {counted(replicas, "node")}, in {duration(ms)}.
  </p>
);

type Props = { name: string; contentType?: string; initial?: string; done: () => void };

export function AppendForm({ name, contentType, initial, done }: Props) {
  const formats = formatsFor(contentType);
  const [body, bodyField] = useField(initial);
  const [type, typeField] = useField(formats[0]?.[0]);
  const [key, keyField] = useField();
  const [stored, setStored] = useState(0);
  // The same record keeps its identity until it is known to be stored.
  const identity = useMemo(randomKey, [body, type, key, stored]);
  const inDoubt = useRef("");
  const call = (key: string) => ({
    method: "POST",
    path: `${streamPath(name)}/records`,
    body,
    headers: { "Content-Type": type, "Idempotency-Key": identity, ...(key && { "Cairn-Key": key }) },
  });
  const { run, busy, result, problem } = useAction(async () => {
    const begun = performance.now();
    try {
      const receipt: Receipt = await (await send(call(asUtf8(key)))).json();
      setStored(stored + 1);
      done();
      return { ...receipt, ms: performance.now() - begun };
    } catch (error) {
      if (problemOf(error).outcome !== "rejected") inDoubt.current = identity;
      throw error;
    }
  });
  const unknown = problem && inDoubt.current === identity;
  return (
    <form onSubmit={run}>
      <label>
        Value
        <textarea class="mono" rows={initial ? 2 : 7} required spellcheck={false} {...bodyField} />
      </label>
      <div class="pair">
        <label>
          Format
          <select {...typeField}>
            {formats.map(([value, label]) => (
              <option value={value}>{label}</option>
            ))}
          </select>
        </label>
        <label>
          Key, if any
          <input maxLength={1000} {...keyField} />
        </label>
      </div>
      <button class="main" aria-disabled={busy}>
        {unknown ? "Retry" : "Append"}
      </button>
      {busy ? (
        <p class="mute">Waiting for the cluster…</p>
      ) : result ? (
        <Stored {...result} />
      ) : unknown ? (
        <p class="warn" role="alert">
          The record may be stored: {problem.detail}. A retry within 10 minutes does not create a duplicate.
        </p>
      ) : (
        <Wrong problem={problem} />
      )}
      <Command text={curl(call(key))} />
    </form>
  );
}
