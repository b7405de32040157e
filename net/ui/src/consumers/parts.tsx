// What the list of consumers and the page of one subscription share.
import { useState } from "preact/hooks";
import { count } from "../format";
import { explanation } from "../live";
import { Num } from "../parts";
import { route, withQuery } from "../route";
import type { Settings, Subscription } from "./types";

export const PAGE_ROWS = 50;
/** As in docs/alerts.yml. */
const EXPIRING_SHARE = 0.8;

export const subscriptionPath = (name: string) => `/v1/subscriptions/${encodeURIComponent(name)}`;
export const groupPath = (cursor: string, rest = "") => `/v1/groups/${encodeURIComponent(cursor)}${rest}?escaped=true`;
/** The id keeps it apart from an earlier subscription with its name. */
export const lagKey = ({ id, name }: Subscription) => `subscription ${name} ${id}`;

/** The shorter of the stream's retention and that of the whole log, which needs `observe`. Infinity: there is none. */
export const retentionOf = ({ oldest }: Subscription) =>
  Math.min(oldest?.retention_ms || Infinity, explanation.value?.retention_ms || Infinity);
export const isExpiring = (one: Subscription) => one.lag_ms > EXPIRING_SHARE * retentionOf(one);

export const RecordLink = ({ stream, offset }: { stream: string; offset: number }) => (
  <a href={withQuery(`#/streams/${stream}`, { offset })}>
    {stream} at <Num n={offset} />
  </a>
);

export const Selection = ({ stream, prefix }: Partial<Pick<Settings, "stream" | "prefix">>) =>
  stream ? (
    <a href={`#/streams/${stream}`}>{stream}</a>
  ) : prefix?.endsWith("~") ? (
    <a href={`#/streams/${prefix.slice(0, -1)}`}>the topic {prefix.slice(0, -1)}</a>
  ) : (
    <a href={withQuery("#/streams", { prefix: prefix ?? "" })}>
      {prefix ? `all that start with ${prefix}` : "all streams"}
    </a>
  );

/** A group can have thousands of offsets and members. */
export function useFirst<T>(all: T[]) {
  const [limit, setLimit] = useState(PAGE_ROWS);
  const more = all.length > limit && (
    <p>
      <button class="link" onClick={() => setLimit(4 * limit)}>
        {count(all.length - limit)} more
      </button>
    </p>
  );
  return [all.slice(0, limit), more] as const;
}

/** Links to the first and the next page of the list that the URL shows. */
export function Pager({ next }: { next?: string }) {
  const { path, query } = route.value;
  const at = (after?: string) => withQuery(`#${path}`, { ...query, after });
  return (
    <p class="actions">
      {query.after && <a href={at()}>First page</a>}
      {next && (
        <a href={at(next)} onClick={() => document.querySelector(".tabs")?.scrollIntoView({ block: "nearest" })}>
          Next page
        </a>
      )}
    </p>
  );
}
