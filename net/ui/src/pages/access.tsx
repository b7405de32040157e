// Who may do what, and how much each prefix may store.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { cluster, type Problem } from "../api";
import { count, counted, listed, literal, moment, size } from "../format";
import { useLoad } from "../hooks";
import { now } from "../live";
import { Headline, Pending, Table, Wrong } from "../parts";
import { change, route, withQuery } from "../route";
import type { Identity } from "../types";

type Quota = { prefix: string; bytes_max: number; bytes: number | null };
type Token = Record<"id" | "subject" | "created" | "expires", string> & Record<"note" | "created_by", string | null>;

const FIRST_VERSION = 13;
const ROWS_MAX = 100;
/** As in the alert. */
const NEARLY_FULL = 0.9;
const OWNERS = "That needs an owner: all five permissions on all streams.";

type PartProps<T> = {
  name: string;
  needs: string;
  loaded: { data?: T; problem?: Problem };
  /** A field that narrows the list. Its text is the URL's parameter `name`. */
  find: string;
  children: (data: T) => ComponentChildren;
};

function Part<T>({ name, needs, loaded: { data, problem }, find, children }: PartProps<T>) {
  const refused = problem?.status === 403;
  return (
    <section id={name} class="access even">
      <div class="head">
        <h2>{name[0].toUpperCase() + name.slice(1)}</h2>
        {!refused && (
          <input
            type="search"
            aria-label={find}
            placeholder={find}
            autocapitalize="off"
            value={route.value.query[name] ?? ""}
            onInput={(event) => change({ [name]: event.currentTarget.value, after: undefined })}
          />
        )}
      </div>
      {refused ? (
        <p>
          You may not see the {name}. {needs}
        </p>
      ) : data ? (
        <>
          <Wrong problem={problem} />
          {children(data)}
        </>
      ) : (
        <Pending problem={problem} />
      )}
    </section>
  );
}

const tally = (found: number, all: number, noun: string) =>
  `${found < all ? `${count(found)} of ` : ""}${counted(all, noun)}${found > ROWS_MAX ? `; the first ${ROWS_MAX} are shown` : ""}.`;

const usedOf = ({ bytes, bytes_max }: Quota) => (bytes === null ? 0 : bytes_max ? bytes / bytes_max : 1);

function quotaCells(quota: Quota) {
  const { prefix, bytes, bytes_max } = quota;
  const used = usedOf(quota);
  return [
    <a href={withQuery("#/streams", { prefix, order: "size" })}>{prefix || "all streams"}</a>,
    bytes === null ? "–" : size(bytes),
    size(bytes_max),
    bytes === null ? (
      "not measured yet"
    ) : used >= 1 ? (
      <span class="wrong">full: appends are refused</span>
    ) : (
      <span class={used >= NEARLY_FULL ? "warn" : ""}>
        {used >= NEARLY_FULL && "nearly full: "}
        {Math.floor(100 * used)} %
      </span>
    ),
  ];
}

function Quotas() {
  const loaded = useLoad<{ quotas: Quota[] }>("/v1/quotas", 3000);
  const wanted = route.value.query.quotas ?? "";
  return (
    <Part name="quotas" needs="That needs the permission “observe”." loaded={loaded} find="Prefixes that contain">
      {({ quotas }) => {
        const found = quotas.filter((one) => one.prefix.includes(wanted)).sort((a, b) => usedOf(b) - usedOf(a));
        const rows = found.slice(0, ROWS_MAX).map(quotaCells);
        return (
          <>
            {rows.length > 0 && <Table heads={["Prefix", ">Stored", ">Limit", ">Used"]} rows={rows} />}
            <p class="mute">
              {tally(found.length, quotas.length, "quota")} To set one, run <code>cairn quotas set PREFIX 1GB</code>.
            </p>
          </>
        );
      }}
    </Part>
  );
}

