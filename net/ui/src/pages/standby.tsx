import { duration } from "../format";
import { useLoad } from "../hooks";
import { explanation } from "../live";
import { withQuery } from "../route";

/** As in the alert CairnStandbyLags. */
const LAG_MS_MAX = 60_000;

type Raft = { peers: { node: string; lag_ms?: number | null }[] };

/** Only the leader knows the lag. */
export function StandbyStatus({ id, away }: { id: string; away: boolean }) {
  const node = explanation.value?.leader;
  const { data, problem } = useLoad<Raft>(node ? withQuery("/v1/log/raft", { node }) : undefined, 1000);
  const lag = problem ? undefined : data?.peers.find((one) => one.node === id)?.lag_ms;
  return (
    <span class={away || (lag ?? 0) > LAG_MS_MAX ? "warn" : ""}>
      standby, {away && "unreachable, "}
      {lag ? `${duration(lag)} behind` : lag === 0 ? "up to date" : "lag unknown"}
    </span>
  );
}
