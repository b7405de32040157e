// Deals with two things that a browser hides from a page: its limit on connections, and refusals by CORS.
import { builtin } from "./runtime.js";
import { sleep } from "./waiting.js";

/** Undefined outside a browser. A test in Node may imitate a page, but has none of its limits. */
export const pageOrigin = builtin("node:http")
  ? undefined
  : (globalThis as { location?: { origin: string } }).location?.origin;

/** A browser opens six HTTP/1.1 connections to an origin. One must stay free for other calls. */
const HELD_MAX = 5;
const POLL_MS = 500;
const SLOW_MS = 5000;
const PROBE_MS = 2000;

/** For each origin, the requests of this page that a node may hold until it has records. */
const held = new Map<string, number>();
let hasWarned = false;

function warnOnce(what: string): void {
  if (hasWarned) return;
  hasWarned = true;
  console.warn(
    `cairn: ${what}. A browser opens at most six HTTP/1.1 connections to a server, for all its tabs, and each ` +
      "follow() occupies one. Follow many streams with one log(prefix).follow(), or use a proxy with HTTP/2",
  );
}

/** Browsers tell the protocol of another origin only if it sends Timing-Allow-Origin. */
function isMultiplexed(origin: string): boolean {
  const entries = performance.getEntries() as { name: string; nextHopProtocol?: string }[];
  return entries.some((one) => one.name.startsWith(`${origin}/`) && /^h[23]/.test(one.nextHopProtocol ?? ""));
}

/** True if a reader must poll, because a request that waits would take the last connection. */
export function mustPoll(server: string): boolean {
  const { origin } = new URL(server);
  if ((held.get(origin) ?? 0) < HELD_MAX || isMultiplexed(origin)) return false;
  warnOnce(`${HELD_MAX} calls already wait at ${origin}, so further readers poll every ${POLL_MS} ms`);
  return true;
}

export const pauseAfterPoll = (signal: AbortSignal | undefined): Promise<void> => sleep(POLL_MS, signal);

/** Counts a request that `waits`. Warns if another one is slow, since the readers of other tabs cannot be counted. */
export async function track<T>(server: string, waits: boolean, request: Promise<T>): Promise<T> {
  const { origin } = new URL(server);
  const count = (change: number) => held.set(origin, (held.get(origin) ?? 0) + change);
  const timer = setTimeout(() => {
    if (!waits && held.get(origin) && !isMultiplexed(origin))
      warnOnce(`a request to ${origin} has taken ${SLOW_MS} ms, and may be waiting for a connection`);
  }, SLOW_MS);
  if (waits) count(1);
  try {
    return await request;
  } finally {
    clearTimeout(timer);
    if (waits) count(-1);
  }
}

/** True if the server answers, but the page may not see it. A request in the mode `no-cors` succeeds on any answer. */
export async function isRefusedByCors(server: string): Promise<boolean> {
  if (!pageOrigin || new URL(server).origin === pageOrigin) return false;
  const probe = async (mode: "cors" | "no-cors") => {
    const init = { mode, cache: "no-store", credentials: "omit", signal: AbortSignal.timeout(PROBE_MS) } as const;
    return fetch(`${server}/v1/cluster`, init).then(
      () => "answered",
      () => (init.signal.aborted ? "silent" : "failed"),
    );
  };
  return (await probe("no-cors")) === "answered" && (await probe("cors")) === "failed";
}
