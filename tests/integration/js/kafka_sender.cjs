// One long-lived producer of kafkajs. ../kafka_producers.py describes its use.
const { readFileSync } = require("node:fs");
const { createInterface } = require("node:readline");
const { Kafka, logLevel } = require("kafkajs");

const producer = new Kafka({
  brokers: process.env.KAFKA_BOOTSTRAP.split(","),
  ssl: { ca: [readFileSync(process.env.KAFKA_CA, "utf8")] },
  sasl: { mechanism: "scram-sha-512", username: process.env.KAFKA_USER, password: process.env.KAFKA_PASSWORD },
  connectionTimeout: 30000,
  logLevel: logLevel.NOTHING,
}).producer({ idempotent: true });

async function obey() {
  await producer.connect();
  for await (const line of createInterface({ input: process.stdin })) {
    const [, topic, partition, value] = line.split(" ");
    try {
      await producer.send({ topic, messages: [{ partition: Number(partition), value }] });
      console.log("ok sent");
    } catch (error) {
      console.log(`refused ${error}`);
    }
  }
  process.exit(0);
}

obey();
