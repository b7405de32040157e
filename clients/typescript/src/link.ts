// Sends a call to one node after another, until it has an answer or may not be repeated.
//
// Invariant: once any attempt at a write may have been stored, the call does not fail as `rejected`,
// unless a later answer proves that none was.
import { isRefusedByCors, mustPoll, pageOrigin, pauseAfterPoll, track } from "./browser.js";
import { CairnError, checkFields, checkRange, type ErrorCode, type Facts, type Outcome } from "./errors.js";
import { corsRefusal, type Failure, isFrameworkSignal, refusal, withoutAnswer } from "./failures.js";
import { fromApi, stringify, toApi } from "./json.js";
import type { LaneName } from "./lane.js";
import { isFetchUntouched } from "./node_http.js";
import { type CallOptions, type ClientOptions, type QueryOptions, serversOf, tokenOf } from "./options.js";
import { Sender } from "./sender.js";
import { type BulkItem, SharedAppends } from "./sharing.js";
import type { HttpRequest, Reply, ResponseHeaders } from "./transport.js";
import { now, sleep } from "./waiting.js";

export type Query = Record<string, string | number | string[] | undefined>;

export interface Call extends CallOptions {
  method: string;
  path: string;
  query?: Query;
  headers?: Record<string, string>;
  body?: string | undefined;
  /** Absent: the call only reads. `once`: a second attempt could do harm if the first one was stored. */
  write?: "repeatable" | "once" | undefined;
  /** Default: `read` for a GET, else `other`. */
  lane?: LaneName;
  /** Refusals that prove that no earlier attempt was stored, and that none will be. */
  settledBy?: ErrorCode[];
  /** If given, such a refusal proves it only with these facts. */
  settles?: (facts: Facts) => boolean;
  /** If given, it may be sent in this form, together with other appends. */
  item?: BulkItem | undefined;
  /** How long the node may hold the answer. */
  waitMs?: number;
  requestTimeoutMs?: number;
  retryForMs?: number | undefined;
  /** Once a node reports an unfinished restore, the retries have no time limit. */
  awaitsRestore?: boolean;
  /** Ends the retries with the last error. Unlike `signal`, it lets the current attempt finish. */
  stop?: AbortSignal;
  /** Is called before each pause, once all servers have failed. */
  onOutage?: (error: CairnError) => void;
  /** For a caller that must see it, or that continues an earlier call. */
  doubt?: Doubt;
}

export interface Doubt {
  /** When the first attempt was sent that may have been stored. It is the time of day, which a sleep does not stop. */
  since?: number | undefined;
}

interface Attempt extends Pick<HttpRequest, "server" | "isRetry" | "overloads"> {
  /** 1 for a call's first attempt. */
  count: number;
}

export interface Answer<T> {
  status: number;
  headers: ResponseHeaders;
  body: T;
  /** An earlier attempt may have been stored. */
  repeated: boolean;
}

/** Nodes remember an idempotency key for ten minutes. A later retry could be stored again. */
const DOUBT_MS_MAX = 9 * 60_000;
/** A program that retried for ever would never learn that its cluster has been replaced. */
const FOREIGN_MS_MAX = 30_000;
const TIMER_MS_MAX = 2 ** 30;
/** Only the text tells a restore from the other causes of a 503. */
const RESTORING = /unfinished restore|is being restored/;

export function hasOutlivedKey({ since }: Doubt): boolean {
  return since !== undefined && Date.now() - since > DOUBT_MS_MAX;
}

/** A name as one part of a path. fetch would resolve dots, and the call would hit something else. */
export function escaped(name: string): string {
  if (typeof name !== "string") throw new TypeError(`invalid name: expected a string, not ${typeof name}`);
  if (/^\.{0,2}$/.test(name)) throw new TypeError(`invalid name "${name}"`);
  return encodeURIComponent(name);
}

function targetOf({ path, query }: Call): string {
  let text = "";
  for (const [name, given = []] of Object.entries(query ?? {})) {
    for (const value of Array.isArray(given) ? given : [given])
      text += `${text ? "&" : "?"}${name}=${encodeURIComponent(value)}`;
  }
  return path + text;
}

