// Sends a worker's acks from one turn of the event loop in one request.
//
// Their slots then become free together, so the next pull asks for several leases. No ack waits for a handler.
import { CairnError } from "./errors.js";
import type { Ack, AckResult } from "./subscription_types.js";
import { afterTurn } from "./waiting.js";

/** Only for acks without appends, which a node applies independently of each other. */
export class SharedAcks {
  readonly #send: (acks: Ack[]) => Promise<AckResult>;
  #open: { acks: Ack[]; sent: Promise<AckResult> } | undefined;

  constructor(send: (acks: Ack[]) => Promise<AckResult>) {
    this.#send = send;
  }

  /** Settles as a request with only this ack would. */
  async send(ack: Ack): Promise<AckResult> {
    const { acks, sent } = (this.#open ??= { acks: [], sent: this.#sendAfterTurn() });
    acks.push(ack);
    try {
      const result = await sent;
      return { ...result, lost: result.lost.filter((lease) => lease === ack.lease) };
    } catch (error) {
      // One invalid ack makes a node refuse all of them, and a proxy may refuse their total size.
      if (acks.length === 1 || !(error instanceof CairnError) || ![400, 413].includes(error.status ?? 0)) throw error;
      const result = await this.#send([ack]);
      return { ...result, repeated: result.repeated || error.outcome === "unknown" };
    }
  }

  async #sendAfterTurn(): Promise<AckResult> {
    await new Promise<void>(afterTurn);
    const { acks } = this.#open!;
    this.#open = undefined;
    return this.#send(acks);
  }
}
