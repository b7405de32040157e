// The loop behind Subscription.work.
//
// Invariants: it holds at most `concurrency` leases, and renews each until its ack is answered. The
// records of a lease run one after another, and its ack covers exactly those whose handler returned.
import { SharedAcks } from "./acks.js";
import { CairnError, checkFields, checkRange, hasCode, share } from "./errors.js";
import { kindOf, randomId } from "./json.js";
import type { Call } from "./link.js";
import type { CallOptions } from "./options.js";
import type { Append, StreamRecord } from "./records.js";
import { builtin } from "./runtime.js";
import type { Ack, AckOptions, AckResult, Lease } from "./subscription_types.js";
import type { PendingRow, PullOptions, SubscriptionInfo } from "./subscription_types.js";
import { TimeLimit } from "./time_limit.js";
import { now, onAbort, sleep } from "./waiting.js";

export interface Delivery {
  /** How often the first record of the lease has been delivered, this time included. */
  attempt: number;
  /** Aborts after `maxTimeMs`, or if the lease is lost. The handler can then commit nothing. */
  signal: AbortSignal;
}

/** Appends that are stored in one step with the record's ack, and so exactly once. */
export interface Result {
  appends: readonly Append[];
}

/** If it throws, the record is tried again after the subscription's delay. See also RetryLater, Delay and GiveUp. */
export type Handler<T = unknown> = (
  record: StreamRecord<T>,
  delivery: Delivery,
) => Result | void | Promise<Result | void>;

export interface WorkOptions {
  /** Starts the shutdown. */
  signal?: AbortSignal | undefined;
  /** Handlers that run at once. Default 1, at most 1,000. */
  concurrency?: number;
  /** Records in a lease. Default 1. More need fewer requests, unless the handler returns appends. */
  records?: number;
  /** After this time, a handler's record is retried. If `concurrency` such handlers run on, work fails. */
  maxTimeMs?: number | undefined;
  /** Also resolve when all records are done or parked. */
  untilIdle?: boolean;
  /** Shown by pending(). Each process needs its own, so that a suspect record can run alone. Default: a random one. */
  worker?: string;
  /** Gets what handlers throw, lost leases, and why acks wait or fail. Default: console.error. A throw ends work. */
  onError?: (error: unknown, record?: StreamRecord) => void;
}

/**
 * An idempotency key for what a handler does outside Cairn, such as `orders/7:0:1767225600000`: the record's stream,
 * offset and time in Unix milliseconds. Unlike the stream's id, these survive a recovery, a restore and a plain undo.
 */
export function effectKey({ stream, offset, timestamp }: Pick<StreamRecord, "stream" | "offset" | "timestamp">): string {
  return `${stream}:${offset}:${timestamp.getTime()}`;
}

/** Nodes refuse an ack with a longer delay. */
const DELAY_MS_MAX = 30 * 86_400_000;

function checkedDelay(delayMs: number): number {
  if (!Number.isFinite(delayMs)) throw new TypeError(`delayMs is ${delayMs}: expected a number of milliseconds`);
  return Math.min(Math.max(Math.ceil(delayMs), 0), DELAY_MS_MAX);
}

/** Throw it from a handler to choose the delay, up to 30 days. It uses an attempt, like any error. */
export class RetryLater extends Error {
  override readonly name = "RetryLater";
  readonly delayMs: number;

  constructor(delayMs: number, message = "retry later", options?: ErrorOptions) {
    super(message, options);
    this.delayMs = checkedDelay(delayMs);
  }
}

/** Throw it from a handler to get the record again later, up to 30 days. It uses no attempt, and is no failure. */
export class Delay extends Error {
  override readonly name = "Delay";
  readonly delayMs: number;

  constructor(delayMs: number) {
    super(`${delayMs} ms`);
    this.delayMs = checkedDelay(delayMs);
  }
}

