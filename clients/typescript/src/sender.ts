// Gets one request to one server, on a bounded number of connections, and parses the answer.
import { parse } from "./json.js";
import { laneOf } from "./lane.js";
import { dropIdleConnections, sendWithNodeHttp, suitsNodeHttp } from "./node_http.js";
import type { ClientOptions } from "./options.js";
import { type HttpRequest, type HttpResponse, type Reply, sendWithFetch, type Transport } from "./transport.js";
import { isLarge, sendWatched } from "./watchdog.js";

/** A large request takes the room of up to ten small ones. Otherwise a burst would overflow the node's write queue. */
const WEIGHT_MAX = 10;
const APPENDS_PER_WEIGHT = 100;
const LENGTH_PER_WEIGHT = 256 << 10;

function bodyOf({ status, headers, text }: HttpResponse): Reply["body"] {
  if (!headers.has("Cairn-Node") && !(status === 400 && text.includes('"wrong-port"'))) return undefined;
  try {
    const body = status === 204 ? {} : parse(text);
    return typeof body === "object" && body !== null ? (body as Reply["body"]) : undefined;
  } catch {
    return undefined; // nginx presents an answer as complete if the node dies in the middle of it
  }
}

/** False if another node might do better. */
function works({ status, headers, body }: Reply): boolean {
  if (!body || status >= 500 || status === 421 || headers.has("Cairn-Retired")) return false;
  return !Array.isArray(body.results) || body.results.some((one: { status: number } | null) => one && one.status < 500);
}

export class Sender {
  readonly #fetch: ClientOptions["fetch"];
  readonly #probeHeaders: () => Promise<Record<string, string>>;

  /** `probeHeaders` are for the requests that watch a large upload. */
  constructor(fetch: ClientOptions["fetch"], probeHeaders: () => Promise<Record<string, string>>) {
    this.#fetch = fetch;
    this.#probeHeaders = probeHeaders;
  }

  /** Sends it at most once. Resolves with undefined if its signal aborts before that. */
  async send(request: HttpRequest): Promise<Reply | undefined> {
    const { server, body = "", appends = 0, signal } = request;
    const lane = request.waitMs > 0 ? undefined : laneOf(server, request.lane); // long_poll.ts limits those that wait
    const size = Math.floor(appends / APPENDS_PER_WEIGHT) + Math.floor(body.length / LENGTH_PER_WEIGHT);
    const weight = Math.min(1 + size, WEIGHT_MAX);
    const turn = lane?.enter(weight, request.timeoutMs, signal);
    if (turn && !(await turn)) return undefined;
    let hasWorked = false;
    try {
      if (signal?.aborted) return undefined;
      const response = await this.#transfer(request);
      const reply = { ...response, body: bodyOf(response) };
      hasWorked = works(reply);
      return reply;
    } finally {
      // Behind a TCP balancer, only a new connection can reach another node.
      if (!hasWorked && !signal?.aborted) dropIdleConnections(server);
      lane?.leave(weight, hasWorked);
    }
  }

  #transfer(request: HttpRequest): Promise<HttpResponse> {
    const isOwn = !this.#fetch && suitsNodeHttp();
    if (isOwn && !isLarge(request.body ?? "")) return sendWithNodeHttp(request);
    const transport: Transport = isOwn ? sendWithNodeHttp : (...given) => sendWithFetch(this.#fetch ?? fetch, ...given);
    return sendWatched(transport, request, this.#probeHeaders);
  }
}
