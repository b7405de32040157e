// Requests to one node, and the move to another when it stops answering.
import { signal } from "@preact/signals";
import { token } from "./settings";
import type { Cluster } from "./types";

export type Call = { path: string; method?: string; headers?: Record<string, string>; body?: string };
/** What every function here throws. Status 0: there was no answer. */
export type Problem = { status: number; detail: string; code?: string; outcome?: string; resume_position?: number };

const PROBE_MS = 2000;
const REQUEST_MS = 20_000;
const SILENCE_MS = 3000;

export const home = new URL("..", location.href).href.slice(0, -1);
export const base = signal(home);
/** "http:" or "https:". A proxy may serve the page with the other one. */
export const nodeScheme = document.documentElement.dataset.nodeScheme;
export const through = signal("");
export const cluster = signal<Cluster | undefined>(undefined);
/** The node that the page has moved away from. */
export const abandoned = signal("");
/** Why the node takes no part in its cluster any more, if it says so. */
export const retired = signal("");
export const lost = signal<{ tried: string[]; since: number } | undefined>(undefined);
export const unauthenticated = signal<Problem | undefined>(undefined);
/** The node does not know the host name in the page's URL. */
export const unknownName = signal(false);

export const pause = (ms: number) => new Promise((done) => setTimeout(done, ms));
export const streamPath = (name: string) => `/v1/streams/${encodeURIComponent(name)}`;
export const durablePath = (name: string) => `/v1/stream/${encodeURIComponent(name)}`;
export const withJson = (method: string, path: string, body: object): Call => ({
  method,
  path,
  headers: { "Content-Type": "application/json" },
  body: JSON.stringify(body),
});
export const problemOf = (error: unknown) =>
  error instanceof Error ? { status: 0, detail: error.message } : (error as Problem);

let answeredAt = Date.now();
let leaving = new AbortController();
let search: Promise<boolean> | undefined;

/** A member's address may later belong to a node of another cluster, which then answers 421. */
function ownCluster(): Record<string, string> {
  const id = cluster.peek()?.cluster_id;
  return id ? { "Cairn-Cluster": id } : {};
}
/** Tells the node what a proxy may hide: the page's host name, and that the page asks its own origin. */
const ownPage = (address: string): Record<string, string> =>
  address === home ? { "X-Cairn-Page": location.origin } : {};
const isOfMember = (answer: Response) => answer.headers.has("Cairn-Node") && answer.status !== 421;

async function probe(address: string, mustBeReady: boolean) {
  const answer = await fetch(`${address}/readyz`, {
    headers: { ...ownCluster(), ...ownPage(address) },
    cache: "no-store",
    signal: AbortSignal.timeout(PROBE_MS),
  });
  if (!isOfMember(answer) || (mustBeReady && !answer.ok)) throw new Error("not ready");
  return address;
}

async function findNode() {
  // A page that came with TLS may not ask a node without.
  const members = nodeScheme === location.protocol ? cluster.value?.members : undefined;
  const others = (members ?? []).filter((one) => one.id !== through.value);
  const addresses = [home, ...others.map((one) => `${nodeScheme}//${one.http}`)];
  // The same address first: it may be a load balancer.
  const found = await probe(base.value, false)
    .catch(() => Promise.any(addresses.map((one) => probe(one, true))))
    .catch(() => "");
  const tried = [`${through.value} (${new URL(base.value).host})`, ...others.map((one) => `${one.id} (${one.http})`)];
  lost.value = found ? undefined : { tried: tried.sort(), since: answeredAt };
  if (found && found !== base.value) {
    abandoned.value = found === home ? "" : through.value;
    base.value = found;
    leaving.abort();
    leaving = new AbortController();
  }
  return !!found;
}

/** False: no node answers. All callers share one search. */
export const reconnect = () => (search ??= findNode().finally(() => (search = undefined)));

