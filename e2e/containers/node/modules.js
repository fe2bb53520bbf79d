// Starts an image with the Kafka module of Testcontainers for Node, in each of its modes, and sends
// a record to a consumer group. It prints "ok VARIANT" for each.
//
// Usage: modules.js IMAGE OLDER_IMAGE STORES
// OLDER_IMAGE has a tag below 8, for which the module starts ZooKeeper. STORES has the test keys.
const fs = require("node:fs");
const { KafkaContainer } = require("@testcontainers/kafka");
const { Kafka, logLevel } = require("kafkajs");
const { Wait } = require("testcontainers");

const [image, olderImage, stores] = process.argv.slice(2);

// CI shows only the first lines of a failure, so the logs are printed after the error.
const containerLog = [];
const clientLog = [];
const keepContainerLog = (stream) => stream.on("data", (line) => containerLog.push(line.trimEnd()));
const logCreator = () => (entry) => clientLog.push(JSON.stringify(entry.log));

async function roundTrip(variant, container, port, security = {}) {
  // As in docs/in-tests.md. Without a strategy, this release of the module does not wait for the broker.
  container.withWaitStrategy(Wait.forListeningPorts());
  const started = await container.withLogConsumer(keepContainerLog).start();
  const brokers = [`${started.getHost()}:${started.getMappedPort(port)}`];
  const kafka = new Kafka({ brokers, logLevel: logLevel.WARN, logCreator, ...security });

  const producer = kafka.producer();
  await producer.connect();
  await producer.send({ topic: "orders", messages: [{ value: variant }] });
  await producer.disconnect();

  const consumer = kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 100 });
  await consumer.connect();
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  const value = await new Promise((resolve, reject) => {
    consumer.run({ eachMessage: async ({ message }) => resolve(message.value) }).catch(reject);
  });
  await consumer.disconnect();
  await started.stop();
  console.log(`ok ${value}`);
}

async function main() {
  await roundTrip("kraft", new KafkaContainer(image), 9093);
  await roundTrip("zookeeper", new KafkaContainer(olderImage), 9093);

  const secure = new KafkaContainer(image).withSaslSslListener({
    port: 9096,
    sasl: { mechanism: "SCRAM-SHA-512", user: { name: "app", password: "app-secret" } },
    keystore: { content: fs.readFileSync(`${stores}/keytool.p12`), passphrase: "store-secret" },
  });
  await roundTrip("sasl", secure, 9096, {
    ssl: { ca: [fs.readFileSync(`${stores}/ca.pem`)] },
    sasl: { mechanism: "scram-sha-512", username: "app", password: "app-secret" },
  });
}

main().catch((error) => {
  console.error(`${error}\nthe container's last line: ${containerLog.at(-1)}`);
  console.error([...containerLog, ...clientLog].join("\n"));
  console.error(error);
  process.exit(1);
});
