// Small parts that many pages use.
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { curl, send, type Call, type Problem } from "./api";
import { age, count, moment } from "./format";
import { useAction, useKeys } from "./hooks";
import { nodes, now } from "./live";

type Children = { children?: ComponentChildren };

/** CSS draws the commas, so that a copied number has none. */
export const Num = ({ n }: { n?: number }) => (
  <>
    {n === undefined
      ? "–"
      : count(n)
          .split(",")
          .map((part, i) => [i > 0 && <i />, part])}
  </>
);

export const When = ({ time, length }: { time: string; length?: number }) => (
  <>
    <time dateTime={time}>{moment(time, length)}</time>{" "}
    <span class="mute">{age(now.value - Date.parse(time))} ago</span>
  </>
);

export const Stone = ({ id }: { id: string }) => (
  <b class={`stone ${nodes.value.find((one) => one.id === id)?.stone ?? ""}`}>{id}</b>
);

export const Headline = ({ children }: Children) => <h1 tabIndex={-1}>{children}</h1>;

export function Wrong({ problem }: { problem?: Problem }) {
  // The notice above the page already says that reads get no answer.
  if (!problem || (problem.code === "no-answer" && !problem.outcome)) return null;
  return (
    <p class="wrong" role="alert">
      {problem.outcome === "unknown" && "The request may have succeeded. Check before you retry: "}
      {problem.detail}
    </p>
  );
}

/** Stands where data will be. */
export const Pending = ({ problem }: { problem?: Problem }) =>
  problem ? <Wrong problem={problem} /> : <div class="pending" role="img" aria-label="Loading" />;

/** A head that starts with > stands to the right. Columns from `narrow` on are hidden on a phone. */
export function Table({
  heads,
  rows,
  narrow = 9,
  sort,
}: {
  heads: string[];
  rows: ComponentChildren[][];
  narrow?: number;
  sort?: { by?: string; set: (head?: string) => void };
}) {
  const look = (i: number) => `${heads[i][0] === ">" ? "right" : ""} ${i >= narrow ? "wide-only" : ""}`;
  return (
    <table>
      <thead>
        <tr>
          {heads
            .map((head) => head.replace(">", ""))
            .map((head, i) => (
              <th class={look(i)}>
                {sort ? (
                  <button
                    class="plain"
                    aria-pressed={sort.by === head}
                    onClick={() => sort.set(sort.by === head ? undefined : head)}
                  >
                    {head}
                  </button>
                ) : (
                  head
                )}
              </th>
            ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <tr>
            {heads.map((_, i) => (
              <td class={look(i)}>{row[i]}</td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

// navigator.clipboard exists only with TLS or on localhost.
function copy(text: string) {
  const put = (event: ClipboardEvent) => {
    event.preventDefault();
    event.clipboardData!.setData("text/plain", text);
  };
  if (navigator.clipboard) return navigator.clipboard.writeText(text);
  addEventListener("copy", put, { once: true });
  document.execCommand("copy");
}

/** Hands a file to the browser. */
export function save(parts: BlobPart[], name: string) {
  // Never a record's own type: the browser must not run it.
  const href = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 10_000);
}

export function Copy({ text, children, shortcut }: { text: string; shortcut?: string } & Children) {
  const [copied, setCopied] = useState(false);
  async function run() {
    await copy(text);
    setCopied(true);
    setTimeout(() => setCopied(false), 1500);
  }
  useKeys(shortcut ? { [shortcut]: run } : {});
  return (
    <button type="button" onClick={run}>
      {copied ? "Copied" : children}
    </button>
  );
}

export const Command = ({ text }: { text: string }) => (
  <div class="command">
    <pre>{text.length > 2000 ? `${text.slice(0, 2000)}…` : text}</pre>
    <Copy text={text} shortcut="c">
      Copy
    </Copy>
  </div>
);

/** Takes the focus, unless it is `quiet`, and gives it back when it closes. */
export function Panel({
  title,
  close,
  quiet,
  children,
}: { title: ComponentChildren; close: () => void; quiet?: boolean } & Children) {
  const self = useRef<HTMLElement>(null);
  useKeys({ Escape: close });
  useLayoutEffect(() => {
    if (quiet) return;
    const opener = document.activeElement as HTMLElement | null;
    (self.current!.querySelector<HTMLElement>("textarea, input") ?? self.current!).focus();
    return () => opener?.focus();
  }, []);
  return (
    <section class="panel" ref={self} tabIndex={0} aria-labelledby="panel-title">
      <div class="head">
        <h2 id="panel-title">{title}</h2>
        <button onClick={close}>Close</button>
      </div>
      {children}
    </section>
  );
}

type ChangeProps = { call: Call; label: string; danger?: boolean; disabled?: boolean; done: () => void } & Children;

/** A form that sends one request, and shows it as curl. */
export function Change({ call, label, danger, disabled, done, children }: ChangeProps) {
  const action = useAction(() => send(call).then(done));
  return (
    <form onSubmit={action.run}>
      {children}
      <button class={danger ? "danger" : "main"} disabled={disabled || action.busy}>
        {label}
      </button>
      <Wrong problem={action.problem} />
      <Command text={curl(call)} />
    </form>
  );
}
