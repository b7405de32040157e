// The loop of event sourcing: load a stream, decide, append unless it has changed, and start again if it has.
//
// Two things keep a request from being stored twice. Its records name its key in a header, which every
// call looks for, also below a snapshot. And the append carries the key, so the node knows it for a while
// if those records are trimmed.
import { CairnError, checkFields, checkRange, hasCode } from "./errors.js";
import { escaped, type Link } from "./link.js";
import type { CallOptions } from "./options.js";
import { readPages } from "./pages.js";
import { atomicCall, decodeRecord, encodeAppends, encodeRecord } from "./records.js";
import type { NewRecord, StreamRecord, Tombstone } from "./records.js";
import { sleep } from "./waiting.js";

type Events<T> = readonly (NewRecord<T> | Tombstone)[] | undefined | void;

/** Gets the stream's records, and returns only new ones. It may run several times, so it should change nothing. */
export type Decide<T = unknown> = (records: StreamRecord<T>[]) => Events<T> | Promise<Events<T>>;

export interface DecideOptions extends CallOptions {
  /** Names the request. Its caller chooses it, and sends it again with each repeat. */
  idempotencyKey: string;
  /** The first offset to load. Default 0, so that a trimmed stream fails with `offset-trimmed`. */
  from?: number | "earliest" | undefined;
  /** With a snapshot: fail with `stream-deleted` if the name now means another stream. */
  streamId?: number | undefined;
  /** After so many conflicts, the call fails with `expected-offset-missed`. Default 100. */
  tries?: number;
}

/** What decide() has stored for a request. */
export interface Decision {
  /** Of its first record. Undefined if there was nothing to store. */
  offset: number | undefined;
  /** It was stored already, perhaps by an attempt of this call whose answer was lost. */
  repeated: boolean;
}

const KEY_HEADER = "cairn-request";
const PAUSE_MS_MAX = 250;

/** @internal One call of decide(). */
export class Decider<T> {
  readonly #link: Link;
  readonly #stream: string;
  readonly #options: DecideOptions;
  #records: StreamRecord<T>[] = [];
  /** The offset after the records. Undefined before the first load. */
  #next: number | undefined;
  #streamId: number | undefined;

  constructor(link: Link, stream: string, options: DecideOptions) {
    checkFields("options", options, ["signal", "idempotencyKey", "from", "streamId", "tries"]);
    checkRange("tries", options.tries ?? 1, 1, Number.MAX_SAFE_INTEGER);
    if (typeof options.idempotencyKey !== "string" || !/^[!-~]{1,255}$/.test(options.idempotencyKey))
      throw new TypeError("idempotencyKey: expected a string of 1 to 255 ASCII characters, no spaces");
    this.#link = link;
    this.#stream = stream;
    this.#options = options;
    this.#streamId = options.streamId || undefined;
  }

