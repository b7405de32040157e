// Limits the requests that a node holds until it has records. Each needs a connection, so further ones poll.
import type { Answer, Call } from "./link.js";
import { builtin } from "./runtime.js";
import { now, sleep } from "./waiting.js";

const HELD_MAX = 2000;
const POLL_MS = 1000;

/** Linux shows the limit. Elsewhere, Node raises it far enough by itself. */
function openFilesMax(): number {
  try {
    const fs = builtin<{ readFileSync(path: string, encoding: string): string }>("node:fs")!;
    return Number(/open files +(\d+)/.exec(fs.readFileSync("/proc/self/limits", "utf8"))![1]);
  } catch {
    return Infinity;
  }
}

/** Of all clients. */
let held = 0;
let heldMax: number | undefined;
/** Half of the file descriptors stay free for the program, and for calls that do not wait. */
const isFull = () => held >= (heldMax ??= Math.min(openFilesMax() / 2, HELD_MAX));

/** `ask` sends a request that a node may hold for the given time, with those parts of a call. */
export async function longPoll<T>(
  ask: (waitMs: number, more: Partial<Call>) => Promise<Answer<T>>,
  waitMs: number,
  hasNews: (body: T) => boolean,
  signal: AbortSignal | undefined,
): Promise<Answer<T>> {
  for (const endAt = now() + waitMs; isFull(); waitMs = Math.max(Math.ceil(endAt - now()), 1)) {
    const answer = await ask(0, { lane: "poll" });
    if (hasNews(answer.body) || now() >= endAt) return answer;
    await sleep(Math.min(POLL_MS, endAt - now()), signal);
  }
  ++held;
  try {
    return await ask(waitMs, { waitMs });
  } finally {
    --held;
  }
}
