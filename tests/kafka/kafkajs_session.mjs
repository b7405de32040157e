// node kafkajs_session.mjs HOST:PORT TOPIC: uses every part of KafkaJS that Cairn serves, and asserts the results.
import assert from "node:assert/strict";
import kafkajs from "kafkajs";

const { CompressionTypes, ConfigResourceTypes, Kafka, logLevel } = kafkajs;
const [broker, topic] = process.argv.slice(2);
const groupId = topic;
const kafka = new Kafka({ brokers: [broker], logLevel: logLevel.ERROR });
const [admin, producer, consumer] = [kafka.admin(), kafka.producer({ idempotent: true }), kafka.consumer({ groupId })];
await Promise.all([admin.connect(), producer.connect(), consumer.connect()]);

const topics = [{ topic, numPartitions: 2, configEntries: [{ name: "retention.ms", value: "3600000" }] }];
assert.equal(await admin.createTopics({ topics }), true);
assert.equal(await admin.createTopics({ topics }), false);
const resource = { type: ConfigResourceTypes.TOPIC, name: topic, configNames: ["retention.ms"] };
const { resources } = await admin.describeConfigs({ resources: [resource] });
assert.deepEqual(resources[0].configEntries.map((entry) => entry.configValue), ["3600000"]);

const messages = [
  { partition: 0, key: "a", value: "one", timestamp: "1000", headers: { twice: ["x", "y"] } },
  { partition: 0, key: "b", value: null, timestamp: "3000", headers: {} },
  { partition: 1, key: null, value: "three", timestamp: "2000", headers: {} },
];
await producer.send({ topic, messages: messages.slice(0, 2), compression: CompressionTypes.GZIP });
const [receipt] = await producer.send({ topic, messages: messages.slice(2) });
assert.equal(receipt.logStartOffset, "0");

const text = (bytes) => (Array.isArray(bytes) ? bytes.map(String) : bytes && String(bytes));
const received = [];
await consumer.subscribe({ topic, fromBeginning: true });
await new Promise((resolve, reject) => {
  const eachMessage = async ({ partition, message: { key, value, timestamp, headers } }) => {
    const pairs = Object.entries(headers).map(([name, bytes]) => [name, text(bytes)]);
    received.push({ partition, key: text(key), value: text(value), timestamp, headers: Object.fromEntries(pairs) });
    if (received.length === messages.length) resolve();
  };
  consumer.run({ eachMessage }).catch(reject);
});
assert.deepEqual(received.sort((a, b) => a.partition - b.partition), messages);
const { groups } = await admin.describeGroups([groupId]);
assert.deepEqual([groups[0].state, groups[0].members.length], ["Stable", 1]);
await consumer.disconnect();

const byPartition = (list, field) => list.sort((a, b) => a.partition - b.partition).map((one) => one[field]);
const committed = async () =>
  byPartition((await admin.fetchOffsets({ groupId, topics: [topic] }))[0].partitions, "offset");
assert.deepEqual(await committed(), ["2", "1"]);
assert.deepEqual(byPartition(await admin.fetchTopicOffsetsByTimestamp(topic, 1500), "offset"), ["1", "0"]);
await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: "1" }] });
assert.deepEqual(byPartition(await admin.fetchTopicOffsets(topic), "low"), ["1", "0"]);
await admin.resetOffsets({ groupId, topic, earliest: true });
assert.deepEqual(await committed(), ["-2", "-2"]);
const [resolved] = await admin.fetchOffsets({ groupId, topics: [topic], resolveOffsets: true });
assert.deepEqual(byPartition(resolved.partitions, "offset"), ["1", "0"]);
await admin.deleteGroups([groupId]);
assert.deepEqual(await committed(), ["-1", "-1"]);

const journal = `${topic}.journal`;
await admin.createTopics({ topics: [{ topic: journal, numPartitions: 1 }] });
const writer = kafka.producer({ transactionalId: topic, idempotent: true, transactionTimeout: 900_000 });
const reader = kafka.consumer({ groupId: journal, maxWaitTimeInMs: 20 });
await Promise.all([writer.connect(), reader.connect()]);
for (const [step, end] of ["commit", "abort", "commit", "abort"].entries()) {
  const transaction = await writer.transaction();
  await transaction.send({ topic: journal, messages: [{ value: end }] });
  const partitions = [{ partition: 0, offset: String(step) }];
  await transaction.sendOffsets({ consumerGroupId: groupId, topics: [{ topic, partitions }] });
  await transaction[end]();
}
assert.deepEqual(await committed(), ["2", "-1"]);
const kept = [];
await reader.subscribe({ topic: journal, fromBeginning: true });
await new Promise((resolve, reject) => {
  reader.on(reader.events.END_BATCH_PROCESS, ({ payload }) => payload.lastOffset === "3" && resolve());
  reader.run({ eachMessage: async ({ message }) => kept.push(`${message.offset} ${message.value}`) }).catch(reject);
});
assert.deepEqual(kept, ["0 commit", "2 commit"]);
await Promise.all([admin, producer, writer, reader].map((client) => client.disconnect()));