/** Throw it from a handler if no retry can help. The record becomes a dead letter, or is parked. */
export class GiveUp extends Error {
  override readonly name = "GiveUp";
}

share(RetryLater, "RetryLater");
share(Delay, "Delay");
share(GiveUp, "GiveUp");

/** What a worker needs of its subscription. */
interface JobSource<T> {
  readonly name: string;
  readonly sharesRequests: boolean;
  describe(options: CallOptions): Promise<SubscriptionInfo>;
  describeWith(options: CallOptions, more: Partial<Call>): Promise<SubscriptionInfo>;
  pending(options: CallOptions & { state: "parked" }): AsyncIterable<PendingRow>;
  pullWith(options: PullOptions, more: Partial<Call>): Promise<Lease<T>[]>;
  ackWith(acks: Ack | readonly Ack[], options: AckOptions, more: Partial<Call>): Promise<AckResult>;
}

interface Held {
  lost: AbortController;
  /** From here on, a renewal may find the lease ended by our own ack. */
  acking: boolean;
  /** The longest time for which the event loop did not run. */
  blockedMs: number;
  renewals: number;
}

/** Short, so that shutdown can wait for the answer. Aborting a pull could lose leases that were just granted. */
const PULL_WAIT_MS = 1000;
const IDLE_WAIT_MS = 100;
/** A tenth of the shortest lease. */
const RENEW_CHECK_MS = 100;
/** For so long, a call tries again by itself, and nothing is reported. */
const ACK_RETRY_MS = 1000;
const ACK_PAUSE_MS_MAX = 4000;
const REPORT_AGAIN_MS = 60_000;

/** It refuses a handler's appends until someone makes room. Running the handler again would not help. */
function lacksRoom(error: unknown): boolean {
  return ["quota-exceeded", "disk-full", "too-many-streams", "overloaded"].some((code) => hasCode(error, code));
}

const isOutage = ({ code, status }: CairnError) =>
  ["unreachable", "bad-answer", "wrong-port"].includes(code) || [408, 421, 429, 502, 503, 504].includes(status ?? 0);

type Snapshot = <R>(run: () => R) => R;
const storage = builtin<{ AsyncLocalStorage: { snapshot(): Snapshot } }>("node:async_hooks")?.AsyncLocalStorage;

let processName: string | undefined;

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === "object" && value !== null;

/** False for what a handler may return by chance, such as a receipt, a stream or a record that it has read. */
function isMeantAsAppend(value: unknown): boolean {
  if (!isObject(value)) return false;
  if ("appends" in value || isObject(value.append)) return true;
  if ("offset" in value && value.timestamp instanceof Date) return false;
  return "stream" in value && ["records", "record", "values", "value"].some((name) => name in value);
}

/** After `return items.map(async ...)`, the job is not done yet. Waits for all, so that no retry overlaps them. */
async function finished(returned: unknown): Promise<unknown> {
  const result = await returned;
  if (!Array.isArray(result) || !result.some((one) => kindOf(one) === "Promise")) return result;
  await Promise.allSettled(result);
  return Promise.all(result);
}

/** Throws if the result shows that the handler has not done its job, as after `return` in place of `throw`. */
function checkSucceeded(result: unknown): void {
  for (const one of [result].flat()) {
    if (one instanceof Error || kindOf(one) === "Error") throw one;
    if (typeof one === "function" && one.prototype instanceof Error)
      throw new TypeError(`the handler returned a class: write throw new ${one.name}(...)`);
  }
  if (kindOf(result).endsWith("Generator"))
    throw new TypeError("the handler returned a generator, which nothing runs: use a plain or async function");
}

function appendsOf(result: unknown): readonly Append[] {
  if (isObject(result) && "appends" in result) {
    checkFields("a handler's result", result, ["appends"]);
    const appends = result.appends ?? [];
    if (Array.isArray(appends)) return appends as Append[];
  }
  if (![result].flat(2).some(isMeantAsAppend)) return [];
  throw new TypeError("a handler must return { appends: [{ stream, records: [{ value }] }] }");
}

