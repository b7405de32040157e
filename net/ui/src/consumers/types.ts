// What the pages use of proto/cairn/v1/subscription.proto, and of /v1/groups.

export type Settings = Record<"lease_ms" | "max_attempts" | "retry_ms" | "retry_max_ms", number> & {
  stream: string | null;
  prefix: string | null;
  from: string | null;
  from_position?: number | null;
  from_time?: string | null;
  due_header?: string | null;
  order: "stream" | "none";
  dead_letter: string | null;
  paused: boolean;
  webhook: { url: string; concurrency: number; timeout_ms: number; header_names?: string[] } | null;
};
export type RowState = "parked" | "delayed" | "leased";
export type Subscription = Record<"id" | "lag_ms" | RowState | "done" | "dead" | "skipped" | "expired", number> & {
  name: string;
  settings: Settings;
  /** Null until they are counted. */
  lag_records: number | null;
  oldest: { stream: string; offset: number; timestamp: string; retention_ms: number | null } | null;
  blocked: boolean;
  schedule_full?: boolean;
  warning?: string;
  last_error: string | null;
  last_error_time: string | null;
};
export type Row = Record<"offset" | "end_offset" | "attempt", number> & {
  stream: string;
  worker: string | null;
  due: string | null;
  last_error: string | null;
};
export type LogCursor = Record<"position" | "end_position" | "lag_ms", number> & {
  name: string;
  prefix: string;
  expired_before?: number;
};
export type StreamCursor = Record<"offset" | "next_offset" | "lag_ms", number> & { stream: string; name: string };
/** A consumer group of Kafka clients. `cursor` is its id in the characters that names allow. */
export type Group = Record<"generation" | "lag_records" | "lag_ms", number> &
  Record<"id" | "cursor" | "protocol_type" | "protocol", string> & {
    state: "stable" | "empty";
    members: (Record<"id" | "client_id" | "client_host", string> & { instance_id?: string })[];
    offsets: (Record<"offset" | "next_offset" | "lag_records" | "lag_ms", number> & {
      stream: string;
      text?: string;
    })[];
    /** The other partitions of those topics. The group's own lag leaves them out. */
    uncommitted?: (Record<"next_offset" | "lag_records" | "lag_ms", number> & { stream: string })[];
  };
/** One page of a list. `next` is the `after` of the following one. */
export type Page<Member extends string, T> = Record<Member, T[]> & { next?: string };
