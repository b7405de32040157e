// Sends the appends of one turn of the event loop in one POST /v1/bulk.
//
// This lies below the retry loop: each call gets the reply that its own request would have got.
// Invariant: a call is sent alone instead only if it is certain that no bulk request has stored it.
import { laneOf } from "./lane.js";
import { byteLength } from "./runtime.js";
import type { HttpRequest, Reply, ResponseHeaders } from "./transport.js";
import { afterTurn, onAbort } from "./waiting.js";

/** An append as an element of a bulk request. */
export interface BulkItem {
  json: string;
  /** The length of its `appends`. */
  appends: number;
  /** The call's own route answers with one receipt instead of a list. */
  hasOneReceipt: boolean;
}

interface Member {
  item: BulkItem;
  request: HttpRequest;
  resolve(reply: Reply | undefined): void;
  reject(error: unknown): void;
  unwatch(): void;
}

interface Group {
  /** The request of the first member. All have its server, credentials and timeout. */
  model: HttpRequest;
  /** A call leaves when it is cancelled. */
  members: Set<Member>;
  bytes: number;
  appends: number;
  /** Set when the request is sent. */
  inFlight?: AbortController;
}

/** For a larger append, a request of its own is a small part of the cost. */
const ITEM_BYTES_MAX = 16 << 10;
const BYTES_MAX = 256 << 10;
const APPENDS_MAX = 1000;
/** An append counts as so many, by the number of its 429s. So fewer are in flight if the node's queue is small. */
const OVERLOAD_FACTORS = [1, 1, 10, 100];
const ENVELOPE_BYTES = '{"requests":[]}'.length;
/** After a server has refused the route, appends go to it alone for this long. */
const REFUSED_MS = 60_000;
/** So many retries go alone after a bulk request got no node's answer, in case a proxy fails only on that route. */
const LONE_RETRIES = 200;
const COMMON_HEADERS = ["Accept", "Authorization", "Cairn-Cluster"];

const factorOf = ({ overloads }: HttpRequest) => OVERLOAD_FACTORS[Math.min(overloads, OVERLOAD_FACTORS.length - 1)]!;

function withReplayed(headers: ResponseHeaders): ResponseHeaders {
  const get = (name: string) => (name === "Cairn-Replayed" ? "true" : headers.get(name));
  return { get, has: (name) => get(name) !== null };
}

/** One member's part of a reply. Undefined if it must be sent alone. */
function replyFor(item: BulkItem, result: Reply["body"], whole: Reply): Reply | undefined {
  const malformed = () => ({ ...whole, body: undefined });
  if (typeof result?.status !== "number") return malformed();
  const { status, appends } = result;
  // The call's own route describes bad input in the caller's terms, such as which record is too large.
  if ((status === 400 || status === 413) && result.outcome === "rejected") return undefined;
  if (status >= 300) return { ...whole, status, body: result };
  if (!Array.isArray(appends) || appends.length !== item.appends) return malformed();
  const headers = result.replayed ? withReplayed(whole.headers) : whole.headers;
  return { status, headers, text: whole.text, body: item.hasOneReceipt ? appends[0] : result };
}

/** The appends of one client that wait for the end of the turn. No bulk request waits for an earlier one. */
export class SharedAppends {
  readonly #send: (request: HttpRequest) => Promise<Reply | undefined>;
  readonly #open = new Set<Group>();
  /** By server. */
  readonly #refusedAt = new Map<string, number>();
  #loneRetries = 0;

  constructor(send: (request: HttpRequest) => Promise<Reply | undefined>) {
    this.#send = send;
  }

  /** Another route has failed too, so a refusal of /v1/bulk was part of an outage. */
  forgetRefusal(server: string): void {
    this.#refusedAt.delete(server);
  }

