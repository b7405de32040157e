// Waits that an AbortSignal ends.

// One listener for each signal: Node warns about more than ten, and AbortSignal.any leaks in Node 20.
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
  const unwatch = onAbort(signal, wake);
  await woken;
  clearTimeout(timer);
  unwatch();
}
