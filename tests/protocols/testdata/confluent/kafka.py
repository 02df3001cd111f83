"""Writes or reads a visit as Avro and as Protobuf with Confluent's client and serializers.

python kafka.py write|read BROKER REGISTRY: "read" prints the visits that this program and kafka.js wrote.
"""

import sys
from datetime import datetime, timezone

from confluent_kafka import Consumer, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, timestamp_pb2

AVRO = """{"type": "record", "name": "Visit", "namespace": "leat", "fields": [
    {"name": "city", "type": ["null", "string"], "default": null},
    {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}}]}"""
WRITERS = 2
PATIENCE = 90  # seconds
CITY = "Python"
AT = datetime(2026, 1, 2, 3, 4, 5, tzinfo=timezone.utc)


def visit_class():
    """Returns what protoc generates for visit.proto."""
    file = descriptor_pb2.FileDescriptorProto(name="visit.proto", package="leat", syntax="proto3")
    file.dependency.append(timestamp_pb2.DESCRIPTOR.name)
    message = file.message_type.add(name="Visit")
    kind = descriptor_pb2.FieldDescriptorProto
    message.field.add(name="city", number=1, label=kind.LABEL_OPTIONAL, type=kind.TYPE_STRING)
    message.field.add(name="at", number=2, label=kind.LABEL_OPTIONAL, type=kind.TYPE_MESSAGE,
                      type_name=".google.protobuf.Timestamp")
    pool = descriptor_pool.Default()
    pool.AddSerializedFile(file.SerializeToString())
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("leat.Visit"))


def context(topic):
    return SerializationContext(topic, MessageField.VALUE)


def delivered(error, _):
    if error:
        sys.exit(str(error))


def write(broker, registry, visit):
    message = visit(city=CITY)
    message.at.FromDatetime(AT)
    producer = Producer({"bootstrap.servers": broker, "enable.idempotence": True})
    for topic, serializer, value in [
        ("avro", AvroSerializer(registry, AVRO), {"city": CITY, "at": AT}),
        ("protobuf", ProtobufSerializer(visit, registry), message),
    ]:
        producer.produce(topic, serializer(value, context(topic)), on_delivery=delivered)
    if producer.flush(PATIENCE) > 0:
        sys.exit("not all records were sent")


def read(broker, registry, visit):
    avro, protobuf = AvroDeserializer(registry), ProtobufDeserializer(visit, schema_registry_client=registry)
    consumer = Consumer({"bootstrap.servers": broker, "group.id": "python", "auto.offset.reset": "earliest"})
    consumer.subscribe(["avro", "protobuf"])
    lines = []
    while len(lines) < 2 * WRITERS:
        record = consumer.poll(PATIENCE)
        if record is None or record.error():
            sys.exit(f"after {lines}: {record and record.error()}")
        topic, value = record.topic(), record.value()
        if topic == "avro":
            value = avro(value, context(topic))
            city, at = value["city"], value["at"]
        else:
            value = protobuf(value, context(topic))
            city, at = value.city, value.at.ToDatetime()
        lines.append(f"{topic} {city} {at:%Y-%m-%dT%H:%M:%S}")
    consumer.close()
    print("\n".join(sorted(lines)))


if __name__ == "__main__":
    {"write": write, "read": read}[sys.argv[1]](sys.argv[2], SchemaRegistryClient({"url": sys.argv[3]}), visit_class())
