// One request of a producer, which is stored once however long an outage lasts.
//
// Its idempotency key makes retries safe, but nodes may forget a key after ten minutes. So after a longer doubt, the
// batch asks whether they know its key. If not, it was either never stored or forgotten. Nodes forget keys in the order
// of their age, so if they still know the key of the batch before, it was never stored.
import { CairnError, hasCode } from "./errors.js";
import { type Call, type Doubt, hasOutlivedKey, type Link } from "./link.js";
import { appendCall } from "./records.js";

const UNSURE = "cannot tell whether the last batch is stored";

/** The encoded records of each stream. */
export type Parts = Map<string, string[]>;

/** @internal The body of a POST /v1/append. `condition` is for its first part. */
export function encodeParts(parts: Parts, condition = ""): string {
  const appends = [...parts].map(([name, all]) => `"stream":"${name}","records":[${all.join()}]`);
  return `{"appends":[{${condition}${appends.join("},{")}}]}`;
}

/** @internal */
export class Batch {
  readonly #link: Link;
  readonly #parts: Parts;
  readonly #call: Call;
  readonly #patience: Partial<Call>;
  readonly #doubt: Doubt = {};

  /** `call` stores `parts`, whose names are valid. `patience` is added to all requests. */
  constructor(link: Link, parts: Parts, call: Call, patience: Partial<Call>) {
    this.#link = link;
    this.#parts = parts;
    this.#call = call;
    this.#patience = { ...patience, retryForMs: Infinity };
  }

  /** Once the batch is stored, this call fails with `key-reused` for as long as the nodes know its key. */
  get trace(): Call {
    const [first] = this.#parts.keys();
    return this.#inquiry(new Map([[first!, []]]));
  }

  /** Resolves with the first offset in each stream. `earlier` is the trace of the link's previous batch. */
  async store(earlier: Call | undefined): Promise<Map<string, number>> {
    for (;;) {
      try {
        return await this.#offsets({ ...this.#call, ...this.#patience, doubt: this.#doubt });
      } catch (error) {
        if (!(error instanceof CairnError) || !hasOutlivedKey(this.#doubt) || this.#patience.stop?.aborted) throw error;
        const offsets = await this.#resolveDoubt(error, earlier);
        if (offsets) return offsets;
      }
    }
  }

  /** Resolves with the offsets if the batch is stored, and with undefined if it may be sent again. */
  async #resolveDoubt(last: CairnError, earlier: Call | undefined): Promise<Map<string, number> | undefined> {
    try {
      return await this.#offsets(this.#inquiry(this.#parts));
    } catch (error) {
      if (!(error instanceof CairnError)) throw last;
      if (error.code !== "expected-offset-missed")
        throw new CairnError(error.code, `${UNSURE}: ${error.message}`, { outcome: "unknown", cause: error });
    }
    this.#doubt.since = Date.now(); // an attempt may still have been on its way
    const answer = earlier && (await this.#link.call(earlier).catch((error: unknown) => error));
    if (hasCode(answer, "key-reused")) return undefined;
    const message = `${UNSURE}: its idempotency key may have expired: ${last.message}`;
    throw new CairnError(last.code, message, { outcome: "unknown", cause: last });
  }

  /** Stores nothing, because its condition fails. But a node looks up the key first. */
  #inquiry(parts: Parts): Call {
    const body = encodeParts(parts, `"expected_offset":${Number.MAX_SAFE_INTEGER},`);
    const options = { idempotencyKey: this.#call.headers!["Idempotency-Key"], retryConflicts: true };
    return { ...appendCall("/v1/append", body, options, []), ...this.#patience, write: undefined };
  }

  async #offsets(call: Call): Promise<Map<string, number>> {
    type Receipt = { stream: string; offset: number };
    const { body } = await this.#link.call<Receipt & { appends?: Receipt[] }>(call);
    return new Map((body.appends ?? [body]).map(({ stream, offset }) => [stream, offset]));
  }
}
