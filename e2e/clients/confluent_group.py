"""Does what e2e/conformance/GroupReader.java does, with confluent-kafka.

usage: confluent_group.py BOOTSTRAP GROUP PROTOCOL TOPIC PARTITIONS LAST
"""

import sys

from confluent_kafka import Consumer, KafkaException


def main():
    bootstrap, group, protocol, topic, partitions, last = sys.argv[1:]
    consumer = Consumer({
        "bootstrap.servers": bootstrap,
        "group.id": group,
        "group.protocol": protocol,
        "enable.auto.commit": False,
        "auto.offset.reset": "earliest",
    })
    consumer.subscribe([topic])
    finished = {}
    while len(finished) < int(partitions):
        message = consumer.poll(0.1)
        if message is None:
            continue
        if message.error():
            raise KafkaException(message.error())
        if message.partition() in finished:
            continue
        print(message.partition(), message.offset())
        if message.value() == last.encode():
            finished[message.partition()] = message
    for message in finished.values():
        consumer.commit(message, asynchronous=False)
    consumer.close()


main()
