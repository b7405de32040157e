// Says what a failed attempt means: whether it may have been stored, and whether another one may succeed.
import type { ErrorCode, Facts } from "./errors.js";
import { fromApi } from "./json.js";
import type { Reply } from "./transport.js";

export interface Failure {
  code: ErrorCode;
  message: string;
  status?: number;
  facts?: Facts;
  cause?: unknown;
  mayBeStored: boolean;
  mayPass: boolean;
}

/** What older nodes say about a feature that they lack. */
const TOO_OLD: [RegExp, string][] = [
  [/^(unknown|duplicate) query parameter 'where'/, "`where`"],
  [/^unknown query parameter 'where_syntax'/, "`[]` and `*=`"],
  [/^unknown query parameter 'last'/, "`last`"],
  [/^(unknown|the) header Cairn-Retry-Conflicts($| is not supported)/i, "`retryConflicts`"],
];

/** What nock, msw and undici's MockAgent say when a test has not allowed a request. */
const MOCK_REFUSAL = /^Nock: |^\[MSW\] |^Mock dispatch not matched/;
/** A proxy's error page may lack the headers of CORS too, so a refusal is final only after about a second. */
const CORS_ATTEMPTS = 6;
const PASSING = [408, 421, 429, 502, 503, 504];

const quoted = (text: string) => JSON.stringify(text.slice(0, 200));

/**
 * True for what the fetch of Next.js throws instead of sending a request, to end the prerendering of a page.
 * Next.js must get that very object back.
 */
export function isFrameworkSignal(error: unknown): boolean {
  const { digest, code, $$typeof, message } = Object(error) as Record<string, unknown>;
  if (typeof digest === "string" && /^(DYNAMIC_SERVER_USAGE|HANGING_PROMISE|BAILOUT_|NEXT_PRERENDER)/.test(digest))
    return true;
  const isPostponed = $$typeof === Symbol.for("react.postpone") || /bail out of prerendering/.test(String(message));
  return isPostponed || code === "NEXT_STATIC_GEN_BAILOUT";
}

/** `count` is the number of the attempt. */
export function corsRefusal(failure: Failure, server: string, origin: string, count: number): Failure {
  const advice = `start each node with --cors-origin ${origin}`;
  const message = `${server} answers, but does not allow this page's origin (CORS): ${advice}`;
  return { ...failure, message, mayPass: count < CORS_ATTEMPTS };
}

/** `isNew`: no node has answered yet, so the address may be wrong. */
export function withoutAnswer(error: unknown, server: string, isNew: boolean): Failure {
  // Only Node tells why. In a browser, every request that fails may have been sent.
  const why = ((error as Error | undefined)?.cause ?? error) as { code?: string; syscall?: string; message?: string };
  const unsent = /^(connect|getaddrinfo) |ECONNREFUSED|CONNECT_TIMEOUT|CERT|LEAF_SIGNATURE/;
  // fetch has OpenSSL's reason in the code, and node:http in the message.
  const lacksTls = /wrong.version.number|packet.length.too.long/i.test(`${why?.code} ${why?.message}`);
  const mayBeStored = !lacksTls && !unsent.test(`${why?.syscall} ${why?.code}`);
  let reason = why?.message || `${why?.code}`;
  const isMocked = MOCK_REFUSAL.test(reason);
  if (lacksTls) reason = `this port does not use TLS: use ${server.replace("https:", "http:")}`;
  else if (isNew && !isMocked && !/CERT|LEAF/.test(`${why?.code}`)) reason += ". Is a node running? Is this its HTTP port?";
  const message = `cannot reach ${server}: ${reason}`;
  return { code: "unreachable", message, cause: error, mayBeStored, mayPass: !(isNew && (lacksTls || isMocked)) };
}

/** In an outage, a proxy may answer anything. Only before any node has answered is the address to blame. */
function notFromNode({ status, headers, text }: Reply, isNew: boolean, writes: boolean): Failure {
  if (status === 413 && writes) {
    const message = "a proxy refuses the size of the request: raise its limit, or send less";
    return { code: "too-large", message, status, mayBeStored: false, mayPass: false };
  }
  const location = status >= 300 && status < 400 && headers.get("Location");
  const what = headers.has("Cairn-Node") ? "the answer is cut off or changed" : "not an answer of Cairn";
  const advice = isNew ? ". The client follows no redirects: give it the final address" : "";
  const shown = location ? `a redirect to ${quoted(location)}${advice}` : quoted(text);
  const mayPass = !isNew || PASSING.includes(status);
  const message = `status ${status}, but ${what}: ${shown}`;
  return { code: "bad-answer", message, status, mayBeStored: status < 400 || status >= 500, mayPass };
}

export function refusal(reply: Reply, isNew: boolean, writes: boolean): Failure {
  const { status, body: problem } = reply;
  if (typeof problem?.code !== "string") return notFromNode(reply, isNew, writes);
  const mayPass = PASSING.includes(status) || (problem.code === "wrong-port" && !isNew);
  const lacking = status === 400 && TOO_OLD.find(([words]) => words.test(String(problem.detail)));
  if (lacking) {
    const message = `this node is too old for ${lacking[1]}: upgrade it`;
    return { code: "node-too-old", message, status, mayBeStored: false, mayPass };
  }
  const common = ["type", "title", "status", "detail", "code", "outcome"];
  const facts = fromApi<Facts>(Object.fromEntries(Object.entries(problem).filter(([name]) => !common.includes(name))));
  const mayBeStored = problem.outcome ? problem.outcome !== "rejected" : status >= 500;
  return { code: problem.code, message: String(problem.detail), status, facts, mayBeStored, mayPass };
}
