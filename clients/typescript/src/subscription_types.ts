// The arguments and results of the calls on a subscription.
import type { CallOptions } from "./options.js";
import type { Append, Receipt, StreamRecord, WriteOptions } from "./records.js";

/** The settings that update() can change. */
export interface SubscriptionChange {
  leaseMs?: number;
  maxAttempts?: number;
  retryMs?: number;
  retryMaxMs?: number;
  /** The stream for records that have no attempt left. Null: park them until resume(). */
  deadLetter?: string | null;
  paused?: boolean;
  /** The offsets in a lease may jump over removed records. */
  spanGaps?: boolean | null;
  webhook?: Webhook | null;
}

export interface Webhook {
  url?: string;
  concurrency?: number;
  timeoutMs?: number;
  /** Replaces all headers; null removes them. Give them again when you change `url`. */
  headers?: Record<string, string> | null;
  /** Descriptions have this instead of `headers`. */
  readonly headerNames?: string[];
}

/** A number is a position in the log. */
export type Start = "earliest" | "latest" | number | Date;

/** Dead letters are left while `nextOffset` is below `endOffset`. */
export interface Redriven {
  redriven: number;
  /** Letters whose records are gone. */
  missing: number;
  /** Only if there are any: their offsets, and how to append their copies again. */
  missingOffsets?: number[];
  warning?: string;
  nextOffset: number;
  endOffset: number;
}

export type SubscriptionSettings = SubscriptionChange &
  ({ stream: string; prefix?: undefined } | { prefix: string; stream?: undefined }) & {
    from?: Start;
    /** Descriptions show a position or a time in these. */
    fromPosition?: number;
    fromTime?: Date;
    /** A record waits until the RFC 3339 time in its header of this name. */
    dueHeader?: string | null;
    /** `stream` (default): one lease for each stream at a time. `none`: a work queue. */
    order?: "stream" | "none";
  };

export interface SubscriptionInfo {
  name: string;
  id: number;
  settings: SubscriptionSettings & {
    from?: "earliest" | "latest";
    leaseMs: number;
    maxAttempts: number;
    paused: boolean;
  };
  created: Date;
  position: number;
  /** The age of the oldest unfinished record. */
  lagMs: number;
  /** Null until they are counted. */
  lagRecords: number | null;
  oldest: { stream: string; offset: number; timestamp: Date } | null;
  leased: number;
  delayed: number;
  parked: number;
  done: number;
  dead: number;
  skipped: number;
  expired: number;
  blocked: boolean;
  /** Waiting jobs use up its rows, so later ones are not reached. */
  scheduleFull?: boolean;
  lastError: string | null;
  lastErrorTime: Date | null;
  /** Of the webhook; only from create() and update(). */
  secret?: string;
  /** It may select other streams than you meant. */
  warning?: string;
}

export interface PullOptions extends CallOptions {
  /** At most this many leases (default 1), each of at most `records` records (default 1). */
  leases?: number;
  records?: number;
  /** How long to wait for a lease. Default 0, at most 60,000. */
  waitMs?: number;
  /** Shown by pending(). */
  worker?: string | undefined;
}

export interface Lease<T = unknown> {
  lease: string;
  stream: string;
  streamId: number;
  /** How often the first record of the lease has been delivered, this time included. */
  attempt: number;
  expires: Date;
  records: StreamRecord<T>[];
}

/** A Lease is an Ack too: all of its records are done. */
export interface Ack {
  lease: string;
  action?: "done" | "retry" | "dead" | "extend" | "delay";
  /** The records before it are done. `retry` and `dead` are about the record here; `done` gives the rest back. */
  nextOffset?: number;
  /** With `retry`, and with `delay`, which uses no attempt. */
  delayMs?: number | undefined;
  /** With `extend`. */
  leaseMs?: number;
  error?: string;
}

export interface AckOptions extends WriteOptions {
  /** Stored in one step with the acks, or nothing happens. A lease that has ended is then the error `lease-lost`. */
  appends?: readonly Append[] | undefined;
}

export interface AckResult {
  /** Leases that had ended. */
  lost: string[];
  /** The call needed a retry, and its own first attempt may have ended the leases in `lost`. */
  repeated: boolean;
  /** One for each of `appends`. */
  receipts: Receipt[];
}

/** Unfinished records of one stream. */
export interface PendingRow {
  stream: string;
  offset: number;
  endOffset: number;
  state: "ready" | "leased" | "delayed" | "parked" | "dying";
  attempt: number;
  worker: string | null;
  due: Date | null;
  lastError: string | null;
}