/** Checked before sending, because the transport's error would look like a failure of the network. */
function headerValue(name: string, given: string): string {
  const value = String(given).trim();
  if (/[^\t -~\x80-\xff]/.test(value)) throw new TypeError(`${name}: ${JSON.stringify(value)} is an invalid header value`);
  return value;
}

function toError(failure: Failure, outcome: Outcome | undefined, call: Call): CairnError {
  const message = failure.message + (outcome === "unknown" ? " (the write may have been stored)" : "");
  const idempotencyKey = call.headers?.["Idempotency-Key"];
  return new CairnError(failure.code, message, { ...failure, outcome, idempotencyKey });
}

export class Link {
  /** The option `strictValues`. */
  readonly strict: boolean;
  readonly retryForMs: number;
  readonly #options: ClientOptions;
  readonly #servers: string[];
  readonly #token: ClientOptions["token"];
  readonly #sender: Sender;
  readonly #shared = new SharedAppends((request) => this.#sender.send(request));
  #current = 0;
  /** No node has answered yet, so the addresses may be wrong. */
  #isNew = true;
  #hasWarned = false;
  /** Addresses. */
  readonly #retired = new Set<string>();
  /** Of the first node that answered. Nodes of other clusters then answer 421. */
  #cluster: string | null = null;
  /** Since then, only other clusters have answered. */
  #foreignSince: number | undefined;

  constructor(options: ClientOptions) {
    const known = ["servers", "token", "tokenFile", "retryForMs", "requestTimeoutMs", "strictValues", "onRetry", "fetch"];
    checkFields("options", options, [...known, "shareRequests"]);
    checkRange("requestTimeoutMs", options.requestTimeoutMs ?? 1, 1, TIMER_MS_MAX);
    if (options.retryForMs !== Infinity) checkRange("retryForMs", options.retryForMs ?? 0, 0, TIMER_MS_MAX);
    this.#options = options;
    this.strict = options.strictValues ?? false;
    this.retryForMs = options.retryForMs ?? 30_000;
    this.#sender = new Sender(options.fetch, () => this.#headers({}));
    this.#servers = serversOf(options);
    this.#token = tokenOf(options);
  }

