"""Runs a clientJob of e2e/client_patterns_test.go with confluent-kafka.

usage: confluent_patterns.py BOOTSTRAP ACTION TOPIC GROUP RECORDS SECONDS
"""

import sys
import time

from confluent_kafka import Consumer, KafkaException, Producer


class Job:
    def __init__(self, records, seconds):
        self.records, self.seconds = records, seconds
        self.began = self.first = time.monotonic()
        self.count = 0
        self.busy = 0.0

    def take(self, n):
        if self.count == 0:
            self.first = time.monotonic()
        self.count += n

    def running(self):
        return self.count == 0 or self.count < self.records and time.monotonic() - self.first < self.seconds

    def report(self):
        print(self.count, self.first - self.began, time.monotonic() - self.first, self.busy)


def check(error, _=None):
    if error:
        raise KafkaException(error)


def write(job, bootstrap, topic):
    producer = Producer({"bootstrap.servers": bootstrap, "on_delivery": check})
    value = bytes(200)
    while job.running():
        try:
            producer.produce(topic, value, str(job.count))
            job.take(1)
            producer.poll(0)
        except BufferError:
            producer.poll(0.1)
    producer.flush()
    job.report()


def consume(job, consumer, action):
    while job.running():
        message = consumer.poll(1)
        if message is None:
            continue
        check(message.error())
        job.take(1)
        if action == "commit":
            consumer.commit(message, asynchronous=False)
        elif action == "slow":
            began = time.monotonic()
            time.sleep(0.002)
            job.busy += time.monotonic() - began


def copy(job, consumer, producer, target):
    producer.init_transactions()
    while job.running():
        messages = consumer.consume(100, 1)
        if not messages:
            continue
        job.take(len(messages))
        producer.begin_transaction()
        for message in messages:
            check(message.error())
            producer.produce(target, message.value())
        positions = consumer.position(consumer.assignment())
        producer.send_offsets_to_transaction(positions, consumer.consumer_group_metadata())
        producer.commit_transaction()


def main():
    bootstrap, action, topic, group, records, seconds = sys.argv[1:]
    job = Job(int(records), float(seconds))
    if action == "write":
        write(job, bootstrap, topic)
        return
    consumer = Consumer({
        "bootstrap.servers": bootstrap,
        "group.id": group,
        "auto.offset.reset": "earliest",
        "enable.auto.commit": action in ("read", "slow"),
    })
    consumer.subscribe([topic])
    if action == "copy":
        producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": group})
        copy(job, consumer, producer, topic + "-copy")
    else:
        consume(job, consumer, action)
    job.report()
    consumer.close()


main()
