// Records and appends, and their form in requests and answers.
import { checkFields, type Facts } from "./errors.js";
import { kindOf, randomId, stringify } from "./json.js";
import type { Call } from "./link.js";
import type { CallOptions } from "./options.js";

export interface RecordFields {
  key?: string | undefined;
  headers?: Record<string, string> | undefined;
}

export interface NewRecord<T = unknown> extends RecordFields {
  /** A Uint8Array or an ArrayBuffer is stored as bytes, anything else as JSON. */
  value: T;
}

/** Deletes its key from a compacted stream. */
export interface Tombstone extends RecordFields {
  key: string;
  tombstone: true;
  value?: undefined;
}

/** `T` is your claim about the values. Nothing checks it. */
export interface StoredRecord<T = unknown> {
  stream: string;
  offset: number;
  timestamp: Date;
  /** Bytes come as a Uint8Array, text as a string, and integers beyond 2^53 - 1 as bigints. */
  value: T;
  key?: string;
  headers: Record<string, string>;
  /** A key and headers that are not UTF-8. Only other clients can store them. */
  binaryKey?: Uint8Array;
  binaryHeaders?: Record<string, Uint8Array>;
  /** It deletes its key. `value` is undefined. */
  tombstone?: true;
  /** The time that a Kafka client has given it, if that is in the years 0 to 9999. */
  producerTimestamp?: Date;
  /** All headers in order, if `headers` does not have them all. There, the last one of a name counts. */
  headerList?: { name: string; value: string | Uint8Array | null }[];
}

export interface StreamRecord<T = unknown> extends StoredRecord<T> {
  /** Differs from that of an earlier stream with this name. */
  streamId: number;
}

/** One stream's part of an atomic append. */
export interface Append {
  stream: string;
  /** May be empty, to check only the conditions. */
  records: readonly (NewRecord | Tombstone)[];
  /** Store only if this is the stream's next offset. */
  expectedOffset?: number | undefined;
  /** Store only if the stream has this id. 0: only if it does not exist. */
  expectedStreamId?: number | undefined;
}

export interface WriteOptions extends CallOptions {
  /** Makes it safe to repeat the call yourself, for example after a crash. Default: a random one. */
  idempotencyKey?: string | undefined;
}

export interface Receipt {
  stream: string;
  /** Of the first record. */
  offset: number;
  count: number;
  timestamp: Date;
  position: number;
  /** 0: the stream does not exist, or an older node does not say. */
  streamId: number;
  /** The offset after the records. */
  nextOffset: number;
}

/** @internal */
export interface ApiRecord {
  offset: number;
  timestamp: string;
  value?: unknown;
  value_base64?: string;
  key?: string;
  key_base64?: string;
  headers?: Record<string, string>;
  headers_base64?: Record<string, string>;
  header_list?: { name: string; value?: string | null; value_base64?: string }[];
  tombstone?: boolean;
  producer_timestamp?: string;
}

function toBase64(bytes: Uint8Array): string {
  let text = "";
  for (let at = 0; at < bytes.length; at += 8192) text += String.fromCharCode(...bytes.subarray(at, at + 8192));
  return btoa(text);
}

function fromBase64(base64: string): Uint8Array {
  const text = atob(base64);
  return new Uint8Array(text.length).map((_, at) => text.charCodeAt(at));
}

/** A record that was read may be appended as it is. */
const READ_FIELDS = ["stream", "streamId", "offset", "position", "timestamp", "binaryKey", "binaryHeaders"];
const KAFKA_FIELDS = ["tombstone", "producerTimestamp", "headerList"];
const RECORD_FIELDS = ["value", "key", "headers", ...READ_FIELDS, ...KAFKA_FIELDS];

/** @internal */
export function encodeRecord(record: NewRecord | Tombstone, strict: boolean): string {
  checkFields("a record", record, RECORD_FIELDS);
  const { value, key, headers } = record;
  if (value === undefined && "tombstone" in record) {
    if (key === undefined) throw new TypeError("a tombstone needs a key that is text");
    return stringify({ key, headers, tombstone: record.tombstone }, strict);
  }
  const data = kindOf(value) === "ArrayBuffer" ? new Uint8Array(value as ArrayBuffer) : value;
  if (["undefined", "function", "symbol"].includes(typeof data)) {
    throw new TypeError(`a record needs a value, but has one of the type ${typeof data}`);
  }
  if (!ArrayBuffer.isView(data)) return stringify({ value, key, headers }, strict);
  const bytes = new Uint8Array(data.buffer, data.byteOffset, data.byteLength);
  return stringify({ value_base64: toBase64(bytes), key, headers }, strict);
}

