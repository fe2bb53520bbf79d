// Runs a clientJob of e2e/client_patterns_test.go with kafkajs.
//
// usage: node kafkajs_patterns.js BOOTSTRAP ACTION TOPIC GROUP RECORDS SECONDS
const { setTimeout } = require('node:timers/promises')
const { Kafka, logLevel } = require('kafkajs')

const [bootstrap, action, topic, groupId, records, seconds] = process.argv.slice(2)
const kafka = new Kafka({ brokers: [bootstrap], connectionTimeout: 30000, logLevel: logLevel.NOTHING })
const beganMs = performance.now()
let firstMs
let count = 0
let busyMs = 0

function fail(error) {
  console.error(error)
  process.exit(1)
}

// Counts n records when work is done, and ends the program after the last one.
async function handle(n, work) {
  firstMs ??= performance.now()
  if (work) await work()
  count += n
  const elapsed = (performance.now() - firstMs) / 1000
  if (count >= Number(records) || elapsed > Number(seconds)) {
    console.log(count, (firstMs - beganMs) / 1000, elapsed, busyMs / 1000)
    process.exit(0)
  }
}

async function sleep() {
  const sinceMs = performance.now()
  await setTimeout(2)
  busyMs += performance.now() - sinceMs
}

const next = message => String(Number(message.offset) + 1)

async function copier() {
  const producer = kafka.producer({ transactionalId: groupId, maxInFlightRequests: 1, idempotent: true })
  await producer.connect()
  async function copy(partition, messages) {
    const transaction = await producer.transaction()
    await transaction.send({ topic: `${topic}-copy`, messages: messages.map(({ value }) => ({ partition, value })) })
    const partitions = [{ partition, offset: next(messages.at(-1)) }]
    await transaction.sendOffsets({ consumerGroupId: groupId, topics: [{ topic, partitions }] })
    await transaction.commit()
  }
  return async ({ batch }) => {
    for (let i = 0; i < batch.messages.length; i += 100) {
      const messages = batch.messages.slice(i, i + 100)
      await handle(messages.length, () => copy(batch.partition, messages))
    }
  }
}

async function consume() {
  const consumer = kafka.consumer({ groupId })
  consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || fail(payload.error))
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  const commit = ({ partition, message }) => consumer.commitOffsets([{ topic, partition, offset: next(message) }])
  const options = {
    read: () => ({ eachMessage: () => handle(1) }),
    slow: () => ({ partitionsConsumedConcurrently: 8, eachMessage: () => handle(1, sleep) }),
    commit: () => ({ autoCommit: false, eachMessage: payload => handle(1, () => commit(payload)) }),
    copy: async () => ({ autoCommit: false, eachBatch: await copier() }),
  }
  await consumer.run(await options[action]())
}

async function write() {
  const producer = kafka.producer()
  await producer.connect()
  const value = Buffer.alloc(200)
  for (;;) {
    const messages = Array.from({ length: 1000 }, (_, i) => ({ key: String(count + i), value }))
    await handle(messages.length, () => producer.send({ topic, messages }))
  }
}

const main = action === 'write' ? write : consume
main().catch(fail)
