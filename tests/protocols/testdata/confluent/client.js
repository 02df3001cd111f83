// Writes records to topics of a node, and reads them, with the serializers of the Confluent
// Schema Registry for JavaScript: node client.js URL. Each topic has the same two orders.
'use strict'

const assert = require('node:assert/strict')
const { create, createFileRegistry, createMutableRegistry, fromBinary, toBinary } = require('@bufbuild/protobuf')
const wkt = require('@bufbuild/protobuf/wkt')
const dist = '@confluentinc/schemaregistry/dist/'
const { SchemaRegistryClient } = require(dist + 'schemaregistry-client')
const { SerdeType } = require(dist + 'serde/serde')
const { AvroSerializer, AvroDeserializer } = require(dist + 'serde/avro')
const { JsonSerializer, JsonDeserializer } = require(dist + 'serde/json')
const { ProtobufSerializer, ProtobufDeserializer } = require(dist + 'serde/protobuf')
const { file_google_type_date } = require(dist + 'google/type/date_pb')

const url = process.argv[2]
const orders = [{ sku: 'tea', cents: 250 }, { sku: 'jam', cents: 400 }]

async function call(path, options) {
  const answer = await fetch(url + path, options)
  const text = await answer.text()
  assert.ok(answer.ok, `${path}: ${text}`)
  return JSON.parse(text)
}

// exchange writes values to a new topic and returns what a deserializer makes of its records.
async function exchange(topic, serializer, deserializer, values) {
  await call('/broker/topics', { method: 'POST', body: JSON.stringify({ name: topic, partitions: 1 }) })
  for (const value of values) {
    const body = await serializer.serialize(topic, value)
    await call(`/broker/topics/${topic}/produce`, { method: 'POST', body })
  }
  const { messages } = await call(`/broker/consume/${topic}/client/0?encoding=b64`)
  const read = []
  for (const message of messages) {
    read.push(await deserializer.deserialize(topic, Buffer.from(message.value_b64, 'base64')))
  }
  return read.map((value) => ({ sku: value.sku, cents: Number(value.cents) }))
}

async function registered(client, topic, schema, schemaType) {
  await client.register(topic + '-value', { schema: JSON.stringify(schema), schemaType })
  return { useLatestVersion: true }
}

async function avro(client) {
  const config = await registered(client, 'avro', {
    type: 'record', name: 'Order', namespace: 'shop',
    fields: [{ name: 'sku', type: 'string' }, { name: 'cents', type: 'long' }],
  }, 'AVRO')
  return exchange('avro', new AvroSerializer(client, SerdeType.VALUE, config), new AvroDeserializer(client, SerdeType.VALUE, {}), orders)
}

async function json(client) {
  const config = await registered(client, 'json', {
    type: 'object', properties: { sku: { type: 'string' }, cents: { type: 'integer' } },
  }, 'JSON')
  return exchange('json', new JsonSerializer(client, SerdeType.VALUE, config), new JsonDeserializer(client, SerdeType.VALUE, {}), orders)
}

// protobuf has the serializer register the schema, and the file that it imports.
async function protobuf(client) {
  const { FieldDescriptorProto_Label: label, FieldDescriptorProto_Type: type, FileDescriptorProtoSchema } = wkt
  const field = (name, number, kind, typeName) => ({ name, number, jsonName: name, label: label.OPTIONAL, type: kind, typeName })
  const file = (name, dependency, messageType) => create(FileDescriptorProtoSchema, { name, package: 'shop', syntax: 'proto3', dependency, messageType })
  const money = file('shop/money.proto', [], [{ name: 'Money', field: [field('cents', 1, type.INT64)] }])
  const order = file('shop/order.proto', ['shop/money.proto', 'google/type/date.proto'], [
    {
      name: 'Order',
      field: [
        field('cents', 3, type.INT64), field('sku', 1, type.STRING),
        field('paid', 2, type.MESSAGE, '.shop.Money'), field('day', 4, type.MESSAGE, '.google.type.Date'),
      ],
    },
  ])
  const files = createFileRegistry(order, (name) => (name === money.name ? money : file_google_type_date))
  const schema = files.getMessage('shop.Order')
  assert.equal(fromBinary(schema, toBinary(schema, create(schema, { sku: 'tea' }))).sku, 'tea')
  const serializer = new ProtobufSerializer(client, SerdeType.VALUE, { autoRegisterSchemas: true, registry: createMutableRegistry(schema) })
  const values = orders.map((o) => create(schema, { sku: o.sku, cents: BigInt(o.cents), paid: { cents: 1n }, day: { year: 2024 } }))
  return exchange('protobuf', serializer, new ProtobufDeserializer(client, SerdeType.VALUE, {}), values)
}

async function main() {
  const client = new SchemaRegistryClient({ baseURLs: [url] })
  for (const format of [avro, json, protobuf]) {
    assert.deepEqual(await format(client), orders, format.name)
    console.log(format.name)
  }
}

main().then(() => process.exit(0), (error) => {
  console.error(error, error.response?.data)
  process.exit(1)
})
