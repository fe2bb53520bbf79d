// Handles the partitions of a topic side by side, for TestBacklogKeepsAllWorkersBusy.
//
// usage: node kafkajs_workers.js BOOTSTRAP TOPIC RECORDS
//
// After so many records it prints the seconds since the first one, and the seconds in all handlers.
const { setTimeout } = require('node:timers/promises')
const { Kafka, logLevel } = require('kafkajs')

const [bootstrap, topic, records] = process.argv.slice(2)
const kafka = new Kafka({ brokers: [bootstrap], connectionTimeout: 30000, logLevel: logLevel.NOTHING })
const handlerMs = 2
let left = Number(records)
let firstMs
let busyMs = 0

function fail(error) {
  console.error(error)
  process.exit(1)
}

async function eachMessage() {
  const beganMs = performance.now()
  firstMs ??= beganMs
  await setTimeout(handlerMs)
  busyMs += performance.now() - beganMs
  if (--left === 0) {
    console.log((performance.now() - firstMs) / 1000, busyMs / 1000)
    process.exit(0)
  }
}

async function consume() {
  const consumer = kafka.consumer({ groupId: `kafkajs-${Date.now()}` })
  consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || fail(payload.error))
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ partitionsConsumedConcurrently: 8, autoCommit: false, eachMessage })
}

consume().catch(fail)
