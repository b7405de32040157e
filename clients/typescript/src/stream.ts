import type { Parts } from "./batch.js";
import { Cursor } from "./cursor.js";
import { type Decide, type DecideOptions, Decider, type Decision } from "./deciding.js";
import { checkFields } from "./errors.js";
import { fromApi } from "./json.js";
import { type Call, escaped, type Link } from "./link.js";
import type { CallOptions, QueryOptions } from "./options.js";
import { endable, lazily, READ_OPTIONS, type ReadOptions, readPages } from "./pages.js";
import { Producer, type ProducerOptions } from "./producer.js";
import { allowSharing, appendCall, decodeRecord, encodeRecord, receiptOf } from "./records.js";
import type { ApiRecord, NewRecord, Receipt, RecordFields, StreamRecord, Tombstone, WriteOptions } from "./records.js";

/** null: the default. For a limit, that is 0: none. */
export interface StreamSettings {
  retentionMs?: number | null;
  retentionBytes?: number | null;
  retentionRecords?: number | null;
  /** Delete the stream after this time without an append. */
  expireMs?: number | null;
  maxRecordBytes?: number | null;
  /** Keep only the latest record of each key. */
  compact?: boolean | null;
  compactLagMs?: number | null;
  compactWithinMs?: number | null;
  tombstoneMs?: number | null;
}

export interface StreamInfo {
  stream: string;
  streamId: number;
  lowestOffset: number;
  nextOffset: number;
  bytes: number;
  created: Date;
  lastAppend: Date | null;
  settings: StreamSettings;
  /** Below it, no key has two records. */
  compactedOffset?: number;
  /** Below it, tombstones may be gone. */
  purgedOffset?: number;
  /** Only while a Kafka transaction is open. Reads end here. */
  stableOffset?: number;
}

export interface AppendOptions extends WriteOptions {
  /** Store only if this is the stream's next offset. Else the error is `expected-offset-missed`. */
  expectedOffset?: number | undefined;
  /** Likewise, only if the stream has this id. 0: only if it does not exist. */
  expectedStreamId?: number | undefined;
  /** A missed condition leaves `idempotencyKey` unused, so that you can decide again and append with the same key. */
  retryConflicts?: boolean | undefined;
}

/** The conditions of a trim or a deletion are those of an append. */
export type RemoveOptions = Omit<AppendOptions, "idempotencyKey" | "retryConflicts">;

export interface StreamReadOptions extends ReadOptions {
  /** Fail with `stream-deleted` if the name now means another stream. Keep it with an offset that you save. */
  streamId?: number | undefined;
}

const REMOVE_OPTIONS = ["signal", "expectedOffset", "expectedStreamId"];
const APPEND_OPTIONS = [...REMOVE_OPTIONS, "idempotencyKey", "retryConflicts"];

function conditionHeaders({ expectedOffset, expectedStreamId }: RemoveOptions): Record<string, string> {
  const headers: Record<string, string> = {};
  if (expectedOffset !== undefined) headers["Cairn-Expected-Offset"] = String(expectedOffset);
  if (expectedStreamId !== undefined) headers["Cairn-Expected-Stream-Id"] = String(expectedStreamId);
  return headers;
}

const isPlainCondition = (value: unknown) => value === undefined || Number.isSafeInteger(value);

/** A handle on a name. The first append creates the stream. */
export class Stream<T = unknown> {
  readonly name: string;
  readonly #link: Link;
  readonly #path: string;

  /** @internal */
  constructor(link: Link, name: string) {
    this.name = name;
    this.#link = link;
    this.#path = `/v1/streams/${escaped(name)}`;
  }

  /** Stores one record, exactly once. It is durable when the promise resolves. */
  async append(value: T, options: AppendOptions & RecordFields = {}): Promise<Receipt> {
    if (typeof options !== "object")
      throw new TypeError("options: expected an object, as in stream(name).append(value, options)");
    checkFields("options", options, [...APPEND_OPTIONS, "key", "headers"]);
    const { key, headers, signal, idempotencyKey, expectedOffset, expectedStreamId, retryConflicts } = options;
    const ofBatch = { signal, idempotencyKey, expectedOffset, expectedStreamId, retryConflicts };
    return this.#store(this.#batchCall([encodeRecord({ value, key, headers }, this.#link.strict)], ofBatch));
  }

