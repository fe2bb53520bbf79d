"""Does what e2e/conformance/RunningClient.java does, with confluent-kafka.

usage: confluent_running.py BOOTSTRAP TOPIC ROLE GROUP
"""

import itertools
import sys
import time

from confluent_kafka import Consumer, KafkaException, Producer


def delivered(error, message):
    if error:
        print(error, file=sys.stderr)
    else:
        print(message.value().decode(), flush=True)


def produce(bootstrap, topic):
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True})
    for n in itertools.count():
        producer.produce(topic, str(n), on_delivery=delivered)
        producer.flush()
        time.sleep(0.1)


def consume(bootstrap, topic, role, group):
    consumer = Consumer({
        "bootstrap.servers": bootstrap,
        "group.id": group,
        "group.protocol": "classic" if role == "classic" else "consumer",
        "enable.auto.commit": role != "uncommitted",
        "auto.commit.interval.ms": 500,
        "auto.offset.reset": "earliest",
    })
    consumer.subscribe([topic])
    while True:
        message = consumer.poll()
        if message.error():
            raise KafkaException(message.error())
        print(message.offset(), flush=True)


if sys.argv[3] == "produce":
    produce(*sys.argv[1:3])
else:
    consume(*sys.argv[1:])
