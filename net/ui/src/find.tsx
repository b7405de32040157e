// The field in the header: finds streams, and takes commands after ">".
import { useRef, useState } from "preact/hooks";
import { counted, roughly } from "./format";
import { useField, useKeys, useLoad } from "./hooks";
import { nodes } from "./live";
import { entriesOf, listPath } from "./pages/streams";
import { startTrace } from "./pages/trace";
import { go } from "./route";
import { theme, utc } from "./settings";
import type { StreamList } from "./types";

type Choice = { name: string; note?: string; run?: () => unknown };

export const showKeys = () => document.querySelector("dialog")!.showModal();

const commands = (): Choice[] => [
  ...nodes.value
    .filter((one) => one.stone === "follows" && one.role === "voter")
    .map(({ id }) => ({ name: `move leadership to ${id}`, run: () => go(`/nodes?panel=lead&node=${id}`) })),
  { name: "trace an append", run: startTrace },
  { name: "create a stream", run: () => go("/streams?panel=create") },
  { name: "add a node", run: () => go("/nodes?panel=add") },
  ...["dark", "light", ""].map((name) => ({ name: `${name || "system"} theme`, run: () => (theme.value = name) })),
  { name: utc.value ? "local time" : "UTC", run: () => (utc.value = !utc.value) },
  { name: "keyboard shortcuts", run: showKeys },
];

function useChoices(text: string) {
  const isCommand = text.startsWith(">");
  const { data, last, problem } = useLoad<StreamList>(text && !isCommand ? listPath(text, 12) : undefined);
  if (isCommand) {
    const words = text.slice(1).toLowerCase().split(" ");
    return {
      choices: commands().filter((one) => words.every((word) => one.name.toLowerCase().includes(word))),
      none: "No such command.",
    };
  }
  const choices = entriesOf(last)
    .filter(({ name }) => name.startsWith(text) && (data || name !== text))
    .map(({ name, stream }): Choice =>
      stream
        ? {
            name,
            note: roughly(stream) + counted(stream.next_offset - stream.lowest_offset, "record"),
            run: () => go(`/streams/${name}`),
          }
        : { name, note: "folder" },
    );
  // Last, so that Enter still walks into a folder.
  if (text.endsWith("/") && choices.length)
    choices.push({ name: text, note: "all its records", run: () => go(`/streams/${text}`) });
  return { choices, none: problem?.detail ?? (data && `No stream starts with ${text}.`) };
}

export function Find() {
  const field = useRef<HTMLInputElement>(null);
  const [text, bound, setText] = useField();
  const [at, setAt] = useState(0);
  const { choices, none } = useChoices(text.trim());
  const open = !!text && choices.length > 0;
  useKeys({ "/": () => field.current!.focus() });
  function choose(choice: Choice) {
    setAt(0);
    if (!choice.run) return setText(choice.name);
    field.current!.blur();
    choice.run();
  }
  function onKeyDown(event: KeyboardEvent) {
    const step = { ArrowDown: 1, ArrowUp: choices.length - 1 }[event.key];
    if (step !== undefined && open) setAt((at + step) % choices.length);
    else if (event.key === "Escape") field.current!.blur();
    else if (event.key !== "Enter" || !text) return setAt(0);
    else if (choices[at]) choose(choices[at]);
    else if (text[0] !== ">") choose({ name: text, run: () => go(`/streams/${text.trim()}`) });
    event.preventDefault();
  }
  return (
    <div class="find">
      <input
        ref={field}
        {...bound}
        type="text"
        role="combobox"
        aria-label="Find"
        aria-expanded={open}
        aria-controls="choices"
        aria-activedescendant={open ? `choice-${at}` : undefined}
        placeholder="Find a stream, or type > for a command"
        autocapitalize="off"
        spellcheck={false}
        onKeyDown={onKeyDown}
        onBlur={() => setText("")}
      />
      {open && (
        <ul id="choices" role="listbox" aria-label="Matches" onMouseDown={(event) => event.preventDefault()}>
          {choices.map((one, i) => (
            <li id={`choice-${i}`} role="option" aria-selected={i === at} onClick={() => choose(one)}>
              {one.name} <span class="mute">{one.note}</span>
            </li>
          ))}
        </ul>
      )}
      {text && !open && none && <p class="mute">{none}</p>}
    </div>
  );
}