function textOf(error: unknown): string {
  try {
    // Nodes keep 512 bytes, and refuse half a surrogate pair.
    return new TextDecoder().decode(new TextEncoder().encode(String(error).slice(0, 512)));
  } catch {
    return "an error without text";
  }
}

/** @internal */
export class Worker<T> {
  readonly #subscription: JobSource<T>;
  readonly #handler: Handler<T>;
  readonly #options: WorkOptions;
  readonly #limit: TimeLimit;
  readonly #acks = new SharedAcks((acks) => this.#subscription.ackWith(acks, {}, { retryForMs: ACK_RETRY_MS }));
  readonly #held = new Map<string, Held>();
  readonly #stop = new AbortController();
  #failure: { error: unknown } | undefined;
  #leaseMs = 0;
  /** When an ack last reported that it waits, by the error's code. */
  readonly #reportedAt = new Map<string, number>();
  /** Records to ask for in a lease. */
  #records: number;

  constructor(subscription: JobSource<T>, handler: Handler<T>, options: WorkOptions) {
    const known = ["signal", "concurrency", "records", "maxTimeMs", "untilIdle", "worker", "onError"];
    checkFields("options", options, known);
    checkRange("concurrency", options.concurrency ?? 1, 1, 1000);
    if (typeof handler !== "function") throw new TypeError("the handler is not a function");
    this.#subscription = subscription;
    // Otherwise what one job stores with AsyncLocalStorage's enterWith() would stay for the next.
    const inCallersContext = storage?.snapshot();
    this.#handler = inCallersContext ? (...job) => inCallersContext(() => handler(...job)) : handler;
    this.#options = options;
    this.#limit = new TimeLimit(options.maxTimeMs);
    this.#records = options.records ?? 1;
  }

  async run(): Promise<void> {
    const stop = this.#stop.signal;
    const unwatch = onAbort(this.#options.signal, () => this.#stop.abort());
    const worker = this.#options.worker || (processName ??= `js-${randomId().slice(0, 12)}`);
    const running = new Set<Promise<void>>();
    const drained = new AbortController();
    let renewing: Promise<void> | undefined;
    let wake = () => {};
    const watching = this.#watchEventLoop(drained.signal);
    try {
      const { settings, warning } = await this.#learnLeaseMs(stop, { awaitsRestore: true });
      // Only the warning about a topic's partitions. It is normal for a worker to start before its streams exist.
      if (warning?.includes(`${settings.stream}~`)) console.warn(`subscription ${this.#subscription.name}: ${warning}`);
      renewing = this.#renew(drained.signal);
      const { untilIdle } = this.#options;
      for (let wasEmpty = false; !stop.aborted; ) {
        const leases = (this.#options.concurrency ?? 1) - running.size;
        if (leases === 0) {
          await new Promise<void>((resolve) => (wake = resolve));
          continue;
        }
        await this.#limit.check(this.#options.concurrency ?? 1);
        const isSettled = untilIdle && wasEmpty && running.size === 0 && (await this.#allParked(stop));
        const wanted = { leases, records: this.#records, waitMs: untilIdle ? IDLE_WAIT_MS : PULL_WAIT_MS, worker };
        const pulled = await this.#subscription.pullWith(wanted, { retryForMs: Infinity, stop });
        wasEmpty = pulled.length === 0;
        if (isSettled && wasEmpty) break;
        for (const lease of pulled) {
          const task: Promise<void> = this.#hold(lease).then(() => {
            running.delete(task);
            wake();
          });
          running.add(task);
        }
      }
    } catch (error) {
      if (!stop.aborted) this.#fail(error);
    }
    await Promise.all(running);
    drained.abort();
    await Promise.all([renewing, watching]);
    unwatch();
    if (this.#failure) throw this.#failure.error;
  }

  async #allParked(signal: AbortSignal): Promise<boolean> {
    try {
      const { leased, delayed, lagRecords, blocked } = await this.#subscription.describe({ signal });
      if (leased > 0 || delayed > 0 || lagRecords === null) return false;
      // Only the lag shows a record on its way to the dead letters, and those that wait behind it.
      let parked = 0;
      const rows = this.#subscription.pending({ state: "parked", signal });
      for await (const row of rows) parked += row.endOffset - row.offset;
      return blocked || lagRecords <= parked;
    } catch (error) {
      if (error instanceof CairnError && isOutage(error)) return false;
      throw error;
    }
  }

  #fail(error: unknown): void {
    this.#failure ??= { error };
    this.#stop.abort();
  }

  #report(error: unknown, record?: StreamRecord): void {
    try {
      const place = record ? `, ${record.stream} at ${record.offset}` : "";
      if (this.#options.onError) this.#options.onError(error, record);
      else console.error("%s", `subscription ${this.#subscription.name}${place}:`, error);
    } catch (thrown) {
      this.#fail(thrown);
    }
  }

  // A lease's `expires` is of no use here: this machine's clock may differ from the cluster's.
  async #learnLeaseMs(signal: AbortSignal, more: Partial<Call> = {}): Promise<SubscriptionInfo> {
    const about = await this.#subscription.describeWith({ signal }, more);
    this.#leaseMs = about.settings.leaseMs;
    return about;
  }

