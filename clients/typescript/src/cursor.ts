import { checkFields, hasCode } from "./errors.js";
import { fromApi } from "./json.js";
import type { Call, Link } from "./link.js";
import type { CallOptions, QueryOptions } from "./options.js";

/** @internal */
export interface Place {
  next: number;
  streamId: number | undefined;
  prefix: string | undefined;
}

/** A reader's place that the cluster keeps: the next offset in a stream, or the next position in the log. */
export class Cursor {
  readonly #link: Link;
  readonly #path: string;
  readonly #unit: "offset" | "position";
  readonly #prefix: string | undefined;

  /** @internal */
  constructor(link: Link, path: string, unit: "offset" | "position", prefix?: string) {
    this.#link = link;
    this.#path = path;
    this.#unit = unit;
    this.#prefix = prefix;
  }

  /** Undefined if the cursor does not exist. */
  async get(options: QueryOptions = {}): Promise<number | undefined> {
    return (await this.place(options))?.next;
  }

  /** With `expected`, fails with `expected-offset-missed` if the cursor is elsewhere. */
  set(next: number, options: CallOptions & { expected?: number | undefined } = {}): Promise<void> {
    return this.setWith(next, options, {});
  }

  /** @internal */
  async setWith(next: number, options: CallOptions & { expected?: number | undefined }, more: Partial<Call>) {
    checkFields("options", options, ["signal", "expected"]);
    const body = { [this.#unit]: next, prefix: this.#prefix, expected: options.expected };
    try {
      await this.#link.change("PUT", this.#path, body, { signal: options.signal }, more);
    } catch (error) {
      // The condition may have failed because an earlier attempt succeeded.
      const inDoubt = hasCode(error, "expected-offset-missed") && error.outcome === "unknown";
      const found = inDoubt && (await this.place(options, { retryForMs: more.retryForMs }).catch(() => undefined));
      if (!found || found.next !== next) throw error;
    }
  }

  async delete(options: CallOptions = {}): Promise<void> {
    await this.#link.change("DELETE", this.#path, undefined, options);
  }

  /** @internal */
  async place(options: QueryOptions, more?: Partial<Call>): Promise<Place | undefined> {
    try {
      const { body, headers } = await this.#link.get(this.#path, {}, options, more);
      const found = fromApi<{ offset: number; position: number; prefix?: string }>(body);
      const streamId = Number(headers.get("Cairn-Stream-Id")) || undefined;
      return { next: found[this.#unit], streamId, prefix: found.prefix };
    } catch (error) {
      if (hasCode(error, "not-found")) return undefined;
      throw error;
    }
  }
}
