"""Keeps a producer of confluent-kafka open for TestClientMetrics, until it is killed.

usage: confluent_metrics.py ADDRESS TOPIC
"""

import sys

from confluent_kafka import Producer

producer = Producer({"bootstrap.servers": sys.argv[1], "client.id": "app-confluent"})
while True:
    producer.produce(sys.argv[2], b"value")
    producer.poll(0.1)