  async run(decide: Decide<T>): Promise<Decision> {
    for (let count = 1; ; ++count) {
      try {
        await this.#load();
      } catch (error) {
        if (!hasCode(error, "offset-trimmed")) throw error;
        const advice = "A decision needs all records: if you have a snapshot of the earlier ones, pass `from`";
        return this.#refuse(new CairnError(error.code, `${error.message}. ${advice}`, error));
      }
      const stored = this.#amongRecords() ?? (count === 1 ? await this.#belowStart() : undefined);
      if (stored) return stored;
      let appends: string | undefined;
      try {
        appends = this.#encode(await decide([...this.#records]));
      } catch (error) {
        return this.#refuse(error);
      }
      if (appends === undefined) return (await this.#lookUp()) ?? { offset: undefined, repeated: false };
      try {
        return await this.#store(appends);
      } catch (error) {
        if (hasCode(error, "too-large") || hasCode(error, "invalid-argument")) return this.#refuse(error);
        const isConflict = hasCode(error, "expected-offset-missed") && !error.facts.keyUsed;
        if (!isConflict || count === (this.#options.tries ?? 100)) throw error;
      }
      // Random, so that those who have lost together do not return together.
      await sleep(Math.random() * Math.min(2 * count ** 2, PAUSE_MS_MAX), this.#options.signal);
    }
  }

  async #load(): Promise<void> {
    const { from = 0, signal } = this.#options;
    // All records each time: the program's function may have changed the values that it got.
    this.#records = [];
    const source = {
      ...this.#source(),
      onPlace: (next: number, streamId?: number) => void ([this.#next, this.#streamId] = [next, streamId]),
    };
    const records = readPages(this.#link, source, { from, signal }, (item, streamId) =>
      Object.assign(decodeRecord<T>(this.#stream, item), { streamId }),
    );
    try {
      for await (const record of records) this.#records.push(record);
    } catch (error) {
      if (!hasCode(error, "not-found") || this.#streamId || (typeof from === "number" && from > 0)) throw error;
      this.#next = 0;
    }
  }

  #source() {
    const path = `/v1/streams/${escaped(this.#stream)}/records`;
    return { path, query: { stream_id: this.#streamId }, follows: false };
  }

  /** A snapshot hides the keys of its records, so the node searches them. */
  async #belowStart(): Promise<Decision | undefined> {
    const { from, signal, idempotencyKey } = this.#options;
    if (!from || from === "earliest") return undefined;
    const source = { ...this.#source(), mayLackFields: true };
    const wanted = { from: "earliest", limit: 1, where: `header.${KEY_HEADER}=${idempotencyKey}`, signal } as const;
    const { value: offset } = await readPages(this.#link, source, wanted, (item) => item.offset).next();
    return typeof offset === "number" ? { offset, repeated: true } : undefined;
  }

  #amongRecords(): Decision | undefined {
    const found = this.#records.find(({ headers }) => headers[KEY_HEADER] === this.#options.idempotencyKey);
    return found && { offset: found.offset, repeated: true };
  }

  /** Undefined if there is nothing to store. */
  #encode(events: Events<T>): string | undefined {
    const given = events ?? [];
    if (!Array.isArray(given) || given.some((one) => typeof one !== "object" || one === null))
      throw new TypeError("expected an array of records from the function, such as [{ value }]");
    if (this.#repeatsLoaded(given))
      throw new TypeError(
        "the function returned records that it was given, which would be stored twice: return only the new ones. " +
          "To store a value again, return a copy, as in { value: structuredClone(record.value) }",
      );
    const key = { [KEY_HEADER]: this.#options.idempotencyKey };
    const records = given.map((one: NewRecord) => ({ ...one, headers: { ...one.headers, ...key } }));
    return records.length > 0 ? this.#appendOf(records) : undefined;
  }

  /** True for a loaded record itself, and for the whole history in another wrapping with new records after it. */
  #repeatsLoaded(given: Partial<StreamRecord>[]): boolean {
    const loaded = new Set<unknown>(this.#records);
    if (given.some((one) => loaded.has(one))) return true;
    const encoded = (record: object) => encodeRecord(record as NewRecord, this.#link.strict);
    const isRepeated = (old: StreamRecord, index: number) => {
      const one = given[index]!;
      // Only objects have an identity. Two deposits of 30 are equal, and no mistake.
      if (one.value && typeof one.value === "object" && [old, old.value].includes(one.value)) return true;
      return one.stream === old.stream && one.offset === old.offset && encoded(one) === encoded(old);
    };
    return loaded.size > 0 && given.length > loaded.size && this.#records.every(isRepeated);
  }

  #appendOf(records: NewRecord[]): string {
    const conditions = { expectedOffset: this.#next ?? 0, expectedStreamId: this.#streamId };
    return encodeAppends([{ stream: this.#stream, records, ...conditions }], this.#link.strict);
  }

  async #store(appends: string): Promise<Decision> {
    const expected = [{ stream: this.#stream, expectedOffset: this.#next }];
    const options = { ...this.#options, retryConflicts: true };
    const call = atomicCall(appends, options, expected);
    try {
      const { body, headers } = await this.#link.call<{ appends: [{ offset: number }] }>(call);
      return { offset: body.appends[0].offset, repeated: headers.has("Cairn-Replayed") };
    } catch (error) {
      // A used key is no success yet: an append without retryConflicts may have spoiled it.
      if (!hasCode(error, "key-reused")) throw error;
      if (error.facts.offset !== undefined) return { offset: error.facts.offset, repeated: true };
      await this.#load(); // an older leader does not say which
      const stored = this.#amongRecords();
      if (!stored) throw error;
      return stored;
    }
  }

  /** Asks the node whether it knows the key. An append without records does that, and takes no key. */
  async #lookUp(): Promise<Decision | undefined> {
    try {
      const decision = await this.#store(this.#appendOf([]));
      return decision.repeated ? decision : undefined;
    } catch (error) {
      if (!hasCode(error, "expected-offset-missed")) throw error;
      return undefined;
    }
  }

  /** A refusal does not count if the request is stored already. */
  async #refuse(refusal: unknown): Promise<Decision> {
    const stored = await this.#lookUp();
    if (!stored) throw refusal;
    return stored;
  }
}
