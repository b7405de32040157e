// What stands above every page.
import { useEffect } from "preact/hooks";
import { abandoned, base, lost, reconnect, retired, through, nodeScheme, unauthenticated } from "./api";
import { Find, showKeys } from "./find";
import { age, listed, literal, zone } from "./format";
import { useKeys, useLoad } from "./hooks";
import { explanation, mayObserve, nodes, now, pageVersion, signIn } from "./live";
import { go, route, withQuery } from "./route";
import { letterKeys, token, utc } from "./settings";
import type { Identity } from "./types";

const PAGES = Object.entries({
  Overview: "/",
  Streams: "/streams",
  Consumers: "/consumers",
  Log: "/log",
  Nodes: "/nodes",
  Actors: "/actors",
  Access: "/access",
});
const letterOf = (page: string) => (page === "Access" ? "r" : page[0].toLowerCase());
const KEYS = {
  "/": "find a stream",
  "g, then o s c l n a r": "go to a page",
  "j k": "next and previous record",
  "Enter Esc": "open and close",
  t: "go to an offset or a time",
  f: "follow the end",
  c: "copy as curl",
  u: "UTC or local time",
  "?": "this list",
};
const ICON: Record<string, string> = { leads: 'fill="#2f86d6"', follows: 'fill="#7b8f99"' };

/** The nodes as a pile of stones, which is also the icon of the tab. */
function Mark() {
  const all = ["leads", "away", "behind", "follows"].flatMap((stone) =>
    nodes.value.filter((one) => one.stone === stone),
  );
  const shown = all.length > 5 ? all.slice(0, 3) : all;
  const step = 24 / Math.max(3, shown.length);
  const stones = shown.map(({ stone }, i) => {
    const level = shown.length - 1 - i;
    const x = 1 + level * step * 0.375;
    return { stone, box: { x, y: 25 - (level + 1) * step, width: 26 - 2 * x, height: step - 2, rx: step / 2 - 1 } };
  });
  const icon = stones
    .map(({ stone, box }) => {
      const place = Object.entries(box).map(([name, value]) => `${name}="${value}"`);
      return `<rect ${place.join(" ")} ${ICON[stone] ?? 'fill="none" stroke="#d98a00" stroke-width="2"'}/>`;
    })
    .join("");
  const state = lost.value
    ? "No node answers"
    : all[0]?.stone === "leads"
      ? `${all[0].id} leads`
      : all[0] && "No leader";
  const stream = /^\/streams\/(.+)/.exec(route.value.path)?.[1];
  useEffect(() => {
    document.title = [stream, state, "Cairn"].filter(Boolean).join(" · ");
    const svg = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 26 24">${icon}</svg>`;
    document.querySelector<HTMLLinkElement>("[rel=icon]")!.href = `data:image/svg+xml,${encodeURIComponent(svg)}`;
  }, [icon, state, stream]);
  return (
    <svg viewBox="0 0 26 24" role="img" aria-label={explanation.value?.headline ?? "Cairn"}>
      {stones.map(({ stone, box }) => (
        <rect class={stone} {...box} />
      ))}
    </svg>
  );
}

const KeyList = () => (
  <dialog aria-label="Keyboard shortcuts">
    <form method="dialog" class="head">
      <h2>Keyboard shortcuts</h2>
      <button>Close</button>
    </form>
    <dl>{Object.entries(KEYS).map(([keys, what]) => [<dt class="mono">{keys}</dt>, <dd>{what}</dd>])}</dl>
    <button onClick={() => (letterKeys.value = !letterKeys.value)}>
      {letterKeys.value ? "Disable" : "Enable"} single-key shortcuts
    </button>
  </dialog>
);

function Subject() {
  const subject = literal(useLoad<Identity>("/v1/whoami").data?.subject ?? "");
  if (!subject) return null;
  return (
    <>
      {" · "}
      <a id="subject" href="#/access" title={`Signed in as ${subject}`}>
        {subject}
      </a>
    </>
  );
}

export function Header() {
  const here = `/${route.value.path.split("/")[1]}`
    .replace(/^\/groups$/, "/consumers")
    .replace(/^\/records$/, "/streams");
  const switchZone = () => (utc.value = !utc.value);
  useKeys({
    u: switchZone,
    "?": showKeys,
    ...Object.fromEntries(PAGES.map(([name, path]) => [`g ${letterOf(name)}`, () => go(path)])),
  });
  return (
    <header>
      <Mark />
      <nav aria-label="Pages">
        {PAGES.filter(([name]) => mayObserve.value || name === "Streams" || name === "Consumers").map(
          ([name, path]) => (
            <a href={`#${path}`} aria-current={path === here ? "page" : undefined}>
              {name}
            </a>
          ),
        )}
      </nav>
      <Find />
      <span class="mute">
        <span class="through">{through.value && `connected to ${through.value} · `}</span>
        <button class="plain" title="Switch between UTC and local time" onClick={switchZone}>
          {zone()}
        </button>
        {!unauthenticated.value && <Subject key={token.value} />}
        {token.value && [
          " · ",
          <button class="plain" onClick={() => signIn("")}>
            Sign out
          </button>,
        ]}
      </span>
      <KeyList />
    </header>
  );
}

/** Floats above the page, so that nothing moves when it appears. */
export function Notice() {
  const node = through.value;
  const version = nodes.value.find((one) => one.id === node)?.version;
  const pageAt = (address: string) => withQuery(`${address}/ui/#${route.value.path}`, route.value.query);
  const there = pageAt(base.value);
  if (lost.value)
    return (
      <p class="notice wrong">
        No node answers; tried {listed(lost.value.tried)}. What you see is {age(now.value - lost.value.since)} old.{" "}
        <button onClick={reconnect}>Try again</button>
      </p>
    );
  // The members no longer accept requests from a page of this node, so it cannot move by itself.
  if (explanation.value?.removed)
    return (
      <p class="notice wrong">
        {node} was removed from its cluster, and shows old data. Open this page on{" "}
        {nodes.value
          .filter((one) => one.id !== node)
          .map((one, i) => [i > 0 && " or ", <a href={pageAt(`${nodeScheme}//${one.http}`)}>{one.id}</a>])}
        .
      </p>
    );
  if (retired.value)
    return (
      <p class="notice wrong">
        {node} is retired ({retired.value}), and shows old data. Open this page on another node.
      </p>
    );
  if (version && pageVersion.value && version !== pageVersion.value)
    return (
      <p class="notice">
        This page is version {pageVersion.value}, but {node} runs version {version}.{" "}
        <button onClick={() => (base.value.startsWith(location.origin) ? location.reload() : location.assign(there))}>
          Reload
        </button>
      </p>
    );
  if (!abandoned.value || abandoned.value === node) return null;
  const isBack = nodes.value.some((one) => one.id === abandoned.value && one.stone !== "away");
  return (
    <p class="notice">
      {abandoned.value} {isBack ? "was" : "is"} unreachable. Connected to {node}.{" "}
      <a href={there}>Open this page on {node}</a> <button onClick={() => (abandoned.value = "")}>Hide</button>
    </p>
  );
}
