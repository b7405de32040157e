import { checkFields } from "./errors.js";
import { fromApi, isDate, stringify, toApi } from "./json.js";
import { type Call, escaped, type Link } from "./link.js";
import { longPoll } from "./long_poll.js";
import type { CallOptions, QueryOptions } from "./options.js";
import { type ApiRecord, decodeRecord, encodeAppends, keyedCall, type Receipt, receiptOf } from "./records.js";
import type { Ack, AckOptions, AckResult, Lease, PendingRow, PullOptions, Redriven } from "./subscription_types.js";
import type { Start, SubscriptionChange, SubscriptionInfo, SubscriptionSettings } from "./subscription_types.js";
import { type Handler, Worker, type WorkOptions } from "./worker.js";

function startField(from: Start | undefined): object {
  if (typeof from === "number" || typeof from === "bigint") return { fromPosition: from };
  return isDate(from) || /^\d/.test(from ?? "") ? { fromTime: from } : { from };
}

const LEASE_FIELDS = ["lease", "stream", "streamId", "attempt", "expires", "records"];
const ACK_FIELDS = [...LEASE_FIELDS, "action", "nextOffset", "delayMs", "leaseMs", "error"];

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

  /** @internal */
  get sharesRequests(): boolean {
    return this.#link.shares;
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
    return this.describeWith(options, {});
  }

  /** @internal */
  async describeWith(options: QueryOptions, more: Partial<Call>): Promise<SubscriptionInfo> {
    return fromApi((await this.#link.get(this.#path, {}, options, more)).body);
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
    type Pulled = { leases: { records: ApiRecord[] }[] };
    const ask = (waitMs: number | undefined, how: Partial<Call>) => {
      const body = stringify(toApi({ ...wanted, waitMs }));
      return this.#link.call<Pulled>({ method: "POST", path: `${this.#path}/pull`, body, signal, ...more, ...how });
    };
    const [waitMs, hasLeases] = [Number(wanted.waitMs), (got: Pulled) => got.leases.length > 0];
    const { body } = await (waitMs > 0 ? longPoll(ask, waitMs, hasLeases, signal) : ask(wanted.waitMs, {}));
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
      call.lane = "other";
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
