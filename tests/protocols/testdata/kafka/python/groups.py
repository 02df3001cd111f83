"""Uses librdkafka's consumer with both group protocols: python groups.py BROKER"""

import sys
import time

from confluent_kafka import Consumer, ConsumerGroupState, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

PATIENCE = 90  # seconds
RECORDS = 100
settings = {"bootstrap.servers": sys.argv[1]}
admin = AdminClient(settings)


def create(topic, partitions):
    admin.create_topics([NewTopic(topic, partitions)])[topic].result()


def fill(topic, partitions):
    create(topic, partitions)
    producer = Producer(settings)
    for n in range(RECORDS):
        producer.produce(topic, b"%d" % n, partition=n % partitions)
    assert producer.flush(PATIENCE) == 0


def join(group, protocol, subscription, more=None):
    own = {"group.id": group, "group.protocol": protocol, "auto.offset.reset": "earliest", "enable.auto.commit": False}
    if protocol == "classic":
        own |= {"heartbeat.interval.ms": 300, "topic.metadata.refresh.interval.ms": 500}
    consumer = Consumer(settings | own | (more or {}))
    consumer.subscribe([subscription] if isinstance(subscription, str) else subscription)
    return consumer


def share(consumer):
    return {(p.topic, p.partition) for p in consumer.assignment()}


def poll_until(what, holds, *consumers):
    """Polls the consumers until holds accepts the list of their records, and returns that list."""
    records, end = [], time.monotonic() + PATIENCE
    while not holds(records):
        assert time.monotonic() < end, f"timed out: {what}"
        for consumer in consumers:
            if (record := consumer.poll(0.05)) is not None:
                assert not record.error(), record.error()
                records.append(record)
    return records


def read(consumer, count):
    return poll_until(f"{count} records arrive", lambda records: len(records) == count, consumer)


def divide(protocol):
    """Two consumers share a topic, and the static one gets its partitions back after a restart."""
    name, static = f"divide-{protocol}", {"group.instance.id": "static"}
    create(name, 4)
    one = join(name, protocol, name)
    poll_until("one consumer has all partitions", lambda _: len(share(one)) == 4, one)
    two = join(name, protocol, name, static)
    poll_until("each has half of them", lambda _: len(share(one)) == len(share(two)) == 2, one, two)

    group = admin.describe_consumer_groups([name])[name].result()
    assert (group.type.name.lower(), group.state) == (protocol, ConsumerGroupState.STABLE), (group.type, group.state)
    described = {m.group_instance_id: {(p.topic, p.partition) for p in m.assignment.topic_partitions} for m in group.members}
    assert described == {None: share(one), "static": share(two)}, described

    two.close()
    two = join(name, protocol, name, static)
    poll_until("the static member has its partitions again", lambda _: share(two) == described["static"], one, two)
    one.close()
    poll_until("it gets those of a member that leaves", lambda _: len(share(two)) == 4, two)
    two.close()


def match(protocol):
    """A pattern finds a topic that is created later."""
    name = f"match-{protocol}"
    fill(f"{name}.a", 1)
    fill(f"old.{name}.a", 1)
    consumer = join(name, protocol, rf"^{name}\..*")
    read(consumer, RECORDS)
    fill(f"{name}.b", 1)
    read(consumer, RECORDS)
    assert share(consumer) == {(f"{name}.a", 0), (f"{name}.b", 0)}, share(consumer)
    consumer.close()


def copy(protocols):
    """Copies a topic in transactions, half of it with each of two protocols. An aborted transaction moves no offset."""
    name = "copy-" + "-".join(protocols)
    fill(name, 1)
    create(f"{name}.out", 1)
    producer = Producer(settings | {"transactional.id": name})
    producer.init_transactions()
    for protocol in protocols:
        consumer = join(name, protocol, name)
        for count, end in (RECORDS // 2 - 1, producer.commit_transaction), (1, producer.abort_transaction):
            producer.begin_transaction()
            for record in read(consumer, count):
                producer.produce(f"{name}.out", record.value())
            producer.send_offsets_to_transaction(
                consumer.position([TopicPartition(name, 0)]), consumer.consumer_group_metadata())
            producer.flush()
            end()
        consumer.close()
    reader = join(f"{name}.out", protocols[0], f"{name}.out")
    values = [int(record.value()) for record in read(reader, RECORDS - 2)]
    assert values == list(range(RECORDS - 2)), values
    reader.close()


def restart(protocols):
    """Static members stop, and start again with the other protocol long before their sessions would end."""
    name = "restart-" + "-".join(protocols)
    create(name, 4)
    for protocol in protocols:
        session = {"session.timeout.ms": 300_000} if protocol == "classic" else {}
        pods = [join(name, protocol, name, {"group.instance.id": pod} | session) for pod in ("pod-0", "pod-1")]
        poll_until("each has half of the partitions", lambda _: all(len(share(pod)) == 2 for pod in pods), *pods)
        for pod in pods:
            pod.close()


def tenants():
    """A consumer has a pattern for each of 200 tenants. Only with this protocol does the broker get them."""
    name = "tenants"
    fill(f"{name}-199.orders", 1)
    consumer = join(name, "consumer", [rf"^{name}-{n}\.orders.*" for n in range(200)])
    read(consumer, RECORDS)
    consumer.close()


for order in ("classic", "consumer"), ("consumer", "classic"):
    divide(order[0])
    match(order[0])
    copy(order)
    restart(order)
tenants()
