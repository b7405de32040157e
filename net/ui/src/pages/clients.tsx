// Who uses the nodes.
import { count, literal } from "../format";
import { Table } from "../parts";
import type { OfAll } from "../types";

export type Client = Record<"subject" | "address" | "protocol", string | null> &
  Record<"connections" | "requests_per_second", number>;

const ROWS_MAX = 20;

export function Clients({ of }: { of?: OfAll<{ clients: Client[] }> }) {
  const all = (of?.nodes ?? [])
    .flatMap(({ node, clients = [] }) => clients.map((one) => ({ ...one, node })))
    .sort((a, b) => b.requests_per_second - a.requests_per_second || b.connections - a.connections);
  const rows = all
    .slice(0, ROWS_MAX)
    .map((one) => [
      one.protocol ? one.address : "all others",
      literal(one.subject ?? "–"),
      count(one.requests_per_second),
      count(one.connections),
      one.protocol,
      one.node,
    ]);
  return (
    <section id="clients" class="access even">
      <h2>Clients</h2>
      <Table heads={["Address", "Subject", ">Requests/s", ">Connections", "Protocol", "Node"]} narrow={3} rows={rows} />
      {all.length > ROWS_MAX && (
        <p class="mute">
          These are the {ROWS_MAX} busiest. For more, run <code>cairn console -c clients</code>.
        </p>
      )}
    </section>
  );
}
