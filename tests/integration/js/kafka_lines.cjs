// kafkajs, driven by lines of text. ../kafka_programs.py describes its use.
const { randomUUID } = require("node:crypto");
const { readFileSync } = require("node:fs");
const { createInterface } = require("node:readline");
const { CompressionTypes, ConfigResourceTypes, Kafka, logLevel } = require("kafkajs");

const kafka = new Kafka({
  brokers: process.env.KAFKA_BOOTSTRAP.split(","),
  ssl: { ca: [readFileSync(process.env.KAFKA_CA, "utf8")] },
  sasl: { mechanism: "scram-sha-512", username: process.env.KAFKA_USER, password: process.env.KAFKA_PASSWORD },
  connectionTimeout: 30000,
  logLevel: logLevel.WARN,
  logCreator: () => (entry) => console.error(JSON.stringify(entry.log)),
});
const members = new Map();
const orNull = (word) => (word === "null" ? null : word);
const resource = (name) => ({ type: ConfigResourceTypes.TOPIC, name });

async function using(client, action) {
  try {
    await client.connect();
    return await action(client);
  } finally {
    await client.disconnect();
  }
}

function write(topic, codec, ...words) {
  const message = (key, value) => ({ key: orNull(key), value: orNull(value), headers: { codec } });
  const messages = words.flatMap((key, i) => (i % 2 === 0 ? [message(key, words[i + 1])] : []));
  const compression = { none: CompressionTypes.None, gzip: CompressionTypes.GZIP }[codec];
  return using(kafka.producer({ idempotent: true }), async (producer) => {
    await producer.send({ topic, messages, compression });
  });
}

async function read(topic, count) {
  const consumer = kafka.consumer({ groupId: randomUUID(), maxWaitTimeInMs: 200 });
  let left = Number(count);
  await consumer.subscribe({ topic, fromBeginning: true });
  await new Promise((resolve, reject) => {
    consumer.on(consumer.events.CRASH, (event) => reject(event.payload.error));
    consumer.run({
      eachMessage: async ({ message }) => {
        console.log(`${message.offset} ${message.key} ${message.value}`);
        if (--left === 0) resolve();
      },
    });
  });
  await consumer.disconnect();
}

async function join(member, topic, groupId) {
  const consumer = kafka.consumer({ groupId });
  members.set(member, consumer);
  consumer.on(consumer.events.GROUP_JOIN, ({ payload }) =>
    console.log(member, "has", ...(payload.memberAssignment[topic] ?? [])),
  );
  consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || console.log(`${member} failed ${payload.error}`));
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({
    eachMessage: async ({ partition, message: { offset, key, value, headers } }) =>
      console.log(`${member} got ${partition} ${offset} ${key} ${value} ${headers.codec ? `codec=${headers.codec}` : ""}`),
  });
}

const management = {
  create: (admin, topic, count, name, value) =>
    admin.createTopics({ topics: [{ topic, numPartitions: Number(count), configEntries: [{ name, value }] }] }),
  count: async (admin, topic) => (await admin.fetchTopicMetadata({ topics: [topic] })).topics[0].partitions.length,
  set: (admin, topic, name, value) =>
    admin.alterConfigs({ resources: [{ ...resource(topic), configEntries: [{ name, value }] }] }),
  show: async (admin, topic, name) => {
    const { resources } = await admin.describeConfigs({ resources: [{ ...resource(topic), configNames: [name] }] });
    return resources[0].configEntries[0].configValue;
  },
  delete: (admin, topic) => admin.deleteTopics({ topics: [topic] }),
  offsets: async (admin, groupId) =>
    (await admin.fetchOffsets({ groupId })).flatMap((topic) => topic.partitions).reduce((sum, p) => sum + Number(p.offset), 0),
  forget: (admin, group) => admin.deleteGroups([group]),
  grow: (admin, topic) => admin.createPartitions({ topicPartitions: [{ topic, count: 9 }] }),
  trim: async (admin, topic) => {
    await admin.fetchTopicOffsets(topic); // the next call does not load the topic's metadata
    await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: "1" }] });
  },
};

const commands = {
  write,
  join,
  leave: (member) => members.get(member).disconnect(),
  transact: (transactionalId) => using(kafka.producer({ transactionalId, idempotent: true }), (p) => p.transaction()),
};

async function obey() {
  for await (const line of createInterface({ input: process.stdin })) {
    const [command, ...words] = line.split(" ");
    try {
      const manage = (admin) => management[command](admin, ...words);
      console.log(`ok ${(await (commands[command] ? commands[command](...words) : using(kafka.admin(), manage))) ?? ""}`);
    } catch (error) {
      console.log(`refused ${[error, ...(error.errors ?? [])].map((e) => e.error ?? e).join(" ")}`);
    }
  }
  process.exit(0);
}

process.argv[2] === "read" ? read(...process.argv.slice(3)) : obey();
