// The official clients write and read while the leader is killed. Run by tests/cluster/durable_test.py.
import assert from "node:assert/strict";
import { createDurableChatTransport, toDurableStreamResponse } from "@durable-streams/aisdk-transport";
import { createFetchWithBackoff, DurableStream, IdempotentProducer, stream } from "@durable-streams/client";
import { readUIMessageStream, simulateReadableStream, streamText } from "ai";
import { MockLanguageModelV3 } from "ai/test";

const [leader, follower, other] = process.env.NODES.split(",").map((node) => `${node}/v1/stream/`);
const create = (url) => DurableStream.create({ url, contentType: "application/json" });
const killed = Promise.withResolvers();
let alive = true;
let starting = 0;

// The leader dies once all readers have called the function that this returns.
function reader() {
  let count = 0;
  starting++;
  return () => {
    if (++count !== 20 || --starting > 0) return;
    process.kill(process.env.LEADER_PID, "SIGKILL");
    console.log("killed");
    alive = false;
    killed.resolve();
  };
}

// Writes without a pause, so that the kill hits appends in flight.
async function numbers(name, writeAt, readAt, live, makeWriter = (handle) => handle) {
  const progress = reader();
  const writer = makeWriter(await create(writeAt + name));
  const response = await stream({ url: readAt + name, live });
  const reading = Array.fromAsync(response.jsonStream(), (value) => (progress(), value));
  const written = [];
  for (let left = 20; alive || left-- > 0; written.push(written.length)) {
    await writer.append(JSON.stringify(written.length));
    await writer.flush?.();
  }
  await writer.close();
  assert.deepEqual(await reading, written, name);
}

async function chat() {
  const progress = reader();
  const words = Array.from({ length: 200 }, (_, n) => `${n} `);
  const chunks = [
    { type: "text-start", id: "t" },
    ...words.map((delta) => ({ type: "text-delta", id: "t", delta })),
    { type: "text-end", id: "t" },
    { type: "finish", finishReason: { unified: "stop" }, usage: { inputTokens: {}, outputTokens: {} } },
  ];
  async function* generate() {
    yield* simulateReadableStream({ chunks: chunks.slice(0, 100), chunkDelayInMs: 5 });
    await killed.promise;
    yield* simulateReadableStream({ chunks: chunks.slice(100), chunkDelayInMs: 5 });
  }
  const model = new MockLanguageModelV3({ doStream: async () => ({ stream: ReadableStream.from(generate()) }) });
  const route = async (_, { method }) =>
    method === "GET"
      ? Response.json({ streamUrl: `${other}chat` })
      : toDurableStreamResponse({
          source: streamText({ model, prompt: "count" }).toUIMessageStream(),
          stream: { writeUrl: `${follower}chat`, readUrl: `${other}chat`, headers: { "Stream-TTL": "86400" } },
        });
  const transport = createDurableChatTransport({ api: "/api/chat", fetchClient: route });
  async function check(answer) {
    const messages = await Array.fromAsync(readUIMessageStream({ stream: await answer }), (one) => (progress(), one));
    assert.equal(messages.at(-1).parts.at(-1).text, words.join(""));
  }
  await Promise.all([
    check(transport.sendMessages({ chatId: "c", messages: [], trigger: "submit-message" })),
    killed.promise.then(() => check(transport.reconnectToStream({ chatId: "c" }))),
  ]);
  assert.equal((await fetch(`${other}chat`, { method: "HEAD" })).headers.get("Stream-TTL"), "86400");
}

const producer = (options) => (handle) => new IdempotentProducer(handle, "p", { onError: assert.ifError, ...options });

await Promise.all([
  chat(),
  ...Array.from({ length: 16 }, (_, n) => numbers(`plain/${n}`, follower, other, n % 2 ? "sse" : "long-poll")),
  numbers("producer", other, follower, "sse", producer()),
  numbers("on-the-leader", leader, leader, "long-poll", producer({ fetch: createFetchWithBackoff(fetch) })),
]);
