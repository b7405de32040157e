// Sends a call to one node after another, until it has an answer or may not be repeated.
//
// Invariant: once any attempt at a write may have been stored, the call does not fail as `rejected`,
// unless a later answer proves that none was.
import { CairnError, checkFields, checkRange, type ErrorCode, type Facts, type Outcome } from "./errors.js";
import { fromApi, parse, stringify, toApi } from "./json.js";
import { type CallOptions, type ClientOptions, type QueryOptions, serversOf, tokenOf } from "./options.js";
import { onAbort, sleep } from "./waiting.js";
import { Watchdog } from "./watchdog.js";

export type Query = Record<string, string | number | string[] | undefined>;

export interface Call extends CallOptions {
  method: string;
  path: string;
  query?: Query;
  headers?: Record<string, string>;
  body?: string | undefined;
  /** Absent: the call only reads. `once`: a second attempt could do harm if the first one was stored. */
  write?: "repeatable" | "once";
  /** Refusals that prove that no earlier attempt was stored, and that none will be. */
  settledBy?: ErrorCode[];
  /** If given, such a refusal proves it only with these facts. */
  settles?: (facts: Facts) => boolean;
  /** How long the node may hold the answer. */
  waitMs?: number;
  requestTimeoutMs?: number;
  retryForMs?: number;
  /** Ends the retries with the last error. Unlike `signal`, it lets the current attempt finish. */
  stop?: AbortSignal;
}

export interface Answer<T> {
  status: number;
  headers: Headers;
  body: T;
  /** An earlier attempt may have been stored. */
  repeated: boolean;
}

interface Failure {
  code: ErrorCode;
  message: string;
  status?: number;
  facts?: Facts;
  cause?: unknown;
  mayBeStored: boolean;
  mayPass: boolean;
}

/** Nodes remember an idempotency key for ten minutes. A later retry could be stored again. */
const DOUBT_MS_MAX = 9 * 60_000;
/** A program that retried for ever would never learn that its cluster has been replaced. */
const FOREIGN_MS_MAX = 30_000;
const TIMER_MS_MAX = 2 ** 30;
/** What older nodes say about a feature that they lack. */
const TOO_OLD: [RegExp, string][] = [
  [/^(unknown|duplicate) query parameter 'where'/, "`where`"],
  [/^unknown query parameter 'where_syntax'/, "`[]` and `*=`"],
  [/^unknown query parameter 'last'/, "`last`"],
  [/^(unknown|the) header Cairn-Retry-Conflicts($| is not supported)/i, "`retryConflicts`"],
];

/** A name as one part of a path. fetch would resolve dots, and the call would hit something else. */
export function escaped(name: string): string {
  if (typeof name !== "string") throw new TypeError(`invalid name: expected a string, not ${typeof name}`);
  if (/^\.{0,2}$/.test(name)) throw new TypeError(`invalid name "${name}"`);
  return encodeURIComponent(name);
}

/** `isNew`: no node has answered yet, so the address may be wrong. */
function withoutAnswer(error: unknown, server: string, isNew: boolean): Failure {
  // Only Node tells why. In a browser, every request that fails may have been sent.
  const why = ((error as Error | undefined)?.cause ?? error) as { code?: string; syscall?: string; message?: string };
  const unsent = /^(connect|getaddrinfo) |ECONNREFUSED|CONNECT_TIMEOUT|CERT|LEAF_SIGNATURE/;
  const lacksTls = /WRONG_VERSION|PACKET_LENGTH_TOO_LONG/.test(`${why?.code}`);
  const mayBeStored = !lacksTls && !unsent.test(`${why?.syscall} ${why?.code}`);
  let reason = why?.message || `${why?.code}`;
  if (lacksTls) reason = `this port does not use TLS: use ${server.replace("https:", "http:")}`;
  else if (isNew && !/CERT|LEAF/.test(`${why?.code}`)) reason += ". Is a node running? Is this its HTTP port?";
  const message = `cannot reach ${server}: ${reason}`;
  return { code: "unreachable", message, cause: error, mayBeStored, mayPass: !(lacksTls && isNew) };
}

