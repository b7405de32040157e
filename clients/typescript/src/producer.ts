import { Batch, encodeParts, type Parts } from "./batch.js";
import { CairnError, checkFields, checkRange } from "./errors.js";
import type { Call, Link } from "./link.js";
import type { CallOptions } from "./options.js";
import { checkRecord } from "./record_checks.js";
import { encodeRecord, hasLoneSurrogate, keyedCall, type RecordFields } from "./records.js";
import { byteLength } from "./runtime.js";
import { now, sleep } from "./waiting.js";

export interface ProducerOptions extends CallOptions {
  /** Default 10,000, at most 100,000. A batch also ends at 1 MB. */
  batchRecords?: number;
  /** How long the first record waits for others. Default 0: a batch fills while the previous one is sent. */
  lingerMs?: number;
  /** send() waits while more than about this much is not stored yet. Default 16 MiB. */
  queueBytes?: number;
}

/** A call that waits until an entry is stored. */
interface Waiter {
  call: "send" | "append" | "flush" | "close";
  /** When it first saw the present outage. */
  failingSince?: number | undefined;
  resolve(offset: number): void;
  reject(error: unknown): void;
}

interface Entry {
  stream: string;
  /** Empty for a flush. */
  record: string;
  bytes: number;
  /** Chosen at once, because a test may end before its records are sent. */
  link: Link;
  waiter: Waiter | undefined;
  isStored?: true;
}

/** With its envelope, a batch stays below the 1 MiB that nginx takes. */
const BATCH_BYTES_MAX = 1_000_000;
const BATCH_STREAMS_MAX = 1000;
const PART_BYTES = '{"stream":"","records":[]},'.length;
/** Refusals that a part of a batch may not get. */
const ABOUT_RECORDS = [400, 403, 404, 409, 413];

const stopped = (message: string, cause?: unknown) =>
  new CairnError("producer-stopped", message, { outcome: "rejected", cause });

/**
 * Appends single records to one stream in batches, each once and in the order of the calls. It waits out any outage.
 * If a node refuses a record, the producer stops, so that the stream has no gap.
 */
export class Producer<T = unknown> {
  readonly #stream: string;
  readonly #callOf: (parts: Parts) => Call;
  readonly #limits: Required<Omit<ProducerOptions, "signal">>;
  readonly #link: Link;
  readonly #giveUp = new AbortController();
  readonly #patience: Partial<Call>;
  /** What is not stored yet, oldest first. It begins with the batch in flight. */
  readonly #queue: Entry[] = [];
  readonly #waiters = new Set<Waiter>();
  /** Calls of send() that wait for room. */
  readonly #blocked: (() => void)[] = [];
  /** Those that have taken a record. */
  readonly #partitions = new Set<string>();
  #bytes = 0;
  /** The limits for the next batch, and for all. */
  #batchBytes = BATCH_BYTES_MAX;
  #proxyBytes = BATCH_BYTES_MAX;
  #storedCount = 0;
  /** Ends the lingering. Set while the queue is being sent. */
  #hurry: AbortController | undefined;
  #last: { link: Link; trace: Call } | undefined;
  #failingSince: number | undefined;
  /** Set once the batch in flight has failed for `retryForMs`. */
  #outage: CairnError | undefined;
  #failure: { error: unknown } | undefined;
  #closed = false;

  /** @internal */
  constructor(stream: string, callOf: (parts: Parts) => Call, options: ProducerOptions, link: Link) {
    checkFields("options", options, ["signal", "batchRecords", "lingerMs", "queueBytes"]);
    const { batchRecords = 10_000, lingerMs = 0, queueBytes = 16 << 20 } = options;
    checkRange("batchRecords", batchRecords, 1, 100_000);
    checkRange("lingerMs", lingerMs, 0, 3_600_000);
    checkRange("queueBytes", queueBytes, 0, Number.MAX_SAFE_INTEGER);
    this.#stream = stream;
    this.#callOf = callOf;
    this.#link = link;
    this.#limits = { batchRecords, lingerMs, queueBytes };
    this.#patience = { signal: options.signal, stop: this.#giveUp.signal, onOutage: (error) => this.#onOutage(error) };
  }

  /** True once it has given up. A flush() that only runs out of time leaves it false. */
  get hasStopped(): boolean {
    return this.#failure !== undefined;
  }

  /** How many records are known to be stored. They are always the first ones. */
  get stored(): number {
    return this.#storedCount;
  }

