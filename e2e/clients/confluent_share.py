"""Runs the jobs of TestShareConsumers with confluent-kafka, all at once.

usage: confluent_share.py < jobs.json

A record's key says how to acknowledge it. The output maps each topic to its outcome.
"""

import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import AcknowledgeType, ShareConsumer


def choose(message):
    if message.key() == b"poison" or message.key() == b"release" and message.delivery_count() == 1:
        return AcknowledgeType.RELEASE
    return AcknowledgeType.REJECT if message.key() == b"reject" else AcknowledgeType.ACCEPT


def consume(job, deliveries):
    errors = []
    deadline = time.monotonic() + 60
    with ShareConsumer(job["properties"]) as consumer:
        consumer.set_acknowledgement_commit_callback(lambda _, error: error and errors.append(error))
        consumer.subscribe([job["topic"]])
        while len(deliveries) < job["deliveries"] and not errors:
            if time.monotonic() > deadline:
                raise TimeoutError("timed out")
            for message in consumer.poll(0.1):
                if message.error():
                    raise RuntimeError(str(message.error()))
                deliveries.append(f"{message.offset()} {message.delivery_count()} {message.value().decode()}")
                if job["explicit"]:
                    consumer.acknowledge(message, choose(message))
        errors.extend(error for error in consumer.commit_sync().values() if error)
    if errors:
        raise errors[0]


def run(job):
    outcome = {"deliveries": []}
    try:
        consume(job, outcome["deliveries"])
    except Exception as error:
        outcome["error"] = repr(error)
    return job["topic"], outcome


def main():
    jobs = json.load(sys.stdin)
    with ThreadPoolExecutor(len(jobs)) as pool:
        json.dump(dict(pool.map(run, jobs)), sys.stdout)


main()
