"""The applications of a team that has Kafka and a registry, with Confluent's client and serializers.

python shop.py BROKER REGISTRY write FIRST END VERSION: writes orders in a version of an Avro schema, and their payments
    in Protobuf, first in an aborted transaction and then in a committed one.
python shop.py BROKER REGISTRY read TOPIC avro|protobuf COUNT: prints the keys and values of so many records, sorted.
"""

import base64
import json
import sys
from datetime import datetime, timezone
from decimal import Decimal

from confluent_kafka import Consumer, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format

PATIENCE = 90  # seconds
PLACED = datetime(2026, 1, 2, 3, 4, 5, 678901, tzinfo=timezone.utc)
ID = {"name": "id", "type": "long"}
ORDER = [
    ID,
    {"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 8, "scale": 2}},
    {"name": "placed", "type": {"type": "long", "logicalType": "timestamp-micros"}},
]
# The new field comes first, so a record cannot be decoded with the wrong version.
ORDER_VERSIONS = {"1": ORDER, "2": [{"name": "note", "type": "string", "default": ""}] + ORDER}
MONEY = """name: "money.proto" package: "shop" syntax: "proto3"
    message_type { name: "Money" field { name: "cents" number: 1 label: LABEL_OPTIONAL type: TYPE_INT64 } }"""
PAYMENT = """name: "payment.proto" package: "shop" syntax: "proto3" dependency: "money.proto"
    message_type { name: "Payment"
        field { name: "id" number: 1 label: LABEL_OPTIONAL type: TYPE_INT64 }
        field { name: "method" number: 2 label: LABEL_OPTIONAL type: TYPE_STRING }
        field { name: "amount" number: 3 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".shop.Money" } }"""


def message_class(*files):
    """Returns the class of the first message in the last of the serialized files."""
    pool = descriptor_pool.DescriptorPool()
    added = [pool.AddSerializedFile(file) for file in files]
    return message_factory.GetMessageClass(added[-1].message_types_by_name.values()[0])


def write(broker, registry, first, end, version):
    def avro(name, fields):
        return AvroSerializer(registry, json.dumps({"type": "record", "name": name, "fields": fields}))

    files = [text_format.Parse(text, descriptor_pb2.FileDescriptorProto()) for text in (MONEY, PAYMENT)]
    payment = message_class(*(file.SerializeToString() for file in files))
    keys, orders = avro("OrderKey", [ID]), avro("Order", ORDER_VERSIONS[version])
    payments = ProtobufSerializer(payment, registry)
    producer = Producer({**broker, "transactional.id": "shop"})
    producer.init_transactions(PATIENCE)
    for method, finish in [("aborted", producer.abort_transaction), ("card", producer.commit_transaction)]:
        producer.begin_transaction()
        for n in range(int(first), int(end)):
            order = {"id": n, "price": Decimal(f"{n}.50"), "placed": PLACED, "note": "gift"}
            producer.produce("orders", orders(order, SerializationContext("orders", MessageField.VALUE)),
                             keys({"id": n}, SerializationContext("orders", MessageField.KEY)))
            paid = payment(id=n, method=method, amount={"cents": 100 * n + 50})
            producer.produce("pay.v1", payments(paid, SerializationContext("pay.v1", MessageField.VALUE)), str(n))
        producer.flush(PATIENCE)
        finish(PATIENCE)


def read(broker, registry, topic, encoding, count):
    def decode(data, field):
        context = SerializationContext(topic, field)
        if data[0] != 0:
            return data.decode()
        if encoding == "avro":
            row = AvroDeserializer(registry)(data, context)
        else:
            schema = registry.get_schema(int.from_bytes(data[1:5], "big"), fmt="serialized")
            message = ProtobufDeserializer(message_class(base64.b64decode(schema.schema_str)))(data, context)
            row = {descriptor.name: value for descriptor, value in message.ListFields()}
        return ",".join(f"{name}={value}" for name, value in sorted(row.items()))

    consumer = Consumer({**broker, "group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    lines = []
    for record in consumer.consume(int(count), PATIENCE):
        if record.error():
            sys.exit(str(record.error()))
        lines.append(f"{decode(record.key(), MessageField.KEY)}: {decode(record.value(), MessageField.VALUE)}")
    consumer.close()
    print("\n".join(sorted(lines)))


if __name__ == "__main__":
    settings = {"bootstrap.servers": sys.argv[1], "enable.metrics.push": False, "log_level": 2}
    {"write": write, "read": read}[sys.argv[3]](settings, SchemaRegistryClient({"url": sys.argv[2]}), *sys.argv[4:])