  /**
   * Queues a record, and resolves when the queue has room for the next, or when a record over 1 MB is stored. Call
   * flush() at the end. An invalid name, key or header fails only this call, and so does the refusal of a record over
   * 1 MB.
   */
  send(value: T, fields: RecordFields = {}): Promise<void> {
    return this.sendTo(this.#stream, value, fields);
  }

  /** @internal */
  async sendTo(stream: string, value: T, fields: RecordFields): Promise<void> {
    if (this.#failure) throw this.#failure.error;
    const entry = this.#entryOf(stream, value, fields);
    // Only a node knows a stream's limit, and a topic's partitions. If the caller hears of a refusal, we can go on.
    const isDoubtful = entry.bytes > BATCH_BYTES_MAX || (stream.includes("~") && !this.#partitions.has(stream));
    if (isDoubtful) return void (await this.#untilStored(entry, "send"));
    this.#enqueue(entry);
    if (this.#bytes <= this.#limits.queueBytes) return;
    await new Promise<void>((resolve) => this.#blocked.push(resolve));
    if (!entry.isStored) this.#throwIfStopped();
  }

  /** Queues a record, and waits as flush() does. Resolves with its offset. The error is about this record. */
  append(value: T, fields: RecordFields = {}): Promise<number> {
    return this.appendTo(this.#stream, value, fields);
  }

  /** @internal */
  async appendTo(stream: string, value: T, fields: RecordFields): Promise<number> {
    const entry = this.#entryOf(stream, value, fields);
    if (this.#failure) throw stopped("not sent, because an earlier batch failed", this.#failure.error);
    // Calls that run out of time leave their records in the queue, which must not grow for the whole outage.
    if (this.#outage && this.#bytes > this.#limits.queueBytes) {
      const { code, message } = this.#outage;
      throw new CairnError(code, `the producer's queue is full: ${message}`, { outcome: "rejected" });
    }
    return this.#untilStored(entry, "append");
  }

  /**
   * Resolves when all records that are queued so far are stored. After an outage of `retryForMs`, it fails with the
   * outcome `unknown`, but the producer keeps trying.
   */
  flush(): Promise<void> {
    return this.#flush("flush");
  }

  /** Flushes, and takes no more records. If the flush fails, the producer gives up the rest. */
  close(): Promise<void> {
    this.#closed = true;
    return this.#flush("close");
  }

  async #flush(call: Waiter["call"]): Promise<void> {
    this.#throwIfStopped();
    const link = this.#queue.at(-1)?.link;
    if (link) await this.#untilStored({ stream: "", record: "", bytes: 0, link, waiter: undefined }, call);
  }

  #throwIfStopped(): void {
    if (this.#failure) throw this.#failure.error;
  }

  #entryOf(stream: string, value: T, fields: RecordFields): Entry {
    if (this.#closed) throw stopped("the producer is closed");
    checkRecord(stream, fields);
    const record = encodeRecord({ value, key: fields.key, headers: fields.headers }, this.#link.strict);
    if (hasLoneSurrogate(record)) {
      const message = "the record has a lone surrogate, such as half of an emoji: use toWellFormed() on its strings";
      throw new CairnError("invalid-argument", message, { outcome: "rejected" });
    }
    return { stream, record, bytes: byteLength(record), link: this.#link.pinned(), waiter: undefined };
  }

  #untilStored(entry: Entry, call: Waiter["call"]): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#waiters.add((entry.waiter = { call, resolve, reject }));
      this.#enqueue(entry);
    });
  }

  #enqueue(entry: Entry): void {
    this.#queue.push(entry);
    this.#bytes += entry.bytes;
    if (!this.#hurry) void this.#sendAll((this.#hurry = new AbortController()).signal);
    const { batchRecords, queueBytes } = this.#limits;
    const isDue = this.#queue.length >= batchRecords || this.#bytes > Math.min(this.#batchBytes, queueBytes);
    const isAwaited = entry.waiter !== undefined && entry.waiter.call !== "append";
    if ((isDue || isAwaited) && !this.#hurry.signal.aborted) this.#hurry.abort("due");
  }

  /** Never rejects. */
  async #sendAll(hurry: AbortSignal): Promise<void> {
    await sleep(this.#limits.lingerMs, hurry);
    while (this.#queue.length > 0) {
      const { parts, length, count, bytes } = this.#nextBatch();
      try {
        this.#settle(length, count > 0 ? await this.#store(parts) : new Map());
        this.#storedCount += count;
        this.#batchBytes = Math.min(2 * this.#batchBytes, this.#proxyBytes);
      } catch (error) {
        const isRefusal = error instanceof CairnError && error.outcome === "rejected";
        const isAboutRecords = isRefusal && error.code !== "bad-answer" && ABOUT_RECORDS.includes(error.status ?? 0);
        const { waiter } = this.#queue[0]!;
        // Smaller batches pass a proxy's limit, or store all that comes before a bad record.
        if (isAboutRecords && count > 1) {
          this.#batchBytes = bytes / 2;
          if (!error.facts.requestId) this.#proxyBytes = this.#batchBytes; // no node has refused it
        } else if (isAboutRecords && waiter?.call === "send") {
          waiter.reject(error);
          this.#settle(1, new Map());
        } else this.#stop(error, length);
      }
      this.#failingSince = this.#outage = undefined;
      if (this.#bytes <= this.#limits.queueBytes) for (const wake of this.#blocked.splice(0)) wake();
    }
    this.#hurry = undefined;
  }

  /** `length` counts the entries of the queue that it covers, and `count` their records. */
  #nextBatch(): { parts: Parts; length: number; count: number; bytes: number } {
    const parts: Parts = new Map();
    let [length, count, bytes] = [0, 0, 0];
    for (const { stream, record, link, bytes: own } of this.#queue) {
      if (count === 0 && !record) return { parts, length: 1, count, bytes };
      const part = parts.get(stream);
      const more = own + (part ? 1 : stream.length + PART_BYTES);
      const isFull = count >= this.#limits.batchRecords || parts.size >= BATCH_STREAMS_MAX;
      if (count > 0 && (isFull || bytes + more > this.#batchBytes || link !== this.#queue[0]!.link)) break;
      ++length;
      if (!record) continue;
      if (part) part.push(record);
      else parts.set(stream, [record]);
      ++count;
      bytes += more;
    }
    return { parts, length, count, bytes };
  }

  async #store(parts: Parts): Promise<Map<string, number>> {
    const { link } = this.#queue[0]!;
    const batch = new Batch(link, parts, this.#callOf(parts), this.#patience);
    const offsets = await batch.store(this.#last?.link === link ? this.#last.trace : undefined);
    for (const name of offsets.keys()) if (name.includes("~")) this.#partitions.add(name);
    this.#last = { link, trace: batch.trace };
    if (this.#failingSince !== undefined) for (const waiter of this.#waiters) waiter.failingSince = undefined;
    return offsets;
  }

  /** Removes the first entries. `offsets` has the first one of each stream. */
  #settle(length: number, offsets: Map<string, number>): void {
    for (const entry of this.#queue.splice(0, length)) {
      const { stream, bytes, waiter } = entry;
      this.#bytes -= bytes;
      if (this.#blocked.length > 0) entry.isStored = true;
      if (this.#waiters.size === 0) continue;
      const offset = offsets.get(stream) ?? 0;
      offsets.set(stream, offset + 1);
      if (waiter && this.#waiters.delete(waiter)) waiter.resolve(offset);
    }
  }

  #onOutage(error: CairnError): void {
    const [moment, { retryForMs }] = [now(), this.#link];
    if (!this.#outage && moment - (this.#failingSince ??= moment) >= retryForMs) {
      this.#outage = error;
      console.warn(`cairn: a producer is still retrying, and keeps its records queued: ${error.message}`);
    }
    for (const waiter of this.#waiters) {
      if (waiter.call === "send" || moment - (waiter.failingSince ??= moment) < retryForMs) continue;
      if (waiter.call === "close") return this.#giveUp.abort();
      this.#waiters.delete(waiter);
      const message = `not stored yet, but the producer keeps trying: ${error.message}`;
      waiter.reject(new CairnError(error.code, message, { status: error.status, outcome: "unknown", cause: error }));
    }
  }

  /** `error` is about the first `length` entries. Only they may be stored. */
  #stop(error: unknown, length: number): void {
    // The program may end without another call.
    if (this.#waiters.size + this.#blocked.length === 0)
      console.error(`cairn: a producer has stopped after ${this.#storedCount} stored records: ${String(error)}`);
    this.#failure = { error };
    for (const [index, { waiter }] of this.#queue.splice(0).entries()) {
      const isLater = waiter?.call === "append" && index >= length;
      waiter?.reject(isLater ? stopped("not sent, because an earlier batch failed", error) : error);
    }
    this.#waiters.clear();
    this.#bytes = 0;
  }
}

/** As Producer, but each record names its stream. A batch is one atomic append. */
export class LogProducer<T = unknown> {
  readonly #producer: Producer<T>;

  /** @internal */
  constructor(link: Link, options: ProducerOptions) {
    this.#producer = new Producer("", (parts) => keyedCall("/v1/append", encodeParts(parts), {}), options, link);
  }

  get hasStopped(): boolean {
    return this.#producer.hasStopped;
  }

  get stored(): number {
    return this.#producer.stored;
  }

  send(stream: string, value: T, fields: RecordFields = {}): Promise<void> {
    return this.#producer.sendTo(stream, value, fields);
  }

  append(stream: string, value: T, fields: RecordFields = {}): Promise<number> {
    return this.#producer.appendTo(stream, value, fields);
  }

  flush(): Promise<void> {
    return this.#producer.flush();
  }

  close(): Promise<void> {
    return this.#producer.close();
  }
}