function refusal(status: number, problem: Record<string, unknown> | undefined, text: string): Failure {
  const mayPass = [408, 421, 429, 502, 503, 504].includes(status);
  if (typeof problem?.code !== "string") {
    const message = `status ${status}, but not an answer of Cairn: ${JSON.stringify(text.slice(0, 200))}`;
    return { code: "bad-answer", message, status, mayBeStored: status < 400 || status >= 500, mayPass };
  }
  const lacking = status === 400 && TOO_OLD.find(([words]) => words.test(String(problem.detail)));
  if (lacking) {
    const message = `this node is too old for ${lacking[1]}: upgrade it`;
    return { code: "node-too-old", message, status, mayBeStored: false, mayPass };
  }
  const common = ["type", "title", "status", "detail", "code", "outcome"];
  const facts = fromApi<Facts>(Object.fromEntries(Object.entries(problem).filter(([name]) => !common.includes(name))));
  const mayBeStored = problem.outcome ? problem.outcome !== "rejected" : status >= 500;
  return { code: problem.code, message: String(problem.detail), status, facts, mayBeStored, mayPass };
}

function toError(failure: Failure, outcome: Outcome | undefined, call: Call): CairnError {
  const message = failure.message + (outcome === "unknown" ? " (the write may have been stored)" : "");
  const idempotencyKey = call.headers?.["Idempotency-Key"];
  return new CairnError(failure.code, message, { ...failure, outcome, idempotencyKey });
}

export class Link {
  /** The option `strictValues`. */
  readonly strict: boolean;
  readonly #options: ClientOptions;
  readonly #servers: string[];
  readonly #token: ClientOptions["token"];
  #current = 0;
  #hasWarned = false;
  /** Addresses. */
  readonly #retired = new Set<string>();
  /** Of the first node that answered. Nodes of other clusters then answer 421. */
  #cluster: string | null = null;
  /** Since then, only other clusters have answered. */
  #foreignSince: number | undefined;

