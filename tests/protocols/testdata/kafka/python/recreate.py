"""Deletes a topic and creates it again under a running consumer, which has to get all new records.

python recreate.py BROKER
"""

import itertools
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import kafka
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

PATIENCE = 90  # seconds
settings = {"bootstrap.servers": sys.argv[1]}
admin = AdminClient(settings)


def fill(topic, prefix, count):
    admin.create_topics([NewTopic(topic, 1)])[topic].result()
    values = [f"{prefix}{n}".encode() for n in range(count)]
    producer = Producer(settings)
    for value in values:
        producer.produce(topic, value)
    assert producer.flush(PATIENCE) == 0
    return values


class Librdkafka:
    MODES = {
        "assign": {},
        "classic": {},
        "cooperative": {"partition.assignment.strategy": "cooperative-sticky"},
        "consumer": {"group.protocol": "consumer"},
    }

    def __init__(self, name, mode):
        own = {"group.id": name, "auto.offset.reset": "earliest", "topic.metadata.refresh.interval.ms": 5000}
        self.client = Consumer(settings | own | self.MODES[mode])
        if mode == "assign":
            self.client.assign([TopicPartition(name, 0)])
        else:
            self.client.subscribe([name])

    def poll(self):
        return [r.value() for r in self.client.consume(10, 0.2) if not r.error()]

    def pause(self):
        self.client.pause(self.client.assignment())

    def resume(self):
        self.client.resume(self.client.assignment())


class KafkaPython:
    MODES = "assign", "classic"

    def __init__(self, name, mode):
        self.client = kafka.KafkaConsumer(
            bootstrap_servers=sys.argv[1], group_id=name, auto_offset_reset="earliest", allow_auto_create_topics=False)
        if mode == "assign":
            self.client.assign([kafka.TopicPartition(name, 0)])
        else:
            self.client.subscribe([name])

    def poll(self):
        return [r.value for records in self.client.poll(200).values() for r in records]

    def pause(self):
        self.client.pause(*self.client.assignment())

    def resume(self):
        self.client.resume(*self.client.assignment())


def missed(consumer, values):
    """Reads the values, and returns those that do not arrive."""
    left, end = set(values), time.monotonic() + PATIENCE
    while left and time.monotonic() < end:
        left -= set(consumer.poll())
    return sorted(left)


def recreate(case):
    library, mode, paused = case
    name = f"recreate-{os.getpid()}-{library.__name__}-{mode}-{paused}"
    old = fill(name, "old", 5)
    consumer = library(name, mode)
    assert not missed(consumer, old), name
    for _ in range(10):  # kafka-python forgets its leader epoch after an empty fetch
        consumer.poll()
    if paused:
        consumer.pause()
    admin.delete_topics([name])[name].result()
    new = fill(name, "new", 8)
    if paused:
        consumer.resume()
    left = missed(consumer, new)
    consumer.client.close()
    return f"{name} has missed {left}\n" if left else ""


cases = [c for library in (Librdkafka, KafkaPython) for c in itertools.product([library], library.MODES, [False, True])]
with ThreadPoolExecutor(len(cases)) as threads:
    sys.exit("".join(threads.map(recreate, cases)) or 0)