  /**
   * Resolves with the reply to `item`. Undefined means that nothing is stored, and that the caller must send `request`
   * itself, unless its signal has aborted. Rejects if there is no reply, or if the signal aborts after sending.
   */
  join(request: HttpRequest, item: BulkItem): Promise<Reply | undefined> | undefined {
    const bytes = byteLength(item.json) + ",".length;
    const refusedAt = this.#refusedAt.get(request.server);
    if (bytes >= ITEM_BYTES_MAX) return undefined;
    if (refusedAt !== undefined && performance.now() - refusedAt < REFUSED_MS) return undefined;
    if (request.isRetry && this.#loneRetries > 0) return void --this.#loneRetries;
    // Those that wait for a connection wake up together, and so share a request.
    const turn = laneOf(request.server, "append").enter(0, request.timeoutMs, request.signal);
    return turn ? turn.then(() => this.#add(request, item, bytes)) : this.#add(request, item, bytes);
  }

  #add(request: HttpRequest, item: BulkItem, bytes: number): Promise<Reply | undefined> {
    const appends = item.appends * factorOf(request);
    const group = this.#groupFor(request, bytes, appends);
    group.bytes += bytes;
    group.appends += appends;
    return new Promise((resolve, reject) => {
      const member = { item, request, resolve, reject, unwatch: () => {} };
      group.members.add(member);
      member.unwatch = onAbort(request.signal, () => {
        group.members.delete(member);
        if (!group.inFlight) return resolve(undefined);
        reject(new Error("the call was aborted"));
        if (group.members.size === 0) group.inFlight.abort();
      });
    });
  }

  #groupFor(request: HttpRequest, bytes: number, appends: number): Group {
    for (const group of this.#open) {
      const { server, headers } = group.model;
      if (server !== request.server || COMMON_HEADERS.some((name) => headers[name] !== request.headers[name])) continue;
      if (factorOf(group.model) !== factorOf(request)) continue;
      if (group.bytes + bytes <= BYTES_MAX && group.appends + appends <= APPENDS_MAX) return group;
      this.#open.delete(group);
    }
    const group: Group = { model: request, members: new Set(), bytes: ENVELOPE_BYTES, appends: 0 };
    this.#open.add(group);
    afterTurn(() => void this.#flush(group));
    return group;
  }

  /** Never rejects. */
  async #flush(group: Group): Promise<void> {
    this.#open.delete(group);
    const members = [...group.members];
    try {
      if (members.length > 1) {
        const replies = await this.#exchange(group, members);
        members.forEach((member, index) => member.resolve(replies[index]));
      } else members[0]?.resolve(undefined);
    } catch (error) {
      if (!group.inFlight?.signal.aborted) this.#loneRetries = LONE_RETRIES;
      for (const member of members) member.reject(error);
    }
    for (const member of members) member.unwatch();
  }

  /** The members' replies, or none if all must be sent alone. */
  async #exchange(group: Group, members: Member[]): Promise<(Reply | undefined)[]> {
    const { model } = group;
    const headers: Record<string, string> = { "Content-Type": "application/json" };
    for (const name of COMMON_HEADERS) if (model.headers[name]) headers[name] = model.headers[name];
    const body = `{"requests":[${members.map(({ item }) => item.json).join()}]}`;
    group.inFlight = new AbortController();
    const { appends, inFlight } = group;
    const reply = await this.#send({ ...model, target: "/v1/bulk", headers, body, appends, signal: inFlight.signal });
    if (!reply) return [];

    const isAboutAll = [408, 421, 429].includes(reply.status) || reply.body?.outcome === "unknown";
    if (reply.status >= 400 && reply.status < 500 && !isAboutAll) {
      // One bad value, or an expired token, says nothing about the route.
      if (!(reply.body && [400, 401].includes(reply.status))) this.#refusedAt.set(model.server, performance.now());
      return [];
    }
    if (!reply.body && reply.status !== 429) this.#loneRetries = LONE_RETRIES;
    if (reply.status >= 300) return members.map(() => reply);
    const given = reply.body?.results;
    const results = Array.isArray(given) && given.length === members.length ? given : [];
    return members.map(({ item }, index) => replyFor(item, results[index], reply));
  }
}
