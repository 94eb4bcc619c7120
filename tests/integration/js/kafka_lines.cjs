// Writes or reads partition 0 of a topic with kafkajs. ../kafka_programs.py describes its use.
const { randomUUID } = require("node:crypto");
const { readFileSync } = require("node:fs");
const { CompressionTypes, Kafka, logLevel } = require("kafkajs");

const [action, topic, count] = process.argv.slice(2);
const kafka = new Kafka({
  brokers: process.env.KAFKA_BOOTSTRAP.split(","),
  ssl: { ca: [readFileSync(process.env.KAFKA_CA, "utf8")] },
  sasl: { mechanism: "scram-sha-512", username: process.env.KAFKA_USER, password: process.env.KAFKA_PASSWORD },
  connectionTimeout: 30000,
  logLevel: logLevel.NOTHING,
});

async function write() {
  const producer = kafka.producer();
  await producer.connect();
  for (const line of readFileSync(0, "utf8").trim().split("\n")) {
    const [codec, ...words] = line.split(" ");
    const messages = words.flatMap((key, i) => (i % 2 === 0 ? [{ key, value: words[i + 1] }] : []));
    await producer.send({ topic, messages, compression: { none: CompressionTypes.None, gzip: CompressionTypes.GZIP }[codec] });
  }
  await producer.disconnect();
}

async function read() {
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

(action === "write" ? write : read)();
