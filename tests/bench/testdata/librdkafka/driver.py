"""Produces keyed records to the broker in the first argument.

Each input line has a topic, a number of records and their rate per second. The answer is the time in nanoseconds.
"""

import functools
import itertools
import sys
import time

from confluent_kafka import KafkaError, Message, Producer

START = 1767225600000  # milliseconds; the start of an hour
RECORD = b'{"id":"order-%012d","ts":%d,"user":"%036d","amount":%d.25,"country":"DE","sent":%d}'


def fail(error: KafkaError | None, _: Message) -> None:
    sys.exit(f"a record was not stored: {error}")


@functools.lru_cache(maxsize=1)
def producer_for(topic: str) -> Producer:
    """Each topic gets a new producer, because idle partitions of earlier topics make librdkafka's turns uneven."""
    producer = Producer(
        {
            "bootstrap.servers": sys.argv[1],
            "compression.type": "lz4",
            "enable.idempotence": True,
            "queue.buffering.max.messages": 0,
            "delivery.report.only.error": True,
            "on_delivery": fail,
            "log_level": 0,
        }
    )
    producer.list_topics(topic)
    return producer


numbers = itertools.count()
for line in sys.stdin:
    topic, count, rate = line.split()
    producer = producer_for(topic)
    began = time.monotonic_ns()
    sent = 0
    while sent < int(count):
        due = min(int(count), (time.monotonic_ns() - began) * int(rate) // 10**9)
        for i in itertools.islice(numbers, due - sent):
            value = RECORD % (i, START + i // 100, i * 7919 % 1000, i * 37 % 100, time.time_ns() // 1000)
            producer.produce(topic, value, b"%d" % i)
        sent = due
        time.sleep(0.001)
    producer.flush()
    print(time.monotonic_ns() - began, flush=True)
