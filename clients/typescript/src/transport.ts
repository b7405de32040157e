// One HTTP request and its response, and how fetch sends it. node_http.ts has a cheaper way.
import type { LaneName } from "./lane.js";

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
  lane: LaneName;
  /** How many a bulk request has. */
  appends?: number;
  /** Another server is still untried, so do not wait long for a connection. */
  isHasty: boolean;
  /** The call's last attempt has failed, and not merely with a 429. */
  isRetry: boolean;
  /** How often the call has got 429. */
  overloads: number;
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

/** Rejects unless the whole response arrives. With `onReceived`, the caller watches the time, and aborts the signal. */
export type Transport = (request: HttpRequest, onReceived: () => void) => Promise<HttpResponse>;

export async function sendWithFetch(
  send: (url: string, init: RequestInit) => Promise<Response>,
  { server, target, method, body, signal, ...request }: HttpRequest,
  onReceived: () => void,
): Promise<HttpResponse> {
  const headers = new Headers(request.headers);
  // Only this makes fetch drop a connection that a TCP balancer has given to a bad node. Browsers ignore it.
  if (request.isRetry) headers.set("Connection", "close");
  const init = { method, headers, body, signal, redirect: "manual", cache: "no-store" } as const;
  const response = await send(server + target, init);
  onReceived();
  const decoder = new TextDecoder();
  const reader = response.body?.getReader();
  let text = "";
  for (let piece = await reader?.read(); piece?.value; piece = await reader?.read()) {
    text += decoder.decode(piece.value, { stream: true });
    onReceived();
  }
  return { status: response.status, headers: response.headers, text };
}