  /** Whether calls may share a request now. A fetch of the program's own sees one request for each call. */
  get shares(): boolean {
    return (this.#options.shareRequests ?? true) && !this.#options.fetch && isFetchUntouched();
  }

  /** A link that stays with the present cluster. So a reader or worker that outlives its test reaches no other. */
  pinned(): Link {
    return this;
  }

  get<T>(path: string, query: Query, options: QueryOptions, more?: Partial<Call>): Promise<Answer<T>> {
    const consistency = options.stale ? undefined : "linearizable";
    return this.call({ method: "GET", path, query: { ...query, consistency }, signal: options.signal, ...more });
  }

  /** The elements of `field` on all pages of a list. */
  async *list<T>(path: string, field: string, query: Query, options: QueryOptions): AsyncGenerator<T, void> {
    let after: string | undefined;
    do {
      const { body } = await this.get<Record<string, unknown>>(path, { ...query, after }, options);
      for (const one of body[field] as unknown[]) yield fromApi<T>(one);
      after = body.next as string | undefined;
    } while (after);
  }

  /** A write without an idempotency key. Only PUT and PATCH are safe to repeat. */
  async change<T>(method: string, path: string, body: object | undefined, options: CallOptions, more = {}): Promise<T> {
    checkFields("options", options, ["signal"]);
    const { signal } = options;
    const write = method === "PUT" || method === "PATCH" ? "repeatable" : "once";
    const call = { method, path, body: body && stringify(toApi(body)), write, signal, ...more } as const;
    return fromApi((await this.call(call)).body);
  }

  async call<T>(call: Call): Promise<Answer<T>> {
    if (call.write === "once" && this.#servers.length > 1) await this.#findNode(call);
    const { doubt = {}, retryForMs = this.retryForMs } = call;
    let failingSince: number | undefined;
    let failure: Failure | undefined;
    let [sawRestore, overloads] = [false, 0];
    const wrong = new Set<number>();
    const interrupted = (cause: unknown) => {
      if (doubt.since === undefined) return cause;
      const code = call.signal?.aborted ? "aborted" : "unreachable";
      return toError({ code, message: String(cause), cause, mayBeStored: true, mayPass: false }, "unknown", call);
    };
    for (let count = 1; ; ++count) {
      const [node, began] = [this.#current, failure ? now() : 0];
      // Next.js can refuse to prerender a page that reads the clock before its first fetch.
      const sentAt = call.write && Date.now();
      try {
        const isRetry = count > 1 && failure?.status !== 429;
        const attempt: Attempt = { server: this.#servers[node]!, count, isRetry, overloads };
        const got = await (pageOrigin ? this.#attemptInPage<T>(call, attempt) : this.#attempt<T>(call, attempt));
        if ("body" in got) return Object.assign(got, { repeated: doubt.since !== undefined });
        failure = got;
      } catch (error) {
        throw interrupted(error);
      }
      if (call.write && failure.mayBeStored) doubt.since ??= sentAt;
      else if (call.settledBy?.includes(failure.code) && call.settles?.(failure.facts ?? {}) !== false)
        doubt.since = undefined;
      if (call.signal?.aborted) throw interrupted(call.signal.reason);

      const hasUntried = count < this.#servers.length;
      if (failure.code === "wrong-cluster") failure = this.#judgeForeign(failure, hasUntried);
      const error = toError(failure, call.write && (doubt.since === undefined ? "rejected" : "unknown"), call);
      // An address that is wrong must not end the call while another one may only be down.
      if (!failure.mayPass && ["unreachable", "wrong-port", "node-too-old"].includes(failure.code)) {
        if (wrong.add(node).size === this.#servers.length) throw error;
      } else if (!failure.mayPass && !(failure.code === "bad-answer" && hasUntried)) throw error;
      // Calls that fail together move on by one node, not by one each.
      if (failure.status === 429) ++overloads;
      else if (node === this.#current) this.#current = (node + 1) % this.#servers.length;
      // A 429 comes quickly, so such an attempt has spent its time behind our other calls.
      failingSince = failingSince === undefined ? now() : failingSince + (failure.status === 429 ? now() - began : 0);
      if (call.awaitsRestore && !sawRestore && failure.status === 503 && RESTORING.test(failure.message)) {
        sawRestore = true;
        console.warn(`cairn: waiting for an unfinished restore: ${failure.message}`);
      }
      const leftMs = sawRestore ? Infinity : failingSince + retryForMs - now();
      if ((leftMs <= 0 && !hasUntried) || (call.write === "once" && doubt.since !== undefined)) throw error;
      try {
        if (this.#options.onRetry) this.#options.onRetry(error);
        else if (count >= 2 * this.#servers.length) this.#warnOnce(error);
      } catch (thrown) {
        throw interrupted(thrown);
      }
      if (!hasUntried) call.onOutage?.(error);
      // Random, so that clients that failed together do not return together.
      const backoffMs = Math.min(25 * 2 ** count, 1000) * (0.5 + Math.random() / 2);
      const pauseMs = Math.max(hasUntried ? 0 : backoffMs, failure.facts?.retryAfterMs ?? 0);
      await sleep(Math.min(pauseMs, Math.max(leftMs, 0)), call.signal ?? call.stop);
      if (call.stop?.aborted || (error.idempotencyKey !== undefined && hasOutlivedKey(doubt))) throw error;
    }
  }

  #judgeForeign(failure: Failure, hasUntried: boolean): Failure {
    this.#foreignSince ??= performance.now();
    if (hasUntried || performance.now() - this.#foreignSince < FOREIGN_MS_MAX) return failure;
    const message = "only another cluster has answered for 30 s. If it has replaced the old one, restart this program";
    return { code: "other-cluster", message: `${message} (${failure.message})`, mayBeStored: false, mayPass: false };
  }

  #warnOnce({ code, message }: CairnError): void {
    if (!this.#isNew || this.#hasWarned || code !== "unreachable") return;
    this.#hasWarned = true;
    console.warn(`cairn: retrying: ${message}`);
  }

  /** A retired node has old data. Its answer counts only if every address has such a node. */
  #passesOver(server: string, cause: string | null): boolean {
    const isNews = !this.#retired.delete(server);
    if (cause === null) return false;
    this.#retired.add(server);
    if (this.#servers.some((one) => !this.#retired.has(one))) return true;
    const advice = "name the nodes that have taken over";
    if (isNews) console.warn(`cairn: ${server} is retired (${cause}), so its data is old: ${advice}`);
    return false;
  }

  /** Moves to a node that answers, so that a call with only one attempt does not spend it on a dead one. */
  async #findNode({ signal }: CallOptions): Promise<void> {
    try {
      await this.call({ method: "GET", path: "/v1/streams", query: { limit: 1 }, signal });
    } catch (error) {
      if (!(error instanceof CairnError)) throw error;
      if (error.code === "unreachable") throw new CairnError(error.code, error.message, { outcome: "rejected" });
    }
  }

  async #headers(call: Pick<Call, "body" | "headers">): Promise<Record<string, string>> {
    const headers: Record<string, string> = { Accept: "application/json" };
    if (call.body !== undefined) headers["Content-Type"] = "application/json";
    if (this.#cluster) headers["Cairn-Cluster"] = this.#cluster;
    for (const [name, value] of Object.entries(call.headers ?? {})) headers[name] = headerValue(name, value);
    const token = (typeof this.#token === "function" ? await this.#token() : this.#token)?.trim();
    // Not headerValue(), whose error would show the token.
    if (token && !/^[!-~]+$/.test(token)) throw new TypeError("the token must be one line of ASCII without spaces");
    if (token) headers.Authorization = `Bearer ${token}`;
    return headers;
  }

  /** Throws only if this attempt has stored nothing. */
  async #attempt<T>(call: Call, { server, count, isRetry, overloads }: Attempt): Promise<Answer<T> | Failure> {
    const { method, body, signal, waitMs = 0, lane = method === "GET" ? "read" : "other" } = call;
    const timeoutMs = call.requestTimeoutMs ?? this.#options.requestTimeoutMs ?? 15_000;
    const [target, headers, isHasty] = [targetOf(call), await this.#headers(call), count < this.#servers.length];
    const request = { server, method, target, headers, body, timeoutMs, waitMs, signal, lane, isHasty, isRetry, overloads };
    signal?.throwIfAborted();
    let reply: Reply | undefined;
    try {
      if (call.item && this.shares) reply = await this.#shared.join(request, call.item);
      if (!reply && !signal?.aborted) {
        reply = await this.#sender.send(request);
        if (!reply?.body) this.#shared.forgetRefusal(server);
      }
    } catch (error) {
      if (isFrameworkSignal(error)) throw error;
      const isNew = this.#isNew;
      const failure = withoutAnswer(error, server, isNew);
      const isCors = isNew && !this.#options.fetch && !signal?.aborted && (await isRefusedByCors(server));
      return isCors ? corsRefusal(failure, server, pageOrigin!, count) : failure;
    }
    if (!reply) throw signal?.reason;
    return this.#judge(server, call, reply);
  }

  /** As #attempt, but keeps one of the browser's connections free. */
  async #attemptInPage<T>(call: Call, attempt: Attempt): Promise<Answer<T> | Failure> {
    const { server } = attempt;
    if (!call.query?.wait_ms || !mustPoll(server))
      return track(server, Boolean(call.waitMs), this.#attempt<T>(call, attempt));
    const poll = { ...call, query: { ...call.query, wait_ms: 0 }, waitMs: 0 };
    const got = await this.#attempt<T & { records: unknown[] }>(poll, attempt);
    if ("body" in got && got.body.records.length === 0) await pauseAfterPoll(call.signal);
    return got;
  }

  #judge<T>(server: string, { method, write }: Call, reply: Reply): Answer<T> | Failure {
    const { status, headers, body } = reply;
    const cause = headers.get("Cairn-Retired");
    if (method === "GET" && this.#passesOver(server, cause)) {
      const message = `${server}: this node is retired (${cause})`;
      return { code: "unavailable", message, mayBeStored: false, mayPass: true };
    }
    if (headers.has("Cairn-Node")) this.#isNew = false;
    if (body && cause === null && status !== 421) this.#foreignSince = undefined;
    if (status < 200 || status >= 300 || !body) {
      const failure = refusal(reply, this.#isNew, write !== undefined);
      return failure.facts ? failure : { ...failure, message: `${server}: ${failure.message}` };
    }
    // Another cluster may have replaced that of a retired node.
    if (cause === null) this.#cluster ??= headers.get("Cairn-Cluster");
    return { status, headers, body: body as T, repeated: false };
  }
}
