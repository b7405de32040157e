import type { Cairn, StreamRecord } from "cairn-client";

export type Booking = { amount: number; balance: number };
export class NoFunds extends Error {}

export function book(cairn: Cairn, account: string, amount: number, key: string) {
  return cairn.stream<Booking>(`accounts/${account}`).decide((records) => {
    const balance = records.reduce((sum, record) => sum + record.value.amount, amount);
    if (balance < 0) throw new NoFunds(account);
    return [{ value: { amount, balance } }];
  }, { idempotencyKey: key });
}

export function statement({ stream, value }: StreamRecord<Booking>) {
  const line = `${value.amount < 0 ? "" : "+"}${value.amount}, now ${value.balance}`;
  return { appends: [{ stream: stream.replace("accounts/", "statements/"), records: [{ value: line }] }] };
}
