// Starts the console, and chooses the page for the URL.
import { render } from "preact";
import { useLayoutEffect } from "preact/hooks";
import { lost, unauthenticated, unknownName } from "./api";
import { GroupPage } from "./consumers/group";
import { Consumers } from "./consumers/list";
import { SubscriptionPage } from "./consumers/subscription";
import { Header, Notice } from "./header";
import { useCalm, useField } from "./hooks";
import { explanation, mayObserve, refusal, signIn, start } from "./live";
import { Access } from "./pages/access";
import { ActorPage, Actors } from "./pages/actors";
import { Events } from "./pages/events";
import { LogPage } from "./pages/log";
import { Nodes } from "./pages/nodes";
import { Overview } from "./pages/overview";
import { Streams } from "./pages/streams";
import { TracePage } from "./pages/trace";
import { Command, Headline, Wrong } from "./parts";
import { route } from "./route";
import { theme, token } from "./settings";
import { StreamPage } from "./stream/page";
import { PrefixPage } from "./stream/prefix";

const PAGES = new Map(
  Object.entries({
    "/": Overview,
    "/log": LogPage,
    "/nodes": Nodes,
    "/nodes/events": Events,
    "/actors": Actors,
    "/actors/trace": TracePage,
  }),
);

function SignIn() {
  const [text, bound] = useField();
  function onSubmit(event: Event) {
    event.preventDefault();
    signIn(text.trim());
  }
  return (
    <form class="slim" onSubmit={onSubmit}>
      <Headline>This cluster needs a token.</Headline>
      <p class="lead">Ask the person who runs it for one. It is kept for this tab only.</p>
      <label>
        Token
        <input type="password" required pattern="[ -~]+" autocomplete="off" {...bound} />
      </label>
      <button class="main">Sign in</button>
      {token.value && <Wrong problem={unauthenticated.value} />}
    </form>
  );
}

const UnknownName = () => (
  <div class="slim">
    <Headline>This node does not know the name {location.hostname}.</Headline>
    <p class="lead">
      It answers only under its own names, to keep other web sites out. If this name is yours, start every node with
      this flag, and reload the page.
    </p>
    <Command text={`--allowed-hosts ${location.hostname.replace(/\.$/, "")}`} />
  </div>
);

function Page({ path }: { path: string }) {
  const stream = /^\/streams\/(.+)/.exec(path);
  const subscription = /^\/consumers\/(.+)/.exec(path);
  const group = /^\/groups\/(.+)/.exec(path);
  const actor = /^\/actors\/([^/]+)\/(\d+)$/.exec(path);
  const Known = PAGES.get(path);
  if (unknownName.value) return <UnknownName />;
  if (unauthenticated.value) return <SignIn />;
  const { prefix = "" } = route.value.query;
  if (path === "/records") return <PrefixPage key={prefix} prefix={prefix} />;
  // No stream's name ends like this.
  if (stream && /[/~]$/.test(path)) return <PrefixPage prefix={stream[1]} />;
  if (stream) return <StreamPage name={stream[1]} />;
  if (subscription) return <SubscriptionPage name={subscription[1]} />;
  if (group) return <GroupPage cursor={group[1]} />;
  if (path === "/consumers") return <Consumers />;
  if (path === "/access") return <Access />;
  if (path === "/streams" || (path === "/" && !mayObserve.value)) return <Streams />;
  if (!mayObserve.value)
    return (
      <>
        <Headline>This page needs the permission “observe”.</Headline>
        <Wrong problem={refusal.value} />
      </>
    );
  if (actor) return <ActorPage node={actor[1]} id={actor[2]} />;
  return Known ? <Known /> : <Headline>There is no page {path}.</Headline>;
}

const Announcer = () => (
  <p class="unseen" role="status">
    {useCalm(lost.value ? "No node answers." : explanation.value?.headline, 5000)}
  </p>
);

function App() {
  const { path } = route.value;
  useLayoutEffect(() => {
    if (document.activeElement?.closest(".panel")) return;
    scrollTo(0, 0);
    document.querySelector("h1")?.focus();
  }, [path]);
  return (
    <>
      <Header />
      <main class={lost.value && "stale"}>
        <Page key={path + token.value} path={path} />
      </main>
      <footer>
        <Notice />
        <Announcer />
      </footer>
    </>
  );
}

// A selected time is copied as RFC 3339 in UTC.
addEventListener("copy", (event) => {
  const time = getSelection()?.anchorNode?.parentElement?.closest("time");
  if (!time || String(getSelection()).trim() !== time.textContent) return;
  event.preventDefault();
  event.clipboardData!.setData("text/plain", time.dateTime);
});
theme.subscribe((name) => (document.documentElement.style.colorScheme = name));
start();
render(<App />, document.body);