async function attempt({ path, method, headers, body }: Call, stop: AbortSignal) {
  const sent = token.peek();
  const answer = await fetch(base.peek() + path, {
    method,
    body,
    cache: "no-store",
    headers: {
      Accept: "application/json",
      ...ownCluster(),
      ...ownPage(base.peek()),
      ...headers,
      ...(sent && { Authorization: `Bearer ${sent}` }),
    },
    signal: AbortSignal.any([stop, leaving.signal]),
  });
  if (answer.status === 413 && !isOfMember(answer))
    throw { status: 413, outcome: "rejected", detail: "The proxy in front of the node refuses a request of this size" };
  if (!isOfMember(answer)) throw new Error("a proxy or another cluster answered");
  through.value = answer.headers.get("Cairn-Node")!;
  retired.value = answer.headers.get("Cairn-Retired") ?? "";
  lost.value = undefined;
  answeredAt = Date.now();
  if (answer.ok) return answer;
  const problem: Problem = await answer.json();
  if (problem.code === "host-not-allowed") unknownName.value = true;
  if (problem.status === 401 && sent === token.peek()) unauthenticated.value = problem;
  throw problem;
}

/** Repeats reads and appends with a key through another node. Other writes are sent once. */
export async function send(call: Call, stop = new AbortController().signal) {
  const once = () => attempt(call, AbortSignal.any([stop, AbortSignal.timeout(REQUEST_MS)]));
  const outcome = call.method && "unknown";
  const silence = {
    status: 0,
    code: "no-answer",
    outcome,
    detail: `${through.peek() || "The node"} stopped answering`,
  };
  try {
    return await once();
  } catch (error) {
    if (!(error instanceof Error) || stop.aborted) throw error;
  }
  if (!(await reconnect()) || (call.method && !call.headers?.["Idempotency-Key"])) throw silence;
  // Whatever the second attempt says, the first may have been stored.
  return once().catch((error) => Promise.reject(error instanceof Error ? silence : { ...error, outcome }));
}

export const get = async <T>(path: string, stop?: AbortSignal): Promise<T> => (await send({ path }, stop)).json();

/** Reads server-sent events until they end or fall silent. EventSource could not send a token. */
export async function listen(path: string, stop: AbortSignal, take: (event: Record<string, string>) => void) {
  const silent = new AbortController();
  let timer = setTimeout(() => silent.abort(), SILENCE_MS);
  const answer = await attempt(
    { path, headers: { Accept: "text/event-stream" } },
    AbortSignal.any([stop, silent.signal]),
  );
  const reader = answer.body!.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = "", piece; !(piece = await reader.read()).done;) {
    clearTimeout(timer);
    timer = setTimeout(() => silent.abort(), SILENCE_MS);
    answeredAt = Date.now();
    const events = (rest + piece.value).split("\n\n");
    rest = events.pop()!;
    for (const text of events) take(Object.fromEntries(text.split("\n").map((line) => line.split(/: (.*)/s))));
  }
}

/** For a shell. */
export const quoted = (text: string) => (/^[\w:/.%-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`);

/** Never contains the token. */
export function curl({ path, method, headers = {}, body }: Call) {
  return [
    "curl",
    method && `-X ${method}`,
    quoted(base.value + path),
    token.value && '-H "Authorization: Bearer $TOKEN"',
    ...Object.entries(headers).map(([name, value]) => `-H ${quoted(`${name}: ${value}`)}`),
    body !== undefined && `--data-raw ${quoted(body)}`,
  ]
    .filter(Boolean)
    .join(" ");
}

/** The start of a `cairn` command for this cluster. It takes no path, so it must bypass a proxy that adds one. */
export function cairn() {
  const { protocol, hostname, port, pathname } = new URL(base.value);
  const own = pathname !== "/" && cluster.value?.members.find((one) => one.id === through.value);
  const server = own
    ? `${nodeScheme}//${own.http}`
    : `${protocol}//${hostname}:${port || (protocol === "https:" ? 443 : 80)}`;
  return `cairn --server ${quoted(server)}`;
}
