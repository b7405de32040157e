// The page of the records of all streams with a prefix, in the order of the log.
import { counted, size } from "../format";
import { useLoad } from "../hooks";
import { sumOf, useUsage } from "../pages/usage";
import { Headline, Pending, Wrong } from "../parts";
import { withQuery } from "../route";
import { prefixPath, readLines, type Source } from "./source";
import { RecordsView } from "./view";

/** Links the folders in a name to their lists of streams. */
export const Crumbs = ({ name }: { name: string }) => (
  <>
    {name
      .split(/(?<=\/)/)
      .map((part, i, parts) =>
        i < parts.length - 1 ? (
          <a href={withQuery("#/streams", { prefix: parts.slice(0, i + 1).join("") })}>{part}</a>
        ) : (
          part
        ),
      )}
  </>
);

/** `isHeld`: an open transaction hides the newest records. */
export function usePrefix(prefix: string | undefined) {
  const path = prefix === undefined ? prefix : prefixPath(prefix, { from: "latest", limit: 1 });
  const { data, problem } = useLoad(path, 1000, readLines);
  const source: Source | undefined = data && { name: prefix!, lowest: 0, end: data.next };
  return { source, problem, isHeld: !!data && data.end > data.next && !data.lines.length };
}

export function PrefixFacts({ prefix, isHeld, more }: { prefix: string; isHeld: boolean; more?: string }) {
  const { data } = useUsage(prefix);
  const used = data && sumOf(data);
  return (
    <p class="facts">
      The records of{" "}
      <a href={withQuery("#/streams", { prefix })}>
        {prefix.endsWith("~") ? "all partitions" : prefix ? `all streams that start with ${prefix}` : "all streams"}
      </a>
      , in the order in which they were stored.
      {used && (
        <>
          {" "}
          This node's disk has {used.records !== undefined && [<b>{counted(used.records, "record")}</b>, ", "]}
          <b>{size(used.bytes)}</b>.
        </>
      )}
      {more}
      {isHeld && " A transaction is open, so newer records are not shown yet."}
    </p>
  );
}

export function PrefixPage({ prefix }: { prefix: string }) {
  const { source, problem, isHeld } = usePrefix(prefix);
  return (
    <div class="stream">
      <div class="head">
        <Headline>{prefix ? <Crumbs name={prefix} /> : "All records"}</Headline>
      </div>
      {source ? (
        <>
          <Wrong problem={problem} />
          <PrefixFacts prefix={prefix} isHeld={isHeld} />
          <RecordsView source={source} />
        </>
      ) : (
        <>
          <Pending problem={problem} />
          {problem?.status === 403 && (
            <p>
              <a href={withQuery("#/streams", { prefix })}>List the streams that you may read</a>
            </p>
          )}
        </>
      )}
    </div>
  );
}