  async #watchEventLoop(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const dueAt = now() + RENEW_CHECK_MS;
      await sleep(RENEW_CHECK_MS, signal);
      for (const held of this.#held.values()) held.blockedMs = Math.max(held.blockedMs, now() - dueAt);
    }
  }

  #withCause(error: unknown, { blockedMs }: Held): unknown {
    if (!hasCode(error, "lease-lost") || blockedMs <= this.#leaseMs / 4) return error;
    const cause = `the event loop was blocked for ${Math.round(blockedMs)} ms, so it could not be renewed`;
    const advice = "Move blocking calls out of the handler, to a worker thread, or raise leaseMs";
    return new CairnError(error.code, `the lease has ended: ${cause}. ${advice}`, error);
  }

  async #renew(signal: AbortSignal): Promise<void> {
    for (let dueAt = 0; !signal.aborted; await sleep(RENEW_CHECK_MS, signal)) {
      if (this.#held.size === 0) dueAt = now() + this.#leaseMs / 4;
      if (now() < dueAt) continue;
      const leaseMs = this.#leaseMs;
      dueAt = now() + leaseMs / 4;
      const acks = Array.from(this.#held.keys(), (lease): Ack => ({ lease, action: "extend", leaseMs }));
      try {
        // A node that hangs must not use up the leases.
        const requestTimeoutMs = Math.min(Math.max(leaseMs / 4, 1000), 15_000);
        const { lost } = await this.#subscription.ackWith(acks, { signal }, { requestTimeoutMs });
        for (const held of acks.map(({ lease }) => this.#held.get(lease))) if (held) ++held.renewals;
        for (const held of lost.map((lease) => this.#held.get(lease))) {
          if (held?.acking === false) held.lost.abort(new CairnError("lease-lost", "the lease has ended"));
        }
      } catch (error) {
        if (!signal.aborted) this.#report(error);
      }
    }
  }

  /** Never rejects. */
  async #hold(lease: Lease<T>): Promise<void> {
    const held = { lost: new AbortController(), acking: false, blockedMs: 0, renewals: 0 };
    this.#held.set(lease.lease, held);
    try {
      await this.#process(lease, held);
    } catch (error) {
      this.#report(this.#withCause(error, held), lease.records[0]);
      // The cause may be that someone has shortened the leases.
      if (hasCode(error, "lease-lost")) await this.#learnLeaseMs(this.#stop.signal).catch(() => {});
    }
    this.#held.delete(lease.lease);
  }

  /** Repeats an ack while waiting can help. The lease is renewed meanwhile, so its handlers need not run again. */
  async #insist(ack: Ack, held: Held, record?: StreamRecord, appends?: readonly Append[]): Promise<AckResult> {
    const stop = this.#stop.signal;
    const options = { appends, idempotencyKey: appends && randomId() };
    let [isLast, inDoubt] = [false, false];
    let silentSince: number | undefined; // in renewals
    for (let pauseMs = 250; ; pauseMs = Math.min(2 * pauseMs, ACK_PAUSE_MS_MAX)) {
      try {
        const result = await (!appends && !isLast && this.#subscription.sharesRequests
          ? this.#acks.send(ack)
          : this.#subscription.ackWith(ack, options, isLast ? {} : { retryForMs: ACK_RETRY_MS }));
        return { ...result, repeated: result.repeated || inDoubt };
      } catch (error) {
        if (!(error instanceof CairnError)) throw error;
        const waitsForRoom = appends !== undefined && lacksRoom(error);
        if (waitsForRoom ? stop.aborted : isLast || !isOutage(error)) throw error;
        inDoubt ||= error.outcome === "unknown";
        silentSince = ["unreachable", "bad-answer"].includes(error.code) ? (silentSince ?? held.renewals) : undefined;
        if (now() - (this.#reportedAt.get(error.code) ?? -Infinity) >= REPORT_AGAIN_MS) {
          this.#reportedAt.set(error.code, now());
          const text = `the ack waits, and keeps its lease and results: ${error.message}`;
          this.#report(new CairnError(error.code, text, error), record);
        }
        await sleep(pauseMs * (0.5 + Math.random() / 2), stop);
        // If renewals get answers and this does not, something on the way refuses it.
        isLast = !waitsForRoom && (stop.aborted || held.renewals > (silentSince ?? Infinity));
      }
    }
  }

  async #process({ lease, records, attempt }: Lease<T>, held: Held): Promise<void> {
    const { signal } = held.lost;
    const settle = async (ack: Omit<Ack, "lease">, appends?: readonly Append[]) => {
      signal.throwIfAborted();
      held.acking = true;
      const { lost, repeated } = await this.#insist({ lease, ...ack }, held, records[0], appends);
      if (lost.length > 0 && !repeated) throw new CairnError("lease-lost", "the lease ended before its ack");
    };
    for (const [index, record] of records.entries()) {
      signal.throwIfAborted();
      if (this.#stop.signal.aborted) return settle({ nextOffset: record.offset });
      try {
        const result = await this.#limit.run((own) => finished(this.#handler(record, { attempt, signal: own })), signal);
        checkSucceeded(result);
        const appends = appendsOf(result);
        if (appends.length === 0) continue;
        // The next record's handler must see these appends. Their ack ends the lease and gives the
        // rest back, so ask for less from now on.
        this.#records = index + 1;
        return await settle({ nextOffset: record.offset + 1 }, appends);
      } catch (error) {
        signal.throwIfAborted();
        if (held.acking && lacksRoom(error)) {
          // The worker stops. That is not the record's fault, so it goes back without using an attempt.
          this.#report(error, record);
          await this.#subscription.ackWith({ lease, nextOffset: record.offset }, {}, { retryForMs: ACK_RETRY_MS });
          return;
        }
        if (held.acking && error instanceof CairnError && (error.outcome === "unknown" || error.code === "lease-lost"))
          throw error;
        if (error instanceof Delay)
          return settle({ action: "delay", nextOffset: record.offset, delayMs: error.delayMs });
        this.#report(error, record);
        const action = error instanceof GiveUp ? "dead" : "retry";
        const delayMs = error instanceof RetryLater ? error.delayMs : undefined;
        return settle({ action, nextOffset: record.offset, delayMs, error: textOf(error) });
      }
    }
    this.#records = Math.min(this.#records * 2, this.#options.records ?? 1);
    return settle({});
  }
}
