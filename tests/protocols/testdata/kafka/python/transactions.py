"""Commits transactions 1 and 3, aborts 2 and 4, and reads to the end, with two clients: python transactions.py BROKER

Each transaction has its number as the keys of three records, and as the offset of a group.
"""

import sys

import confluent_kafka
import kafka

VALUE = b"x" * 100  # both clients compress a batch only if that makes it smaller


def librdkafka(broker, name):
    producer = confluent_kafka.Producer(
        {"bootstrap.servers": broker, "transactional.id": name, "compression.type": "gzip"})
    consumer = confluent_kafka.Consumer({"bootstrap.servers": broker, "group.id": name, "enable.auto.commit": False})
    start = confluent_kafka.TopicPartition(name, 0, 0)
    producer.init_transactions()
    offsets = []
    for n in 1, 2, 3, 4:
        producer.begin_transaction()
        for _ in range(3):
            producer.produce(name, VALUE, b"%d" % n, 0, on_delivery=lambda _, record: offsets.append(record.offset()))
        producer.send_offsets_to_transaction(
            [confluent_kafka.TopicPartition(name, 0, n)], consumer.consumer_group_metadata())
        producer.flush()
        if n % 2 == 1:
            producer.commit_transaction()
        else:
            producer.abort_transaction()
    consumer.assign([start])
    keys = b""
    while consumer.position([start])[0].offset <= offsets[-1] + 1:  # the offset of the last marker
        if (record := consumer.poll(0.1)) is not None:
            assert not record.error(), record.error()
            keys += record.key()
    return keys, consumer.committed([start])[0].offset


def kafka_python(broker, name):
    producer = kafka.KafkaProducer(bootstrap_servers=broker, transactional_id=name, compression_type="gzip")
    consumer = kafka.KafkaConsumer(
        bootstrap_servers=broker, group_id=name, enable_auto_commit=False, isolation_level="read_committed")
    partition = kafka.TopicPartition(name, 0)
    producer.init_transactions()
    for n in 1, 2, 3, 4:
        producer.begin_transaction()
        sent = [producer.send(name, VALUE, b"%d" % n, partition=0) for _ in range(3)]
        producer.send_offsets_to_transaction({partition: kafka.OffsetAndMetadata(n, "", -1)}, name)
        producer.flush()
        if n % 2 == 1:
            producer.commit_transaction()
        else:
            producer.abort_transaction()
    consumer.assign([partition])
    consumer.seek(partition, 0)
    keys = b""
    while consumer.position(partition) <= sent[-1].get().offset + 1:  # the offset of the last marker
        keys += b"".join(record.key for record in consumer.poll(100).get(partition, []))
    return keys, consumer.committed(partition)


for client in librdkafka, kafka_python:
    got = client(sys.argv[1], client.__name__)
    assert got == (b"111333", 3), f"{client.__name__} gets these keys and this offset: {got}"
