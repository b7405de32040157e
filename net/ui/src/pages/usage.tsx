// What takes the space on the node's disk.
import { useRef } from "preact/hooks";
import { get, pause } from "../api";
import { counted, size } from "../format";
import { useLoad } from "../hooks";
import { Num, Table } from "../parts";
import { withQuery } from "../route";

export type Used = { bytes: number; streams: number; records?: number };
export type Usage = Used & { parts: (Used & { name: string })[] };

const PARTS_MAX = 1000;
const ROWS_MAX = 100;

export const usagePath = (prefix: string) => withQuery("/v1/usage", { prefix, limit: PARTS_MAX });

/** The node visits every stream with the prefix, so a slow answer is asked for less often. */
export function useUsage(prefix: string | undefined) {
  const last = useRef({ path: "", tookMs: 0 });
  return useLoad(prefix === undefined ? prefix : usagePath(prefix), 2000, async (path, stop) => {
    if (last.current.path === path) await pause(Math.min(30_000, 10 * last.current.tookMs));
    const begun = performance.now();
    const usage = await get<Usage>(path, stop);
    last.current = { path, tookMs: performance.now() - begun };
    return usage;
  });
}

/** Has `records` only if no part was left out. */
export const sumOf = ({ bytes, streams, parts }: Usage): Used => ({
  bytes,
  streams,
  records: parts.length < PARTS_MAX ? parts.reduce((sum, one) => sum + (one.records ?? 0), 0) : undefined,
});

export function Largest({ usage }: { usage: Usage }) {
  const rows = usage.parts.slice(0, ROWS_MAX).map(({ name, bytes, records, streams }) => [
    name.endsWith("/") ? (
      <a class="strong" href={withQuery("#/streams", { prefix: name, order: "size" })}>
        {name}
      </a>
    ) : (
      <a href={`#/streams/${name}`}>{name}</a>
    ),
    size(bytes),
    `${Math.round((100 * bytes) / (usage.bytes || 1))} %`,
    <Num n={records} />,
    <Num n={streams} />,
  ]);
  return (
    <div class="even names">
      <Table heads={["Name", ">Size", ">Share", ">Records", ">Streams"]} narrow={3} rows={rows} />
      <p>
        In all, {size(usage.bytes)} in {counted(usage.streams, "stream")}.
        {usage.parts.length > ROWS_MAX && ` The ${ROWS_MAX} largest are shown.`}
      </p>
    </div>
  );
}
