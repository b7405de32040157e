/** `rejected`: not stored, and never will be. `unknown`: may be stored. */
export type Outcome = "rejected" | "unknown";

/** The codes that programs most often act on. Nodes have more. */
export type ErrorCode =
  | "already-exists"
  | "expected-offset-missed"
  | "forbidden"
  | "invalid-argument"
  | "key-reused"
  | "lease-lost"
  | "not-found"
  | "offset-not-written"
  | "offset-removed"
  | "offset-trimmed"
  | "quota-exceeded"
  | "rolled-back"
  | "stream-deleted"
  | "subscription-not-found"
  | "too-large"
  | "unauthenticated"
  | "unavailable"
  // These come from the client itself.
  | "aborted"
  | "bad-answer"
  | "dev-node-failed"
  | "handler-timeout"
  | "handlers-stuck"
  | "node-too-old"
  | "other-cluster"
  | "producer-stopped"
  | "unreachable"
  | (string & {});

/** What a node tells about a refusal. */
export interface Facts {
  stream?: string;
  streamId?: number;
  offset?: number;
  lowestOffset?: number;
  nextOffset?: number;
  resumeOffset?: number;
  resumePosition?: number;
  position?: number;
  /** These three describe the quota of `quota-exceeded`. */
  prefix?: string;
  bytes?: number;
  bytesMax?: number;
  retryAfterMs?: number;
  requestId?: string;
  [name: string]: unknown;
}

interface Details extends ErrorOptions {
  status?: number;
  outcome?: Outcome;
  facts?: Facts;
  idempotencyKey?: string | undefined;
}

/** @internal Makes `instanceof` work in a program that has loaded both the ES module and the CommonJS build. */
export function share(kind: { prototype: object }, name: string): void {
  const mark = Symbol.for(`cairn-client.${name}`);
  Object.defineProperty(kind.prototype, mark, { value: true });
  Object.defineProperty(kind, Symbol.hasInstance, {
    value(this: unknown, one: unknown): boolean {
      // A program's subclass inherits this function.
      return this === kind ? mark in Object(one) : Function.prototype[Symbol.hasInstance].call(this, one);
    },
  });
}

/** A call failed. An argument that cannot even be sent is a TypeError or a RangeError instead. */
export class CairnError extends Error {
  override readonly name = "CairnError";
  readonly code: ErrorCode;
  /** The HTTP status, if there was an answer. */
  readonly status: number | undefined;
  /** Set for every write. It covers all attempts of the call. */
  readonly outcome: Outcome | undefined;
  readonly facts: Facts;
  /** Of an append. Within 10 minutes, it is safe to repeat the append with this key. */
  readonly idempotencyKey: string | undefined;

  constructor(code: ErrorCode, message: string, details: Details = {}) {
    super(message, details);
    this.code = code;
    this.status = details.status;
    this.outcome = details.outcome;
    this.facts = details.facts ?? {};
    this.idempotencyKey = details.idempotencyKey;
  }
}

share(CairnError, "CairnError");

export function hasCode(error: unknown, code: ErrorCode): error is CairnError {
  return error instanceof CairnError && error.code === code;
}

export function checkRange(name: string, value: number, least: number, most: number): void {
  if (Number.isInteger(value) && value >= least && value <= most) return;
  throw new RangeError(`${name} is ${value}: expected an integer from ${least} to ${most}`);
}

/** An ignored field, such as `expected_offset`, would lose a condition or a setting. */
export function checkFields(what: string, given: object, known: readonly string[]): void {
  if (typeof given !== "object") throw new TypeError(`${what}: expected an object, not a ${typeof given}`);
  const unknown = Object.keys(given).find((name) => !known.includes(name));
  if (unknown !== undefined) throw new TypeError(`${what}: unknown field "${unknown}"`);
}
