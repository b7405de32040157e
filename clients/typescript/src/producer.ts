import { CairnError, checkFields, checkRange } from "./errors.js";
import { fromApi, stringify } from "./json.js";
import type { Link } from "./link.js";
import type { CallOptions } from "./options.js";
import { encodeRecord, hasLoneSurrogate, keyedCall, type Receipt, type RecordFields } from "./records.js";
import { sleep } from "./waiting.js";

export interface ProducerOptions extends CallOptions {
  /** Default 10,000, at most 100,000. A batch also ends at about 1 MiB. */
  batchRecords?: number;
  /** How long the first record waits for others. Default 0: a batch fills while the previous one is sent. */
  lingerMs?: number;
  /** send() waits while more than about this much is not stored yet. Default 16 MiB. */
  queueBytes?: number;
}

interface Batch {
  /** Chosen at once, because a test may end before its records are sent. */
  link: Link;
  /** The records of each stream. */
  parts: Map<string, string[]>;
  count: number;
  size: number;
  /** A call waits for it, and so learns of a failure up to here. */
  awaited?: true;
  /** The offset of its first record in each stream. */
  stored: Promise<Map<string, number>>;
}

type Store = (parts: Map<string, string[]>, link: Link) => Promise<Receipt[]>;

const BATCH_SIZE = 1 << 20;
const BATCH_STREAMS_MAX = 1000;

/**
 * Appends single records to one stream in batches, each once and in the order of the calls.
 * If a batch fails for good, the producer stops, so that the stream has no gap.
 */
export class Producer<T = unknown> {
  readonly #stream: string;
  readonly #store: Store;
  readonly #limits: Required<Omit<ProducerOptions, "signal">>;
  readonly #link: Link;
  /** Batches that are not settled, oldest first. Only the first may be in flight. */
  readonly #queue: Batch[] = [];
  /** The last of them, until it is sent. */
  #open: Batch | undefined;
  #size = 0;
  #storedCount = 0;
  #linger = new AbortController();
  #failure: { error: unknown } | undefined;
  #closed = false;

  /** @internal */
  constructor(stream: string, store: Store, options: ProducerOptions, link: Link) {
    checkFields("options", options, ["signal", "batchRecords", "lingerMs", "queueBytes"]);
    const { batchRecords = 10_000, lingerMs = 0, queueBytes = 16 << 20 } = options;
    checkRange("batchRecords", batchRecords, 1, 100_000);
    checkRange("lingerMs", lingerMs, 0, 3_600_000);
    checkRange("queueBytes", queueBytes, 0, Number.MAX_SAFE_INTEGER);
    this.#stream = stream;
    this.#store = store;
    this.#link = link;
    this.#limits = { batchRecords, lingerMs, queueBytes };
  }

  /** How many records are known to be stored. They are always the first ones. */
  get stored(): number {
    return this.#storedCount;
  }

  /** Queues a record, and resolves when the queue has room for the next. Call flush() at the end. */
  send(value: T, fields: RecordFields = {}): Promise<void> {
    return this.sendTo(this.#stream, value, fields);
  }

  /** @internal */
  async sendTo(stream: string, value: T, fields: RecordFields): Promise<void> {
    if (this.#failure) throw this.#failure.error;
    this.#enqueue(stream, value, fields);
    while (this.#size > this.#limits.queueBytes) await this.#settled(this.#queue[0]);
  }

  /** Queues a record, and resolves with its offset when it is stored. The error is about this record. */
  append(value: T, fields: RecordFields = {}): Promise<number> {
    return this.appendTo(this.#stream, value, fields);
  }

  /** @internal */
  async appendTo(stream: string, value: T, fields: RecordFields): Promise<number> {
    const batch = this.#enqueue(stream, value, fields);
    batch.awaited = true;
    const index = batch.parts.get(stream)!.length - 1;
    return (await batch.stored).get(stream)! + index;
  }

  /** Resolves when all records that are queued so far are stored. */
  flush(): Promise<void> {
    return this.#settled(this.#queue.at(-1));
  }

  /** Flushes, and takes no more records. */
  close(): Promise<void> {
    this.#closed = true;
    return this.flush();
  }

  /** Throws the error of the first batch that failed, because only that one may be stored. */
  async #settled(batch: Batch | undefined): Promise<void> {
    this.#linger.abort();
    if (batch) batch.awaited = true;
    await batch?.stored.catch(() => {});
    if (this.#failure) throw this.#failure.error;
  }

  #enqueue(stream: string, value: T, fields: RecordFields): Batch {
    if (this.#closed) throw new CairnError("producer-stopped", "the producer is closed", { outcome: "rejected" });
    if (typeof stream !== "string") throw new TypeError("the first argument is the stream's name, a string");
    checkFields("options", fields, ["key", "headers"]);
    const record = encodeRecord({ value, key: fields.key, headers: fields.headers }, this.#link.strict);
    if (hasLoneSurrogate(record)) {
      const message = "the record has a lone surrogate, such as half of an emoji: use toWellFormed() on its strings";
      throw new CairnError("invalid-argument", message, { outcome: "rejected" });
    }
    const link = this.#link.pinned();
    let batch = this.#open;
    const isFull = ({ count, parts, size }: Batch) =>
      count >= this.#limits.batchRecords || parts.size >= BATCH_STREAMS_MAX || size + record.length > BATCH_SIZE;
    if (!batch || isFull(batch) || batch.link !== link) {
      const previous = this.#queue.at(-1);
      if (previous) this.#linger.abort();
      else this.#linger = new AbortController();
      const turn = previous?.stored.catch(() => {}) ?? sleep(this.#limits.lingerMs, this.#linger.signal);
      const added: Batch = { link, parts: new Map(), count: 0, size: 0, stored: turn.then(() => this.#send(added)) };
      added.stored.catch(() => {}); // send() and flush() report it
      this.#queue.push((this.#open = batch = added));
    }
    if (!batch.parts.get(stream)?.push(record)) batch.parts.set(stream, [record]);
    ++batch.count;
    batch.size += record.length;
    this.#size += record.length;
    return batch;
  }

  async #send(batch: Batch): Promise<Map<string, number>> {
    if (this.#open === batch) this.#open = undefined;
    try {
      if (this.#failure) {
        const details = { outcome: "rejected", cause: this.#failure.error } as const;
        throw new CairnError("producer-stopped", "not sent, because an earlier batch failed", details);
      }
      const receipts = await this.#store(batch.parts, batch.link);
      this.#storedCount += batch.count;
      return new Map(receipts.map(({ stream, offset }) => [stream, offset]));
    } catch (error) {
      // The program may end without another call.
      if (!this.#failure && !this.#queue.some((one) => one.awaited))
        console.error(`cairn: a producer has stopped after ${this.#storedCount} stored records: ${String(error)}`);
      this.#failure ??= { error };
      throw error;
    } finally {
      this.#queue.shift();
      this.#size -= batch.size;
    }
  }
}

/** As Producer, but each record names its stream. A batch is one atomic append. */
export class LogProducer<T = unknown> {
  readonly #producer: Producer<T>;

  /** @internal */
  constructor(link: Link, options: ProducerOptions) {
    const store: Store = async (parts, pinned) => {
      const appends = [...parts].map(([name, all]) => `{"stream":${stringify(name)},"records":[${all.join()}]}`);
      const call = keyedCall("/v1/append", `{"appends":[${appends.join()}]}`, { signal: options.signal });
      return (await pinned.call<{ appends: object[] }>(call)).body.appends.map(fromApi<Receipt>);
    };
    this.#producer = new Producer("", store, options, link);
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
