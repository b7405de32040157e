// One HTTP request and its response, and how fetch sends it. node_http.ts has a cheaper way.
import { onAbort } from "./waiting.js";
import { Watchdog } from "./watchdog.js";

export interface HttpRequest {
  /** A base URL without a final slash. */
  server: string;
  method: string;
  /** The path and the query. */
  target: string;
  headers: Record<string, string>;
  body: string | undefined;
  /** The request fails after this long without progress. */
  timeoutMs: number;
  /** The node may hold the response for this much longer. */
  waitMs: number;
  signal: AbortSignal | undefined;
}

export type ResponseHeaders = Pick<Headers, "get" | "has">;

export interface HttpResponse {
  status: number;
  headers: ResponseHeaders;
  text: string;
}

/** A response with its parsed body, which is undefined unless it is JSON from a node. */
export interface Reply extends HttpResponse {
  body: Record<string, unknown> | undefined;
}

/** Rejects unless the whole response arrives. `probeHeaders` are for the requests that watch a large upload. */
export async function sendWithFetch(
  send: (url: string, init: RequestInit) => Promise<Response>,
  request: HttpRequest,
  probeHeaders: () => Promise<Record<string, string>>,
): Promise<HttpResponse> {
  const { server, method, body } = request;
  const attempt = new AbortController();
  const unwatch = onAbort(request.signal, () => attempt.abort());
  const watchdog = new Watchdog(request.timeoutMs, () => attempt.abort(new Error("no answer in time")));
  try {
    const headers = new Headers(request.headers);
    const init = { method, headers, body, redirect: "manual", cache: "no-store" } as const;
    void watchdog.sending(body ?? "", request.waitMs, async (signal) => {
      const probe = { ...init, method: "GET", body: undefined, signal };
      const answer = await send(`${server}/v1/cluster`, { ...probe, headers: new Headers(await probeHeaders()) });
      await answer.arrayBuffer();
    });
    const response = await send(server + request.target, { ...init, signal: attempt.signal });
    watchdog.received();
    const decoder = new TextDecoder();
    const reader = response.body?.getReader();
    let text = "";
    for (let piece = await reader?.read(); piece?.value; piece = await reader?.read()) {
      text += decoder.decode(piece.value, { stream: true });
      watchdog.received();
    }
    return { status: response.status, headers: response.headers, text };
  } finally {
    watchdog.stop();
    unwatch();
  }
}
