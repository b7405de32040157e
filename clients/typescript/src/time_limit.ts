import { CairnError, checkRange } from "./errors.js";
import { onAbort, sleep } from "./waiting.js";

/** A handler whose signal has aborted gets this long to end. */
const CLEAN_UP_MS = 2000;

/** @internal Applies `maxTimeMs` to the handlers of one worker. */
export class TimeLimit {
  readonly #ms: number | undefined;
  /** Handlers that still run after their time. These promises never reject. */
  readonly #overdue = new Set<Promise<unknown>>();

  constructor(ms: number | undefined) {
    if (ms !== undefined) checkRange("maxTimeMs", ms, 1, 2 ** 31 - 1);
    this.#ms = ms;
  }

  /** Settles as the handler does, or rejects when its time is over. */
  async run(handler: (signal: AbortSignal) => unknown, lost: AbortSignal): Promise<unknown> {
    if (this.#ms === undefined) return handler(lost);
    await sleep(0); // in a turn of its own, so that the start of the next handler does not count
    const own = new AbortController();
    const unwatch = onAbort(lost, () => own.abort(lost.reason));
    const ended = new AbortController();
    const waiting = sleep(this.#ms, ended.signal);
    const dueAt = performance.now() + this.#ms;
    const result = (async () => handler(own.signal))();
    const settled = Promise.allSettled([result]).then(() => ended.abort());
    await waiting;
    unwatch();
    // No timer fires while a handler blocks the event loop.
    if (ended.signal.aborted && performance.now() <= dueAt) return result;
    this.#overdue.add(settled);
    void settled.then(() => this.#overdue.delete(settled));
    const error = new CairnError("handler-timeout", `the handler ran longer than maxTimeMs (${this.#ms})`);
    own.abort(error);
    throw error;
  }

  /** Rejects if `concurrency` handlers are still running after their time. */
  async check(concurrency: number): Promise<void> {
    while (this.#overdue.size >= concurrency) {
      const ended = new AbortController();
      void Promise.race(this.#overdue).then(() => ended.abort());
      await sleep(CLEAN_UP_MS, ended.signal);
      if (ended.signal.aborted) continue;
      const what = `${this.#overdue.size} handlers are still running after maxTimeMs (${this.#ms})`;
      throw new CairnError("handlers-stuck", `${what}: restart the process, and let the handler obey its signal`);
    }
  }
}
