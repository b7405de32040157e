// Limits how many requests run at once. Otherwise one failed bulk request could open 1,000 connections.
import type { HttpRequest, Reply } from "./transport.js";
import { onAbort } from "./waiting.js";

const CONNECTIONS_MAX = 100;

/** For one server. Pass it no long poll, which would hold up the other requests. */
export class ConnectionLimit {
  readonly #send: (request: HttpRequest) => Promise<Reply>;
  /** Oldest first. It is empty while a connection is free. */
  readonly #waiting = new Set<() => void>();
  #free = CONNECTIONS_MAX;

  constructor(send: (request: HttpRequest) => Promise<Reply>) {
    this.#send = send;
  }

  /** Resolves with undefined if the request's signal aborts before it is sent. */
  async send(request: HttpRequest): Promise<Reply | undefined> {
    const since = performance.now();
    if (this.#free > 0) --this.#free;
    else if (!(await this.#wait(request.signal))) return undefined;
    try {
      if (request.signal?.aborted) return undefined;
      // Behind a silent node, all waiting calls move on after one timeout, and not each after its own.
      if (performance.now() - since > request.timeoutMs / 2)
        throw Object.assign(new Error("no free connection in time"), { code: "CONNECT_TIMEOUT" });
      return await this.#send(request);
    } finally {
      const [next] = this.#waiting;
      if (next) next();
      else ++this.#free;
    }
  }

  /** True when a request has handed over its connection, and false if the signal aborts first. */
  #wait(signal: AbortSignal | undefined): Promise<boolean> {
    let unwatch = () => {};
    return new Promise<boolean>((resolve) => {
      const wake = (isGranted = true) => {
        this.#waiting.delete(wake);
        resolve(isGranted);
      };
      this.#waiting.add(wake);
      unwatch = onAbort(signal, () => wake(false));
    }).finally(() => unwatch());
  }
}
