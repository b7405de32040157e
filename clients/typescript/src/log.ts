import { Cursor } from "./cursor.js";
import { checkFields } from "./errors.js";
import { fromApi } from "./json.js";
import { escaped, type Link, type Query } from "./link.js";
import type { QueryOptions } from "./options.js";
import { endable, type Item, lazily, READ_OPTIONS, type ReadOptions, readPages } from "./pages.js";
import { decodeRecord, type StoredRecord } from "./records.js";

export interface LogRecord<T = unknown> extends StoredRecord<T> {
  /** The record's place in the log. Positions have gaps; continue at this one plus 1. */
  position: number;
  event?: undefined;
}

export interface LogEvent {
  event: "deleted" | "trimmed";
  stream: string;
  position: number;
  timestamp: Date;
  /** Of a trim. */
  beforeOffset?: number;
}

export interface LogReadOptions extends ReadOptions {
  /** Also yield deletions and trims. */
  events?: boolean;
  /** Start so many of these records before the end. A `from` of -N counts the positions of all streams instead. */
  last?: number | undefined;
}

export interface LastRecords<T = unknown> {
  records: LogRecord<T>[];
  /** A read from here continues after `records`, without a gap or a repeat. Give it `events` to see deletions. */
  nextPosition: number;
}

function logRecord<T>(item: Item): LogRecord<T> {
  return Object.assign(decodeRecord<T>(item.stream, item), { position: item.position });
}

/** The records of all streams whose names have a prefix, in commit order. */
export class Log<T = unknown> {
  readonly #link: Link;
  readonly #prefix: string | undefined;

  /** @internal */
  constructor(link: Link, prefix: string | undefined) {
    this.#link = link;
    this.#prefix = prefix;
  }

  /** The records up to the end that the log has when the iteration starts. */
  read(options?: LogReadOptions & { events?: false }): AsyncGenerator<LogRecord<T>, void>;
  read(options: LogReadOptions): AsyncGenerator<LogRecord<T> | LogEvent, void>;
  read(options: LogReadOptions = {}): AsyncGenerator<LogRecord<T> | LogEvent, void> {
    return lazily(() => this.#records(options, options.signal, false));
  }

  /** As read(), but waits for further records. Once it has started, it outlasts any outage. */
  follow(options?: LogReadOptions & { events?: false }): AsyncGenerator<LogRecord<T>, void>;
  follow(options: LogReadOptions): AsyncGenerator<LogRecord<T> | LogEvent, void>;
  follow(options: LogReadOptions = {}): AsyncGenerator<LogRecord<T> | LogEvent, void> {
    return endable(options.signal, (signal) => this.#records(options, signal, true));
  }

  async #records(
    options: LogReadOptions,
    signal: AbortSignal | undefined,
    follows: boolean,
  ): Promise<AsyncGenerator<LogRecord<T> | LogEvent, void>> {
    checkFields("options", options, [...READ_OPTIONS, "events", "last"]);
    if (options.last !== undefined && options.from !== undefined) throw new TypeError("last: not with `from`");
    const link = this.#link.pinned();
    const cursor = options.cursor === undefined ? undefined : new Log(link, this.#prefix).cursor(options.cursor);
    const place = await cursor?.place({ stale: options.stale, signal }, { awaitsRestore: follows });
    if (place && this.#prefix !== undefined && place.prefix !== this.#prefix) {
      throw new TypeError(`cursor "${options.cursor}" has the prefix "${place.prefix}", not "${this.#prefix}"`);
    }
    const query = { prefix: this.#prefix ?? place?.prefix };
    return readPages(
      link,
      { path: "/v1/log/records", query, follows, cursor, saved: place?.next },
      { ...options, signal, from: place?.next ?? options.from, last: place ? undefined : options.last },
      (item) => {
        if (item.event) return options.events ? fromApi<LogEvent>(item) : undefined;
        return logRecord<T>(item);
      },
    );
  }

  /** The last record of each stream, in the order of their names, as of one position. */
  async last(options: QueryOptions = {}): Promise<LastRecords<T>> {
    checkFields("options", options, ["signal", "stale"]);
    type Page = { records: Item[]; next_position: number; next?: string };
    const records: LogRecord<T>[] = [];
    const query: Query = { prefix: this.#prefix, limit: 1000 };
    for (;;) {
      const { body } = await this.#link.get<Page>("/v1/log/last", query, options);
      records.push(...body.records.map(logRecord<T>));
      if (!body.next) return { records, nextPosition: body.next_position };
      query.after = body.next;
    }
  }

  /** Setting the cursor also stores this prefix. A Log without a prefix reads with that of the cursor. */
  cursor(name: string): Cursor {
    return new Cursor(this.#link, `/v1/log/cursors/${escaped(name)}`, "position", this.#prefix);
  }
}
