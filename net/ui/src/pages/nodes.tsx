import { withJson, nodeScheme } from "../api";
import { age, counted, listed, moment, told } from "../format";
import { useField, useLoad } from "../hooks";
import { explanation, nodes, refresh } from "../live";
import { Change, Command, Headline, Panel, Pending, Stone, Table } from "../parts";
import { change, route } from "../route";
import type { Election, OfAll } from "../types";
import { Backups } from "./backups";
import { Clients, type Client } from "./clients";
import { ClusterSettings, SettingsWithout } from "./cluster_settings";
import { StandbyStatus } from "./standby";

type Node = (typeof nodes.value)[number];
type Facts = { started: string; now: string; links: { node: string; up: boolean }[]; clients: Client[] };

const close = () => change({ panel: undefined, node: undefined });
const done = () => {
  close();
  refresh();
};

export function statusOf({ id, stone, role, sample, standby }: Node) {
  if (standby) return <StandbyStatus id={id} away={stone === "away"} />;
  if (stone === "away" || stone === "behind")
    return <span class="warn">{stone === "away" ? "unreachable" : "lagging"}</span>;
  if (stone === "leads") return sample && sample.leader === sample.node ? `leader, term ${sample.term}` : "leader";
  if (sample && !sample.leader) return "no leader";
  return role === "learner" ? "learner" : "follower";
}

export function JoinCommand() {
  let n = nodes.value.length + 1;
  while (nodes.value.some((one) => one.id === `n${n}`)) n++;
  const peers = nodes.value.map((one) => one.peer).join(",");
  const local = /^(127\.|localhost|\[::1)/.test(peers);
  const ports = Object.entries({ http: 8080, grpc: 9080, peer: 7080 }).map(
    ([name, port]) => `--${name} ${local ? `127.0.0.1:${port + n}` : `HOST:${port}`}`,
  );
  const security = nodeScheme === "https:" ? " --certs-dir certs" : local ? "" : " --insecure";
  return (
    <>
      <p>
        Run this on {local ? "the same machine" : "the new machine, with its address as HOST"}. The node copies the log,
        and then becomes a voter. With <code>--standby</code> it never votes, and no append waits for it.
      </p>
      <Command text={`cairnd --node-id n${n} --data-dir data/n${n} ${ports.join(" ")} --join ${peers}${security}`} />
      {security === " --insecure" && (
        <p class="warn">With --insecure, anyone who can reach this node can read, write and change the cluster.</p>
      )}
    </>
  );
}

function Remove({ id }: { id: string }) {
  const [typed, bound] = useField();
  const voters = nodes.value.filter((one) => one.id !== id && one.role === "voter").length;
  return (
    <Change
      call={{ method: "DELETE", path: `/v1/cluster/members/${encodeURIComponent(id)}` }}
      label={`Remove ${id} permanently`}
      danger
      disabled={typed !== id}
      done={done}
    >
      <p>
        The cluster will have {counted(voters, "voter")}, and appends will need {Math.floor(voters / 2) + 1} of them.
      </p>
      <SettingsWithout id={id} />
      <label>
        Type {id} to confirm
        <input {...bound} />
      </label>
    </Change>
  );
}

function NodePanel() {
  const { panel, node } = route.value.query;
  if (panel === "add")
    return (
      <Panel title="Add a node" close={close}>
        <JoinCommand />
      </Panel>
    );
  if (!node) return null;
  if (panel === "remove")
    return (
      <Panel key={panel + node} title={`Remove ${node}`} close={close}>
        <Remove id={node} />
      </Panel>
    );
  return (
    <Panel key={node} title="Move leadership" close={close}>
      <Change call={withJson("POST", "/v1/log/leader", { node })} label={`Move leadership to ${node}`} done={done}>
        <p>Appends pause briefly. No data is lost.</p>
      </Change>
    </Panel>
  );
}

function Members({ data }: { data?: OfAll<Facts> }) {
  const rows = nodes.value.map((node) => {
    const { id } = node;
    const facts = data?.nodes.find((one) => one.node === id);
    const missing = nodes.value
      .map((one) => one.id)
      .filter((other) => other !== id && !facts?.links?.some((link) => link.up && link.node === other));
    return [
      <Stone id={id} />,
      statusOf(node),
      <span class="actions">
        {nodes.value.length > 1 && (
          <a href={`#/nodes?panel=remove&node=${id}`} aria-label={`Remove ${id}`}>
            Remove
          </a>
        )}
        {node.stone === "follows" && node.role === "voter" && (
          <a href={`#/nodes?panel=lead&node=${id}`} aria-label={`Make leader: ${id}`}>
            Make leader
          </a>
        )}
      </span>,
      node.http,
      node.version || "–",
      node.zone || "–",
      !facts?.links ? "–" : missing.length ? <span class="warn">{listed(missing)} disconnected</span> : "all",
      facts?.started ? age(Date.parse(facts.now!) - Date.parse(facts.started)) : "–",
    ];
  });
  return (
    <Table
      heads={["Node", "Status", "Actions", "Address", "Version", "Zone", "Connections", ">Uptime"]}
      narrow={3}
      rows={rows}
    />
  );
}

function Elections() {
  const { data, problem } = useLoad<OfAll<{ elections: Election[] }>>("/v1/log/raft?cluster=true", 2000);
  if (!data) return <Pending problem={problem} />;
  const byTerm = new Map<number, Election>();
  // The winner knows best why it stood.
  for (const { node, elections = [] } of data.nodes)
    for (const one of elections) if (one.leader === node || !byTerm.get(one.term)?.leader) byTerm.set(one.term, one);
  return (
    <ol class="news">
      {[...byTerm.values()]
        .sort((a, b) => b.term - a.term)
        .map((one) => (
          <li>
            <time dateTime={one.time}>{moment(one.time, 12)}</time>
            <span>
              <b>
                {one.leader ?? "Nobody"} won term {one.term}:
              </b>{" "}
              {told(one.detail || one.cause)}.
            </span>
          </li>
        ))}
    </ol>
  );
}

export function Nodes() {
  const { headline = "Nodes", findings = [] } = explanation.value ?? {};
  const facts = useLoad<OfAll<Facts>>("/v1/node?cluster=true", 3000).data;
  const election = findings.filter((one) => one.topic === "election").slice(0, 2);
  return (
    <>
      <div class="head">
        <Headline>{headline}</Headline>
        <button onClick={() => change({ panel: "add" })}>Add a node</button>
      </div>
      <p class="lead">{told(election.map((one) => one.text).join(" "))}</p>
      <Members data={facts} />
      <div class="slim">
        <NodePanel />
      </div>
      <ClusterSettings />
      <Backups />
      <div class="columns halves">
        <section>
          <div class="head">
            <h2>Elections</h2>
            <a href="#/nodes/events">All events</a>
          </div>
          <Elections />
        </section>
        <section>
          <h2>Diagnostics</h2>
          <ul class="news">
            {findings
              .filter((one) => !election.includes(one))
              .map((one) => (
                <li>
                  <span>
                    {one.severity === "bad" && <b class="warn">Problem: </b>}
                    {told(one.text)} {one.advice}
                  </span>
                </li>
              ))}
          </ul>
        </section>
      </div>
      <Clients of={facts} />
    </>
  );
}