  /** Stores all of the records or none, exactly once. */
  async appendBatch(records: readonly (NewRecord<T> | Tombstone)[], options: AppendOptions = {}): Promise<Receipt> {
    const encoded = records.map((one) => encodeRecord(one, this.#link.strict));
    return this.#store(this.#batchCall(encoded, options));
  }

  /** As append(), but stores plain text instead of a JSON string. Only readers of the raw bytes see a difference. */
  async appendText(text: string, options: AppendOptions = {}): Promise<Receipt> {
    if (typeof text !== "string") throw new TypeError("the text is not a string");
    return this.#store(this.#appendCall("text/plain", text, options));
  }

  /**
   * Loads the stream, and appends the records that `decide` returns, once for each key. If another writer comes
   * between, `decide` runs again. What it throws is passed on. But if the request with this key is stored already,
   * this reports success, whatever `decide` would say now. Each new record gets the key as its header `cairn-request`.
   */
  async decide(decide: Decide<T>, options: DecideOptions): Promise<Decision> {
    return new Decider<T>(this.#link.pinned(), this.name, options).run(decide);
  }

  #batchCall(encoded: string[], options: AppendOptions): Call {
    const records = `"records":[${encoded.join()}]`;
    const call = this.#appendCall("application/vnd.cairn.records+json", `{${records}}`, options);
    const { expectedOffset, expectedStreamId } = options;
    // This route refuses an empty batch, and a condition such as NaN. A bulk request might give them a meaning.
    if (encoded.length > 0 && isPlainCondition(expectedOffset) && isPlainCondition(expectedStreamId)) {
      const head = { stream: this.name, expected_offset: expectedOffset, expected_stream_id: expectedStreamId };
      allowSharing(call, `[${JSON.stringify(head).slice(0, -1)},${records}}]`, 1);
    }
    return call;
  }

  #appendCall(type: string, body: string, options: AppendOptions): Call {
    checkFields("options", options, APPEND_OPTIONS);
    const expected = [{ stream: this.name, expectedOffset: options.expectedOffset }];
    const call = appendCall(`${this.#path}/records`, body, options, expected);
    Object.assign(call.headers!, conditionHeaders(options), { "Content-Type": type });
    return call;
  }

  async #store(call: Call): Promise<Receipt> {
    return receiptOf(fromApi((await this.#link.call(call)).body));
  }

  producer(options: ProducerOptions = {}): Producer<T> {
    return new Producer(this.name, (parts: Parts) => this.#batchCall(parts.get(this.name)!, {}), options, this.#link);
  }

  async get(offset: number, options: QueryOptions = {}): Promise<StreamRecord<T>> {
    const path = `${this.#path}/records/${escaped(String(offset))}`;
    const { body, headers } = await this.#link.get<ApiRecord>(path, {}, options);
    return { ...decodeRecord<T>(this.name, body), streamId: Number(headers.get("Cairn-Stream-Id")) };
  }

  /** The records up to the end that the stream has when the iteration starts. */
  read(options: StreamReadOptions = {}): AsyncGenerator<StreamRecord<T>, void> {
    return lazily(() => this.#records(options, options.signal, false));
  }

  /** As read(), but waits for the stream and for further records. Once it has started, it outlasts any outage. */
  follow(options: StreamReadOptions = {}): AsyncGenerator<StreamRecord<T>, void> {
    return endable(options.signal, (signal) => this.#records(options, signal, true));
  }

  async #records(
    options: StreamReadOptions,
    signal: AbortSignal | undefined,
    follows: boolean,
  ): Promise<AsyncGenerator<StreamRecord<T>, void>> {
    checkFields("options", options, [...READ_OPTIONS, "streamId"]);
    const link = this.#link.pinned();
    const cursor = options.cursor === undefined ? undefined : new Stream(link, this.name).cursor(options.cursor);
    const place = await cursor?.place({ stale: options.stale, signal }, { awaitsRestore: follows });
    const query = { stream_id: options.streamId ?? place?.streamId, create: follows ? "wait" : undefined };
    return readPages(
      link,
      { path: `${this.#path}/records`, query, follows, cursor, saved: place?.next },
      { ...options, signal, from: place?.next ?? options.from },
      (item, streamId) => Object.assign(decodeRecord<T>(this.name, item), { streamId }),
    );
  }

  cursor(name: string): Cursor {
    return new Cursor(this.#link, `${this.#path}/cursors/${escaped(name)}`, "offset");
  }

  cursors(options: QueryOptions = {}): AsyncGenerator<{ name: string; offset: number }, void> {
    return this.#link.list(`${this.#path}/cursors`, "cursors", {}, options);
  }

  /** Also succeeds if the stream exists with the same settings. */
  async create(settings: StreamSettings = {}, options: CallOptions = {}): Promise<void> {
    await this.#link.change("PUT", this.#path, settings, options);
  }

  async describe(options: QueryOptions = {}): Promise<StreamInfo> {
    return fromApi((await this.#link.get(this.#path, {}, options)).body);
  }

  /** Changes the given settings, and keeps the others. */
  async update(settings: StreamSettings, options: CallOptions = {}): Promise<void> {
    await this.#link.change("PATCH", this.#path, settings, options);
  }

  /** Removes the records below this offset. */
  async trim(beforeOffset: number, options: RemoveOptions = {}): Promise<void> {
    checkFields("options", options, REMOVE_OPTIONS);
    const { signal, expectedOffset, expectedStreamId } = options;
    const body = { beforeOffset, expectedOffset, expectedStreamId };
    await this.#link.change("POST", `${this.#path}/trim`, body, { signal });
  }

  async delete(options: RemoveOptions = {}): Promise<void> {
    checkFields("options", options, REMOVE_OPTIONS);
    const headers = conditionHeaders(options);
    // An older node would ignore the headers, but it refuses this parameter.
    const query = Object.keys(headers).length > 0 ? { conditional: "true" } : {};
    await this.#link.call({ method: "DELETE", path: this.#path, query, headers, write: "once", signal: options.signal });
  }
}
