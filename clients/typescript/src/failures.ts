// Says what a failed attempt means: whether it may have been stored, and whether another one may succeed.
import type { ErrorCode, Facts } from "./errors.js";
import { fromApi } from "./json.js";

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

/** `isNew`: no node has answered yet, so the address may be wrong. */
export function withoutAnswer(error: unknown, server: string, isNew: boolean): Failure {
  // Only Node tells why. In a browser, every request that fails may have been sent.
  const why = ((error as Error | undefined)?.cause ?? error) as { code?: string; syscall?: string; message?: string };
  const unsent = /^(connect|getaddrinfo) |ECONNREFUSED|CONNECT_TIMEOUT|CERT|LEAF_SIGNATURE/;
  // fetch has OpenSSL's reason in the code, and node:http in the message.
  const lacksTls = /wrong.version.number|packet.length.too.long/i.test(`${why?.code} ${why?.message}`);
  const mayBeStored = !lacksTls && !unsent.test(`${why?.syscall} ${why?.code}`);
  let reason = why?.message || `${why?.code}`;
  if (lacksTls) reason = `this port does not use TLS: use ${server.replace("https:", "http:")}`;
  else if (isNew && !/CERT|LEAF/.test(`${why?.code}`)) reason += ". Is a node running? Is this its HTTP port?";
  const message = `cannot reach ${server}: ${reason}`;
  return { code: "unreachable", message, cause: error, mayBeStored, mayPass: !(lacksTls && isNew) };
}

export function refusal(status: number, problem: Record<string, unknown> | undefined, text: string): Failure {
  const mayPass = [408, 421, 429, 502, 503, 504].includes(status);
  if (typeof problem?.code !== "string") {
    const message = `status ${status}, but not an answer of Cairn: ${JSON.stringify(text.slice(0, 200))}`;
    return { code: "bad-answer", message, status, mayBeStored: status < 400 || status >= 500, mayPass };
  }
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
