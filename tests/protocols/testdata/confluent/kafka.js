// Writes or reads a visit as Avro and as Protobuf with Confluent's serializers and the client kafkajs:
// node kafka.js write|read BROKER REGISTRY. "read" prints the visits that this program and kafka.py wrote.
'use strict'

const { create, createFileRegistry, createMutableRegistry } = require('@bufbuild/protobuf')
const wkt = require('@bufbuild/protobuf/wkt')
const { Kafka, logLevel } = require('kafkajs')
const dist = '@confluentinc/schemaregistry/dist/'
const { SchemaRegistryClient } = require(dist + 'schemaregistry-client')
const { SerdeType } = require(dist + 'serde/serde')
const { AvroSerializer, AvroDeserializer } = require(dist + 'serde/avro')
const { ProtobufSerializer, ProtobufDeserializer } = require(dist + 'serde/protobuf')

const writers = 2
const city = 'Node.js'
const at = new Date('2026-01-02T03:04:05Z')

// visitType returns what protoc generates for visit.proto.
function visitType() {
  const { FieldDescriptorProto_Label: label, FieldDescriptorProto_Type: type, FileDescriptorProtoSchema } = wkt
  const field = (name, number, kind, typeName) => ({ name, number, jsonName: name, label: label.OPTIONAL, type: kind, typeName })
  const file = create(FileDescriptorProtoSchema, {
    name: 'visit.proto', package: 'leat', syntax: 'proto3', dependency: ['google/protobuf/timestamp.proto'],
    messageType: [{
      name: 'Visit',
      field: [field('city', 1, type.STRING), field('at', 2, type.MESSAGE, '.google.protobuf.Timestamp')],
    }],
  })
  return createFileRegistry(file, () => wkt.file_google_protobuf_timestamp).getMessage('leat.Visit')
}

async function write(kafka, registry) {
  const schema = JSON.stringify({
    type: 'record', name: 'Visit', namespace: 'leat',
    fields: [
      { name: 'city', type: ['null', 'string'], default: null },
      { name: 'at', type: { type: 'long', logicalType: 'timestamp-millis' } },
    ],
  })
  await registry.register('avro-value', { schema, schemaType: 'AVRO' })
  const avro = new AvroSerializer(registry, SerdeType.VALUE, { useLatestVersion: true })
  const visit = visitType()
  const protobuf = new ProtobufSerializer(registry, SerdeType.VALUE, { registry: createMutableRegistry(visit) })
  const producer = kafka.producer({ idempotent: true })
  await producer.connect()
  for (const [topic, value] of [
    ['avro', await avro.serialize('avro', { city, at: at.getTime() })],
    ['protobuf', await protobuf.serialize('protobuf', create(visit, { city, at: wkt.timestampFromDate(at) }))],
  ]) {
    await producer.send({ topic, messages: [{ value }] })
  }
  await producer.disconnect()
}

async function read(kafka, registry) {
  const readers = {
    avro: new AvroDeserializer(registry, SerdeType.VALUE, {}),
    protobuf: new ProtobufDeserializer(registry, SerdeType.VALUE, {}),
  }
  const topics = Object.keys(readers)
  const consumer = kafka.consumer({ groupId: 'node' })
  await consumer.connect()
  await consumer.subscribe({ topics, fromBeginning: true })
  const lines = []
  await new Promise((done, fail) => {
    const eachMessage = async ({ topic, message }) => {
      const value = await readers[topic].deserialize(topic, message.value)
      const time = topic === 'avro' ? new Date(value.at) : wkt.timestampDate(value.at)
      lines.push(`${topic} ${value.city} ${time.toISOString().slice(0, 19)}`)
      if (lines.length === topics.length * writers) done()
    }
    consumer.run({ eachMessage: (m) => eachMessage(m).catch(fail) }).catch(fail)
  })
  await consumer.disconnect()
  console.log(lines.sort().join('\n'))
}

const [, , what, broker, url] = process.argv
const run = { write, read }[what]
run(new Kafka({ brokers: [broker], logLevel: logLevel.NOTHING }), new SchemaRegistryClient({ baseURLs: [url] })).catch((error) => {
  console.error(error, error.response?.data)
  process.exit(1)
})