/** @internal */
export function decodeRecord<T>(stream: string, given: ApiRecord): StoredRecord<T> {
  const record: StoredRecord<T> = {
    stream,
    offset: given.offset,
    timestamp: new Date(given.timestamp),
    value: (given.value_base64 === undefined ? given.value : fromBase64(given.value_base64)) as T,
    headers: given.headers ?? {},
  };
  if (given.key !== undefined) record.key = given.key;
  if (given.key_base64 !== undefined) record.binaryKey = fromBase64(given.key_base64);
  if (given.headers_base64) {
    const all = Object.entries(given.headers_base64);
    record.binaryHeaders = Object.fromEntries(all.map(([name, value]) => [name, fromBase64(value)]));
  }
  if (given.tombstone) record.tombstone = true;
  if (given.producer_timestamp) record.producerTimestamp = new Date(given.producer_timestamp);
  if (given.header_list) {
    record.headerList = given.header_list.map(({ name, value = null, value_base64: base64 }) => ({
      name,
      value: base64 === undefined ? value : fromBase64(base64),
    }));
  }
  return record;
}

/** @internal */
export function encodeAppends(appends: readonly Append[], strict: boolean): string {
  const parts = appends.map((append) => {
    checkFields("an append", append, ["stream", "expectedOffset", "expectedStreamId", "records"]);
    const { stream, expectedOffset, expectedStreamId, records } = append;
    const conditions = { expected_offset: expectedOffset, expected_stream_id: expectedStreamId };
    const head = stringify({ stream: stream ?? "", ...conditions }).slice(0, -1);
    return `${head},"records":[${records.map((one) => encodeRecord(one, strict)).join()}]}`;
  });
  return `[${parts.join()}]`;
}

/** @internal An undefined id would turn `expectedStreamId: receipt.streamId` into no condition. */
export function receiptOf(told: Omit<Receipt, "streamId">): Receipt {
  return { streamId: 0, ...told, nextOffset: told.offset + told.count };
}

/** @internal A POST that is stored at most once, however often it is sent. */
export function keyedCall(path: string, body: string, options: WriteOptions): Call {
  const headers = { "Idempotency-Key": options.idempotencyKey ?? randomId() };
  // A node looks up the key before the condition, and remembers a missed condition with it.
  const settledBy = ["expected-offset-missed"];
  return { method: "POST", path, body, headers, write: "repeatable", lane: "append", settledBy, signal: options.signal };
}

type AppendCallOptions = WriteOptions & { retryConflicts?: boolean | undefined };
type Conditions = readonly Pick<Append, "stream" | "expectedOffset">[];

/** @internal As keyedCall, for the requests that take `retryConflicts`. */
export function appendCall(path: string, body: string, options: AppendCallOptions, appends: Conditions): Call {
  const call = keyedCall(path, body, options);
  if (!options.retryConflicts) return call;
  call.headers!["Cairn-Retry-Conflicts"] = "true";
  // An attempt may still be on its way. It can do no harm once the stream has passed its offset.
  call.settles = ({ stream, nextOffset = 0 }: Facts) =>
    appends.some((one) => one.stream === stream && (one.expectedOffset ?? Infinity) < nextOffset);
  return call;
}

/** @internal A node refuses a whole request for one lone surrogate, such as slice() can leave of an emoji. */
export function hasLoneSurrogate(json: string): boolean {
  // Escaped backslashes and whole pairs do not count.
  return json.includes("\\ud") && /\\ud[89a-f]/i.test(json.replace(/\\\\|\\ud[89ab]..\\ud[c-f]/gi, "-"));
}

/** @internal Lets a call of appendCall() share a request. `encoded` is a JSON array of `count` appends. */
export function allowSharing(call: Call, encoded: string, count: number): Call {
  const { "Idempotency-Key": key, "Cairn-Retry-Conflicts": retries } = call.headers!;
  // A header loses the spaces around a key, but an item does not.
  if (typeof key !== "string" || !/^[!-~]+$/.test(key)) return call;
  if (hasLoneSurrogate(encoded)) return call;
  const json = `{"appends":${encoded},"idempotency_key":${JSON.stringify(key)}${retries ? ',"retry_conflicts":true' : ""}}`;
  call.item = { json, appends: count, hasOneReceipt: call.path !== "/v1/append" };
  return call;
}

/** @internal A POST /v1/append. `encoded` is the result of encodeAppends(). */
export function atomicCall(encoded: string, options: AppendCallOptions, appends: Conditions): Call {
  return allowSharing(appendCall("/v1/append", `{"appends":${encoded}}`, options, appends), encoded, appends.length);
}
