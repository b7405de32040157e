// Waits that an AbortSignal ends, and that the fake timers of a test do not stop.
import { builtin, hasSource } from "./runtime.js";

interface Timers {
  setImmediate(then: () => void): void;
  setTimeout: typeof setTimeout;
  clearTimeout: typeof clearTimeout;
}

/** A copy, because some fake timers also replace the functions of this module. */
const timers: Partial<Timers> = { ...builtin<Timers>("node:timers") };
const hasRealImmediate = hasSource("new Immediate(")(timers.setImmediate);

/** Calls `then` after the other callbacks of this turn of the event loop, or sooner if that cannot be arranged. */
export function afterTurn(then: () => void): void {
  if (hasRealImmediate) timers.setImmediate!(then);
  else void Promise.resolve().then(then);
}

// One listener for each signal, because Node warns about more than ten.
const watchers = new WeakMap<AbortSignal, Set<() => void>>();

/** Calls `then` when the signal aborts, or at once if it has. Returns a function that ends the watch. */
export function onAbort(signal: AbortSignal | undefined, then: () => void): () => void {
  if (signal?.aborted) then();
  if (!signal || signal.aborted) return () => {};
  const all = watchers.get(signal) ?? new Set();
  if (!watchers.has(signal)) {
    watchers.set(signal, all);
    signal.addEventListener("abort", () => all.forEach((one) => one()), { once: true });
  }
  all.add(then);
  return () => all.delete(then);
}

/** Resolves after `ms`, or when the signal aborts. Never rejects. */
export async function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  let wake = () => {};
  const woken = new Promise<void>((resolve) => (wake = resolve));
  const timer = setTimeout(wake, ms);
  // A test may advance its fake timers, or leave them stopped. Whichever clock is first ends the wait.
  const realTimer = setTimeout === timers.setTimeout ? undefined : timers.setTimeout?.(wake, ms);
  const unwatch = onAbort(signal, wake);
  await woken;
  clearTimeout(timer);
  if (realTimer) timers.clearTimeout!(realTimer);
  unwatch();
}