const tokenCells = ({ id, subject, note, created, created_by, expires }: Token) => [
  literal(subject),
  <span class="mono">{id}</span>,
  <>
    {Date.parse(expires) <= now.value && <span class="warn">expired </span>}
    <time dateTime={expires}>{moment(expires, 5)}</time>
  </>,
  literal(note ?? ""),
  <>
    <time dateTime={created}>{moment(created, 5)}</time> {created_by && `by ${literal(created_by)}`}
  </>,
];

function Tokens() {
  const { tokens: subject, after } = route.value.query;
  const path = withQuery("/v1/tokens", { subject, after, limit: ROWS_MAX });
  const loaded = useLoad<{ tokens: Token[]; next?: string | null }>(path);
  const pageAfter = (id?: string) => withQuery("#/access", { ...route.value.query, after: id });
  return (
    <Part name="tokens" needs={OWNERS} loaded={loaded} find="Tokens of the subject">
      {({ tokens, next }) => (
        <>
          {tokens.length > 0 && (
            <Table heads={["Subject", "Id", "Expires", "Note", "Issued"]} narrow={4} rows={tokens.map(tokenCells)} />
          )}
          <p class="mute">
            {counted(tokens.length, "token")}
            {(after || next) && " on this page"}. {after && <a href={pageAfter()}>First page</a>}{" "}
            {next && <a href={pageAfter(next)}>Next page</a>} JWTs and certificates are not listed. Use{" "}
            <code>cairn tokens issue --subject NAME</code> and <code>cairn tokens revoke ID</code>.
          </p>
        </>
      )}
    </Part>
  );
}

function Rules() {
  const loaded = useLoad<{ rules: string[] }>("/v1/policy");
  const wanted = (route.value.query.rules ?? "").toLowerCase();
  return (
    <Part name="rules" needs={OWNERS} loaded={loaded} find="Rules that contain">
      {({ rules }) => {
        const found = rules.filter((one) => one.toLowerCase().includes(wanted));
        return (
          <>
            <ul class="news mono">
              {found.slice(0, ROWS_MAX).map((one) => (
                <li>{literal(one)}</li>
              ))}
            </ul>
            <p class="mute">
              {tally(found.length, rules.length, "rule")} The nodes' policy files count too, but are not listed. To add
              a rule, run <code>cairn auth grant SUBJECT ACTION STREAMS</code>.
            </p>
          </>
        );
      }}
    </Part>
  );
}

function rightsText({ subject, owner, actions, expires }: Identity) {
  if (!subject) return "This node has no policy file, so it uses no rules and asks for no token.";
  const rights = owner
    ? "You are an owner: you may do everything."
    : actions.length
      ? `Your permissions, on at least some streams: ${listed(actions)}.`
      : "You have no permissions.";
  return expires ? `${rights} Your access expires: ${moment(expires, 5)}.` : rights;
}

export function Access() {
  const { data: you, problem, reload } = useLoad<Identity>("/v1/whoami");
  // Rules and tokens are not polled, because an owner's requests go to the audit log.
  const [round, setRound] = useState(0);
  function refresh() {
    reload();
    setRound(round + 1);
  }
  const version = cluster.value?.cluster_version;
  const parts = you?.subject ? [Quotas, Tokens, Rules] : [Quotas];
  return (
    <>
      <div class="head">
        <Headline>
          {you?.subject
            ? `You are signed in as ${literal(you.subject)}.`
            : you
              ? "Everybody may do everything."
              : "Access"}
        </Headline>
        {you?.subject && <button onClick={refresh}>Refresh</button>}
      </div>
      {you && <p class="lead">{rightsText(you)}</p>}
      {version && version < FIRST_VERSION ? (
        <p>
          Rules, tokens and quotas need cluster version {FIRST_VERSION}, and this cluster has {version}. It rises once
          all nodes run and allow the new one.
        </p>
      ) : version && you ? (
        parts.map((One, i) => <One key={`${round} ${i}`} />)
      ) : (
        <Pending problem={problem} />
      )}
    </>
  );
}
