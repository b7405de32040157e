// Kafka's oldest open transactions, and a way to abort one.
import { useState } from "preact/hooks";
import { withJson } from "../api";
import { age, counted } from "../format";
import { useLoad } from "../hooks";
import { explanation } from "../live";
import { Change, Panel, Table } from "../parts";

type Transaction = {
  id: string;
  position: number;
  age_ms: number;
  timeout_ms: number;
  stream_count: number;
  streams: { stream: string }[];
};
type Listed = { open: number; transactions: Transaction[] };

function streamsOf({ streams: [first], stream_count: n }: Transaction) {
  return !first ? counted(n, "stream") : n > 1 ? `${first.stream} and ${n - 1} more` : first.stream;
}

function Abort({ one: { id, position }, close }: { one: Transaction; close: () => void }) {
  const call = withJson("POST", `/v1/transactions/${encodeURIComponent(id)}/abort`, { position });
  return (
    <Panel title={`Abort the transaction of ${id}?`} close={close}>
      <Change call={call} label="Discard its records" danger done={close}>
        <p>
          Readers go on, and never see its records. Its producer is fenced, and must start again. A program that commits
          after a restart, such as Flink, loses these records.
        </p>
      </Change>
    </Panel>
  );
}

/** Shows and loads nothing while none is open. */
export function OpenTransactions() {
  const some = explanation.value?.findings.some((one) => one.topic === "transactions");
  const { data } = useLoad<Listed>(some ? "/v1/transactions?limit=5" : undefined, 2000);
  const [chosen, choose] = useState<Transaction | undefined>(undefined);
  const rows = (data?.transactions ?? []).map((one) => [
    <span class="error">{one.id}</span>,
    age(one.age_ms),
    <button class="link" aria-label={`Abort ${one.id}`} onClick={() => choose(one)}>
      Abort
    </button>,
    age(one.timeout_ms),
    streamsOf(one),
  ]);
  return (
    <>
      {data && rows.length > 0 && (
        <section class="consumers">
          <h2>{counted(data.open, "open transaction")}</h2>
          <p class="mute">The oldest first. Readers of a stream wait at its first open record.</p>
          <Table heads={["Transactional id", "Open for", "Action", "Timeout", "Streams"]} narrow={3} rows={rows} />
        </section>
      )}
      {chosen && <Abort one={chosen} close={() => choose(undefined)} />}
    </>
  );
}
