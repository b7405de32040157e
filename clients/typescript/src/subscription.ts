import { checkFields } from "./errors.js";
import { fromApi, isDate, stringify, toApi } from "./json.js";
import { type Call, escaped, type Link } from "./link.js";
import type { CallOptions, QueryOptions } from "./options.js";
import { type ApiRecord, type Append, decodeRecord, encodeAppends, keyedCall, receiptOf } from "./records.js";
import type { Receipt, WriteOptions } from "./records.js";
import type { StreamRecord } from "./stream.js";
import { type Handler, Worker, type WorkOptions } from "./worker.js";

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

function startField(from: Start | undefined): object {
  if (typeof from === "number" || typeof from === "bigint") return { fromPosition: from };
  return isDate(from) || /^\d/.test(from ?? "") ? { fromTime: from } : { from };
}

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

const LEASE_FIELDS = ["lease", "stream", "streamId", "attempt", "expires", "records"];
const ACK_FIELDS = [...LEASE_FIELDS, "action", "nextOffset", "delayMs", "leaseMs", "error"];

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

/** A handle on a name. Workers share its records, in order for each stream. */
export class Subscription<T = unknown> {
  readonly name: string;
  readonly #link: Link;
  readonly #path: string;

  /** @internal */
  constructor(link: Link, name: string) {
    this.name = name;
    this.#link = link;
    this.#path = `/v1/subscriptions/${escaped(name)}`;
  }

  /** Also succeeds if the subscription exists with the same settings. */
  async create(settings: SubscriptionSettings, options: CallOptions = {}): Promise<SubscriptionInfo> {
    const { from, ...rest } = settings;
    if (settings.stream !== undefined && typeof from === "number" && from > 0) {
      const what = `is a position in the log of all streams, not an offset of ${settings.stream}`;
      console.warn(`subscription ${this.name}: from ${from} ${what}. For an offset, give that record's timestamp`);
    }
    return this.#link.change("PUT", this.#path, { ...rest, ...startField(from) }, options);
  }

  async describe(options: QueryOptions = {}): Promise<SubscriptionInfo> {
    return fromApi((await this.#link.get(this.#path, {}, options)).body);
  }

  update(settings: SubscriptionChange, options: CallOptions = {}): Promise<SubscriptionInfo> {
    return this.#link.change("PATCH", this.#path, settings, options);
  }

  async delete(options: CallOptions = {}): Promise<void> {
    await this.#link.change("DELETE", this.#path, undefined, options);
  }

  /**
   * Calls `handler` for each record until `options.signal` aborts. Then it lets running handlers finish,
   * gives back the records that it has not started, and resolves. Once it has started, it outlasts any
   * outage. It rejects, after the same steps, if a node refuses to give it leases.
   */
  async work(handler: Handler<T>, options: WorkOptions = {}): Promise<void> {
    return new Worker(new Subscription<T>(this.#link.pinned(), this.name), handler, options).run();
  }

  /** Empty if the wait ends. If an answer is lost or aborted, its leases return when their time is over. */
  pull(options: PullOptions = {}): Promise<Lease<T>[]> {
    return this.pullWith(options, {});
  }

  /** @internal */
  async pullWith({ signal, ...wanted }: PullOptions, more: Partial<Call>): Promise<Lease<T>[]> {
    const request = { method: "POST", path: `${this.#path}/pull`, body: stringify(toApi(wanted)) };
    const call = { ...request, waitMs: wanted.waitMs, signal, ...more };
    const { body } = await this.#link.call<{ leases: { records: ApiRecord[] }[] }>(call);
    return body.leases.map(({ records, ...rest }) => {
      // Only these fields: ack() would refuse one that a newer node adds.
      const { lease, stream, streamId, attempt, expires } = fromApi<Lease<T>>(rest);
      const decoded = records.map((one) => Object.assign(decodeRecord<T>(stream, one), { streamId }));
      return { lease, stream, streamId, attempt, expires, records: decoded };
    });
  }

  ack(acks: Ack | readonly Ack[], options: AckOptions = {}): Promise<AckResult> {
    return this.ackWith(acks, options, {});
  }

  /** @internal */
  async ackWith(acks: Ack | readonly Ack[], options: AckOptions, more: Partial<Call>): Promise<AckResult> {
    checkFields("options", options, ["signal", "idempotencyKey", "appends"]);
    const list = [acks].flat().map((ack) => {
      checkFields("an ack", ack, ACK_FIELDS);
      const { lease, action, nextOffset, delayMs, leaseMs, error } = ack;
      return toApi({ lease, action, nextOffset, delayMs, leaseMs, error });
    });
    const { appends = [], signal } = options;
    if (!Array.isArray(options.appends ?? [])) throw new TypeError("appends is not an array");
    const path = `${this.#path}/ack`;
    let call: Call = { method: "POST", path, body: stringify({ acks: list }), write: "repeatable", signal };
    if (appends.length > 0) {
      const encoded = encodeAppends(appends, this.#link.strict);
      call = keyedCall(path, `{"acks":${stringify(list)},"appends":${encoded}}`, options);
      // Without records the key may not be kept, and the lease may have been ended by an earlier attempt.
      if (appends.some((one) => one.records.length > 0)) call.settledBy?.push("lease-lost");
    }
    const { body, repeated } = await this.#link.call<{ lost?: string[]; appends?: object[] }>({ ...call, ...more });
    return { lost: body.lost ?? [], repeated, receipts: (body.appends ?? []).map(fromApi<Receipt>).map(receiptOf) };
  }

  pending(options: QueryOptions & { state?: "leased" | "delayed" | "parked" } = {}): AsyncGenerator<PendingRow, void> {
    checkFields("options", options, ["signal", "stale", "state"]);
    return this.#link.list(`${this.#path}/pending`, "rows", { state: options.state, limit: 1000 }, options);
  }

  /** Delivers all records from there on. All leases are lost. Earlier unfinished records stay, or count as `skipped`. */
  seek(from: Start, options: CallOptions = {}): Promise<SubscriptionInfo> {
    return this.#warned(this.#link.change("POST", `${this.#path}/seek`, startField(from), options));
  }

  /** Delivers the records of the next dead letters again: `limit` of them, by default and at most 1,000. */
  async redrive(options: CallOptions & { limit?: number } = {}): Promise<Redriven> {
    checkFields("options", options, ["signal", "limit"]);
    const { limit, signal } = options;
    return this.#warned(this.#link.change<Redriven>("POST", `${this.#path}/redrive`, { limit }, { signal }));
  }

  async #warned<A extends { warning?: string }>(call: Promise<A>): Promise<A> {
    const answer = await call;
    if (answer.warning) console.warn(`subscription ${this.name}: ${answer.warning}`);
    return answer;
  }

  /** Tries parked records again, or skips them: those of one stream, or up to 1,000. Returns their number. */
  async resume({ signal, ...which }: CallOptions & { stream?: string; skip?: boolean } = {}): Promise<number> {
    return (await this.#link.change<{ resumed: number }>("POST", `${this.#path}/resume`, which, { signal })).resumed;
  }
}