  constructor(options: ClientOptions) {
    const known = ["servers", "token", "tokenFile", "retryForMs", "requestTimeoutMs", "strictValues", "onRetry", "fetch"];
    checkFields("options", options, known);
    checkRange("requestTimeoutMs", options.requestTimeoutMs ?? 1, 1, TIMER_MS_MAX);
    if (options.retryForMs !== Infinity) checkRange("retryForMs", options.retryForMs ?? 0, 0, TIMER_MS_MAX);
    this.#options = options;
    this.strict = options.strictValues ?? false;
    this.#servers = serversOf(options);
    this.#token = tokenOf(options);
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
    const retryForMs = call.retryForMs ?? this.#options.retryForMs ?? 30_000;
    let failingSince: number | undefined;
    let doubtSince: number | undefined;
    const wrong = new Set<number>();
    const interrupted = (cause: unknown) => {
      if (doubtSince === undefined) return cause;
      const code = call.signal?.aborted ? "aborted" : "unreachable";
      return toError({ code, message: String(cause), cause, mayBeStored: true, mayPass: false }, "unknown", call);
    };
    for (let count = 1; ; ++count) {
      const node = this.#current;
      const sentAt = Date.now();
      let failure: Failure;
      try {
        const got = await this.#attempt<T>(this.#servers[node]!, call);
        if ("body" in got) return { ...got, repeated: doubtSince !== undefined };
        failure = got;
      } catch (error) {
        throw interrupted(error);
      }
      if (call.write && failure.mayBeStored) doubtSince ??= sentAt;
      else if (call.settledBy?.includes(failure.code) && call.settles?.(failure.facts ?? {}) !== false)
        doubtSince = undefined;
      if (call.signal?.aborted) throw interrupted(call.signal.reason);

      const hasUntried = count < this.#servers.length;
      if (failure.status === 421) failure = this.#judgeForeign(failure, hasUntried);
      const error = toError(failure, call.write && (doubtSince === undefined ? "rejected" : "unknown"), call);
      // An address that is wrong must not end the call while another one may only be down.
      if (!failure.mayPass && ["unreachable", "wrong-port", "node-too-old"].includes(failure.code)) {
        if (wrong.add(node).size === this.#servers.length) throw error;
      } else if (!failure.mayPass && !(failure.code === "bad-answer" && hasUntried)) throw error;
      // Calls that fail together move on by one node, not by one each.
      if (failure.status !== 429 && node === this.#current) this.#current = (node + 1) % this.#servers.length;
      failingSince ??= Date.now();
      const leftMs = failingSince + retryForMs - Date.now();
      if ((leftMs <= 0 && !hasUntried) || (call.write === "once" && doubtSince !== undefined)) throw error;
      try {
        if (this.#options.onRetry) this.#options.onRetry(error);
        else if (count >= 2 * this.#servers.length) this.#warnOnce(error);
      } catch (thrown) {
        throw interrupted(thrown);
      }
      // Random, so that clients that failed together do not return together.
      const backoffMs = Math.min(25 * 2 ** count, 1000) * (0.5 + Math.random() / 2);
      const pauseMs = Math.max(hasUntried ? 0 : backoffMs, failure.facts?.retryAfterMs ?? 0);
      await sleep(Math.min(pauseMs, Math.max(leftMs, 0)), call.signal ?? call.stop);
      if (call.stop?.aborted || Date.now() - (doubtSince ?? Infinity) > DOUBT_MS_MAX) throw error;
    }
  }

  #judgeForeign(failure: Failure, hasUntried: boolean): Failure {
    this.#foreignSince ??= performance.now();
    if (hasUntried || performance.now() - this.#foreignSince < FOREIGN_MS_MAX) return failure;
    const message = "only another cluster has answered for 30 s. If it has replaced the old one, restart this program";
    return { code: "other-cluster", message: `${message} (${failure.message})`, mayBeStored: false, mayPass: false };
  }

  #warnOnce({ code, message }: CairnError): void {
    if (this.#cluster !== null || this.#hasWarned || code !== "unreachable") return;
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

  async #headers(call: Pick<Call, "body" | "headers">): Promise<Headers> {
    const headers = new Headers({ Accept: "application/json" });
    if (call.body !== undefined) headers.set("Content-Type", "application/json");
    if (this.#cluster) headers.set("Cairn-Cluster", this.#cluster);
    for (const [name, value] of Object.entries(call.headers ?? {})) headers.set(name, value);
    const token = (typeof this.#token === "function" ? await this.#token() : this.#token)?.trim();
    // Checked here, because the error of Headers would show the token.
    if (token && !/^[!-~]+$/.test(token)) throw new TypeError("the token must be one line of ASCII without spaces");
    if (token) headers.set("Authorization", `Bearer ${token}`);
    return headers;
  }

  /** Throws only before it has sent anything. */
  async #attempt<T>(server: string, call: Call): Promise<Omit<Answer<T>, "repeated"> | Failure> {
    const query = Object.entries(call.query ?? {})
      .flatMap(([name, given = []]) => [given].flat().map((value) => `${name}=${encodeURIComponent(value)}`))
      .join("&");
    const headers = await this.#headers(call);
    call.signal?.throwIfAborted();

    const timeoutMs = call.requestTimeoutMs ?? this.#options.requestTimeoutMs ?? 15_000;
    const attempt = new AbortController();
    const unwatch = onAbort(call.signal, () => attempt.abort());
    const watchdog = new Watchdog(timeoutMs, () => attempt.abort(new Error("no answer in time")));
    let response: Response;
    let text = "";
    try {
      const init = { method: call.method, headers, body: call.body, redirect: "manual", cache: "no-store" } as const;
      const send = this.#options.fetch ?? fetch;
      void watchdog.sending(call.body ?? "", call.waitMs ?? 0, async (signal) => {
        const probe = { ...init, method: "GET", body: undefined, signal };
        const answer = await send(`${server}/v1/cluster`, { ...probe, headers: await this.#headers({}) });
        await answer.arrayBuffer();
      });
      response = await send(server + call.path + (query && `?${query}`), { ...init, signal: attempt.signal });
      watchdog.received();
      const decoder = new TextDecoder();
      const reader = response.body?.getReader();
      for (let piece = await reader?.read(); piece?.value; piece = await reader?.read()) {
        text += decoder.decode(piece.value, { stream: true });
        watchdog.received();
      }
    } catch (error) {
      return withoutAnswer(error, server, this.#cluster === null);
    } finally {
      watchdog.stop();
      unwatch();
    }

    let body: Record<string, unknown> | undefined;
    try {
      const isOurs = response.headers.has("Cairn-Node") || (response.status === 400 && text.includes('"wrong-port"'));
      if (isOurs) body = parse(text || "{}") as Record<string, unknown>;
    } catch {
      // Reported as a bad answer below.
    }
    const cause = response.headers.get("Cairn-Retired");
    if (call.method === "GET" && this.#passesOver(server, cause)) {
      const message = `${server}: this node is retired (${cause})`;
      return { code: "unavailable", message, mayBeStored: false, mayPass: true };
    }
    if (body && cause === null && response.status !== 421) this.#foreignSince = undefined;
    if (!response.ok || !body) {
      const failure = refusal(response.status, body, text);
      return failure.facts ? failure : { ...failure, message: `${server}: ${failure.message}` };
    }
    // Another cluster may have replaced that of a retired node.
    if (cause === null) this.#cluster ??= response.headers.get("Cairn-Cluster");
    return { status: response.status, headers: response.headers, body: body as T };
  }
}
