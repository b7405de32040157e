import { CairnError, checkFields, checkRange } from "./errors.js";
import type { CallOptions } from "./options.js";
import { encodeRecord, type Receipt, type RecordFields } from "./records.js";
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
  records: string[];
  size: number;
  /** A call waits for it, and so learns of a failure up to here. */
  awaited?: true;
  /** The offset of its first record. */
  stored: Promise<number>;
}

const BATCH_SIZE = 1 << 20;

/**
 * Appends single records to one stream in batches, each once and in the order of the calls.
 * If a batch fails for good, the producer stops, so that the stream has no gap.
 */
export class Producer<T = unknown> {
  readonly #store: (records: string[]) => Promise<Receipt>;
  readonly #limits: Required<Omit<ProducerOptions, "signal">>;
  readonly #strict: boolean;
  /** Batches that are not settled, oldest first. Only the first may be in flight. */
  readonly #queue: Batch[] = [];
  /** The last of them, until it is sent. */
  #open: Batch | undefined;
  #size = 0;
  #storedCount = 0;
  #linger = new AbortController();
  #failure: { error: unknown } | undefined;

  /** @internal */
  constructor(store: (records: string[]) => Promise<Receipt>, options: ProducerOptions, strict: boolean) {
    checkFields("options", options, ["signal", "batchRecords", "lingerMs", "queueBytes"]);
    const { batchRecords = 10_000, lingerMs = 0, queueBytes = 16 << 20 } = options;
    checkRange("batchRecords", batchRecords, 1, 100_000);
    checkRange("lingerMs", lingerMs, 0, 3_600_000);
    checkRange("queueBytes", queueBytes, 0, Number.MAX_SAFE_INTEGER);
    this.#store = store;
    this.#strict = strict;
    this.#limits = { batchRecords, lingerMs, queueBytes };
  }

  /** How many records are known to be stored. They are always the first ones. */
  get stored(): number {
    return this.#storedCount;
  }

  /** Queues a record, and resolves when the queue has room for the next. Call flush() at the end. */
  async send(value: T, fields: RecordFields = {}): Promise<void> {
    if (this.#failure) throw this.#failure.error;
    this.#enqueue(value, fields);
    while (this.#size > this.#limits.queueBytes) await this.#settled(this.#queue[0]);
  }

  /** Queues a record, and resolves with its offset when it is stored. The error is about this record. */
  async append(value: T, fields: RecordFields = {}): Promise<number> {
    const batch = this.#enqueue(value, fields);
    batch.awaited = true;
    const index = batch.records.length - 1;
    return (await batch.stored) + index;
  }

  /** Resolves when all records that are queued so far are stored. */
  flush(): Promise<void> {
    return this.#settled(this.#queue.at(-1));
  }

  /** Throws the error of the first batch that failed, because only that one may be stored. */
  async #settled(batch: Batch | undefined): Promise<void> {
    this.#linger.abort();
    if (batch) batch.awaited = true;
    await batch?.stored.catch(() => {});
    if (this.#failure) throw this.#failure.error;
  }

  #enqueue(value: T, fields: RecordFields): Batch {
    checkFields("options", fields, ["key", "headers"]);
    const record = encodeRecord({ value, key: fields.key, headers: fields.headers }, this.#strict);
    let batch = this.#open;
    if (!batch || batch.records.length >= this.#limits.batchRecords || batch.size + record.length > BATCH_SIZE) {
      const previous = this.#queue.at(-1);
      if (previous) this.#linger.abort();
      else this.#linger = new AbortController();
      const turn = previous?.stored.catch(() => {}) ?? sleep(this.#limits.lingerMs, this.#linger.signal);
      const added: Batch = { records: [], size: 0, stored: turn.then(() => this.#send(added)) };
      added.stored.catch(() => {}); // send() and flush() report it
      this.#queue.push((this.#open = batch = added));
    }
    batch.records.push(record);
    batch.size += record.length;
    this.#size += record.length;
    return batch;
  }

  async #send(batch: Batch): Promise<number> {
    if (this.#open === batch) this.#open = undefined;
    try {
      if (this.#failure) {
        const details = { outcome: "rejected", cause: this.#failure.error } as const;
        throw new CairnError("producer-stopped", "not sent, because an earlier batch failed", details);
      }
      const { offset } = await this.#store(batch.records);
      this.#storedCount += batch.records.length;
      return offset;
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
