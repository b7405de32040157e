import { checkFields } from "./errors.js";
import { fromApi } from "./json.js";
import { escaped, Link } from "./link.js";
import { Log } from "./log.js";
import type { CallOptions, ClientOptions, QueryOptions } from "./options.js";
import { LogProducer, type ProducerOptions } from "./producer.js";
import { type Append, atomicCall, encodeAppends, type Receipt, receiptOf, type WriteOptions } from "./records.js";
import { MovableLink } from "./routing.js";
import { Stream, type StreamInfo, type StreamSettings } from "./stream.js";
import { Subscription } from "./subscription.js";
import type { SubscriptionInfo } from "./subscription_types.js";

export interface LogCursorInfo {
  name: string;
  position: number;
  prefix: string;
  endPosition: number;
  /** The age of the next record with the prefix. */
  lagMs: number;
  /** The cluster's retention has overtaken it, up to this position. */
  expiredBefore?: number;
}

export interface AtomicOptions extends WriteOptions {
  /** A missed condition leaves `idempotencyKey` unused, so that you can decide again and append with the same key. */
  retryConflicts?: boolean | undefined;
}

/** A client of one cluster. Share it between concurrent calls. It holds nothing that needs closing. */
export class Cairn {
  readonly #link: Link;

  constructor(options: ClientOptions | string | readonly string[] = {}) {
    const isAddress = typeof options === "string" || Array.isArray(options);
    const given: ClientOptions = isAddress ? { servers: options } : (options as ClientOptions);
    this.#link = given.servers ? new Link(given) : new MovableLink(given);
  }

  stream<T = unknown>(name: string): Stream<T> {
    return new Stream(this.#link, name);
  }

  log<T = unknown>(prefix?: string): Log<T> {
    return new Log(this.#link, prefix);
  }

  subscription<T = unknown>(name: string): Subscription<T> {
    return new Subscription(this.#link, name);
  }

  /** Appends to several streams, exactly once: all conditions hold and everything is stored, or nothing is. */
  async appendAtomic(appends: readonly Append[], options: AtomicOptions = {}): Promise<Receipt[]> {
    checkFields("options", options, ["signal", "idempotencyKey", "retryConflicts"]);
    const call = atomicCall(encodeAppends(appends, this.#link.strict), options, appends);
    return (await this.#link.call<{ appends: object[] }>(call)).body.appends.map(fromApi<Receipt>).map(receiptOf);
  }

  /** As stream(name).producer(), for any streams. */
  producer<T = unknown>(options: ProducerOptions = {}): LogProducer<T> {
    return new LogProducer(this.#link, options);
  }

  /** In the order of their names. */
  streams(options: QueryOptions & { prefix?: string } = {}): AsyncGenerator<StreamInfo, void> {
    checkFields("options", options, ["signal", "stale", "prefix"]);
    return this.#link.list("/v1/streams", "streams", { prefix: options.prefix, limit: 1000 }, options);
  }

  subscriptions(options: QueryOptions = {}): AsyncGenerator<SubscriptionInfo, void> {
    return this.#link.list("/v1/subscriptions", "subscriptions", {}, options);
  }

  logCursors(options: QueryOptions = {}): AsyncGenerator<LogCursorInfo, void> {
    return this.#link.list("/v1/log/cursors", "cursors", {}, options);
  }

  async logCursor(name: string, options: QueryOptions = {}): Promise<LogCursorInfo> {
    return fromApi((await this.#link.get(`/v1/log/cursors/${escaped(name)}`, {}, options)).body);
  }

  /** Replaces the settings that new streams with this prefix get. */
  async setDefaults(prefix: string, settings: StreamSettings, options: CallOptions = {}): Promise<void> {
    await this.#link.change("PUT", "/v1/defaults", { prefix, settings }, options);
  }
}
