// Ends an attempt that makes no progress.
//
// A client cannot see how far an upload is. But a node itself ends one that is too slow. So until that
// time, a large upload counts as moving while its node answers other requests.
import { byteLength } from "./runtime.js";
import type { HttpRequest, HttpResponse, Transport } from "./transport.js";
import { onAbort, sleep } from "./waiting.js";

/** A node waits for a body this long, and longer by the time that its bytes take at the lowest rate. */
const UPLOAD_GRACE_MS = 30_000;
const UPLOAD_BYTES_PER_MS = 64;
/** A small body gets less of that grace, because its connection is more likely dead than this slow. */
const CRAWL_BYTES_PER_MS = 4;
const LARGE_BYTES = 16 << 10;
/** Another request may have to wait behind this much of an upload. */
const QUEUED_BYTES = 256 << 10;
/** Saves building an exception for each request. */
const ENDED = new Error("the upload has ended");

export const isLarge = (body: string): boolean => body.length >= LARGE_BYTES || byteLength(body) >= LARGE_BYTES;

/** `probeHeaders` are for the requests that watch a large upload. */
export async function sendWatched(
  transport: Transport,
  request: HttpRequest,
  probeHeaders: () => Promise<Record<string, string>>,
): Promise<HttpResponse> {
  const attempt = new AbortController();
  const unwatch = onAbort(request.signal, () => attempt.abort());
  const watchdog = new Watchdog(request.timeoutMs, () => attempt.abort(new Error("no answer in time")));
  try {
    void watchdog.sending(request.body ?? "", request.waitMs, async (signal) => {
      const probe = { method: "GET", target: "/v1/cluster", body: undefined, headers: await probeHeaders(), signal };
      await transport({ ...request, ...probe }, () => {});
    });
    return await transport({ ...request, signal: attempt.signal }, () => watchdog.received());
  } finally {
    watchdog.stop();
    unwatch();
  }
}

class Watchdog {
  readonly #timeoutMs: number;
  readonly #giveUp: () => void;
  readonly #uploaded = new AbortController();
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(timeoutMs: number, giveUp: () => void) {
    this.#timeoutMs = timeoutMs;
    this.#giveUp = giveUp;
  }

  /** `probe` resolves if the node answers. Never rejects. */
  async sending(body: string, waitMs: number, probe: (signal: AbortSignal) => Promise<unknown>): Promise<void> {
    const bytes = byteLength(body);
    const extraMs = waitMs + Math.min(bytes, QUEUED_BYTES) / UPLOAD_BYTES_PER_MS;
    const graceMs = Math.min(bytes / CRAWL_BYTES_PER_MS, UPLOAD_GRACE_MS);
    const endAt = performance.now() + graceMs + bytes / UPLOAD_BYTES_PER_MS;
    const { signal } = this.#uploaded;
    this.#restart(extraMs);
    if (bytes < LARGE_BYTES) return;
    while (!signal.aborted) {
      await sleep(this.#timeoutMs / 2, signal);
      if (signal.aborted || performance.now() > endAt) return;
      const [{ status }] = await Promise.allSettled([probe(signal)]);
      if (status === "fulfilled" && !signal.aborted) this.#restart(extraMs);
    }
  }

  /** A part of the answer has come. */
  received(): void {
    this.stop();
    this.#restart(0);
  }

  stop(): void {
    this.#uploaded.abort(ENDED);
    clearTimeout(this.#timer);
  }

  #restart(extraMs: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(this.#giveUp, this.#timeoutMs + extraMs);
  }
}
