// Limits the requests that a node holds until it has records. Each needs a connection, so further ones poll.
import type { Answer, Call } from "./link.js";
import { now, sleep } from "./waiting.js";

const HELD_MAX = 2000;
const POLL_MS = 1000;

/** Of all clients. */
let held = 0;
const isFull = () => held >= HELD_MAX;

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
