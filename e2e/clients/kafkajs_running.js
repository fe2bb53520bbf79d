// Does what e2e/conformance/RunningClient.java does, with kafkajs, in the role produce or classic.
//
// usage: node kafkajs_running.js BOOTSTRAP TOPIC ROLE GROUP
const { setTimeout } = require('node:timers/promises')
const { Kafka, logLevel } = require('kafkajs')

const [bootstrap, topic, role, groupId] = process.argv.slice(2)
const kafka = new Kafka({ brokers: [bootstrap], connectionTimeout: 30000, logLevel: logLevel.NOTHING })

function fail(error) {
  console.error(error)
  process.exit(1)
}

async function produce() {
  const producer = kafka.producer()
  await producer.connect()
  for (let n = 0; ; n++) {
    const value = String(n)
    await producer.send({ topic, messages: [{ value }] }).then(() => console.log(value), console.error)
    await setTimeout(100)
  }
}

async function consume() {
  const consumer = kafka.consumer({ groupId })
  consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || fail(payload.error))
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => console.log(message.offset) })
}

const run = role === 'produce' ? produce : consume
run().catch(fail)
