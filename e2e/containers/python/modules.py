"""Starts an image with the Kafka module of Testcontainers for Python, in both of its modes, and
sends a record to a consumer group. It prints "ok VARIANT" for each. Usage: modules.py IMAGE"""

import sys

from confluent_kafka import Consumer, Producer
from testcontainers.community.kafka import KafkaContainer


def round_trip(variant: str, servers: str) -> None:
    producer = Producer({"bootstrap.servers": servers})
    producer.produce("orders", variant.encode())
    assert producer.flush(60) == 0, "the record was not sent"
    consumer = Consumer(
        {"bootstrap.servers": servers, "group.id": "billing", "auto.offset.reset": "earliest"}
    )
    consumer.subscribe(["orders"])
    message = consumer.poll(60)
    assert message is not None, "the group read nothing"
    assert message.error() is None, message.error()
    print("ok", (message.value() or b"").decode())
    consumer.close()


with KafkaContainer(sys.argv[1]) as kafka:
    round_trip("zookeeper", kafka.get_bootstrap_server())
with KafkaContainer(sys.argv[1]).with_kraft() as kafka:
    round_trip("kraft", kafka.get_bootstrap_server())
