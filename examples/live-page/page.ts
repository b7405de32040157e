import { Cairn } from "cairn-client";

const messages = new Cairn().stream<string>("guestbook"); // the default server is the page's origin

async function send(text: string): Promise<void> {
  await messages.append(text);
}

async function watch(): Promise<void> {
  for await (const { value } of messages.follow({ from: -50 })) show(value); // the last 50, then each new one
}

function show(text: string): void {
  const item = document.createElement("li");
  item.textContent = text;
  document.querySelector("ul")!.prepend(item);
}

function report(text: string): void {
  document.querySelector("[role=status]")!.textContent = text;
}

document.querySelector("form")!.onsubmit = (event) => {
  event.preventDefault();
  const input = document.querySelector("input")!;
  const text = input.value;
  input.value = "";
  send(text).catch((error: Error) => report(`Cannot send "${text}": ${error.message}`));
};
watch().catch((error: Error) => report(`Cannot read the messages: ${error.message}`));
