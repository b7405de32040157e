// Waits that an AbortSignal ends, and that the fake timers of a test do not stop.
import { builtin, hasSource } from "./runtime.js";

interface Alarm {
  setTimeout(ms: number, then: () => void): void;
  destroy(): void;
}
interface Port {
  on(event: "message", listener: () => void): void;
  close(): void;
}

/** A copy, because some fake timers also replace the functions of this module. */
const { setImmediate } = builtin<{ setImmediate(then: () => void): void }>("node:timers") ?? {};
const hasRealImmediate = hasSource("new Immediate(")(setImmediate);
const isRealTimeout = hasSource("new Timeout(");
const nodeProcess = builtin<{ uptime(): number }>("node:process");

/** Milliseconds on a clock that never jumps. Fake timers replace the clocks of Date, performance and hrtime. */
export const now = (): number => (nodeProcess ? nodeProcess.uptime() * 1000 : performance.now());

/**
 * A timer for when all of Node's are fake, perhaps since before this module was loaded. A socket's is out of their
 * reach, and an open port keeps the process alive meanwhile. Returns a function that cancels it.
 */
function realTimer(then: () => void, ms: number): () => void {
  const socket = new (builtin<{ Socket: new () => Alarm }>("node:net")!.Socket)();
  const threads = builtin<{ MessageChannel: new () => { port1: Port } }>("node:worker_threads")!;
  const { port1 } = new threads.MessageChannel();
  socket.setTimeout(Math.max(ms, 1), then);
  port1.on("message", () => {});
  return () => (socket.destroy(), port1.close());
}

/** Calls `then` after the other callbacks of this turn of the event loop, or sooner if that cannot be arranged. */
export function afterTurn(then: () => void): void {
  if (hasRealImmediate) setImmediate!(then);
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
  const cancel = nodeProcess && !isRealTimeout(setTimeout) ? realTimer(wake, ms) : undefined;
  const unwatch = onAbort(signal, wake);
  await woken;
  clearTimeout(timer);
  cancel?.();
  unwatch();
}
