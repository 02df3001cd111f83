// Uses librdkafka against the broker in the first argument, and fails if an answer is not as from Kafka.
const assert = require('node:assert');
const { promisify } = require('node:util');
const { AdminClient, KafkaConsumer, Producer } = require('node-rdkafka');

const records = 100;
const topic = 'librdkafka';
const settings = { 'metadata.broker.list': process.argv[2] };

const call = (client, method, ...args) => promisify(client[method]).call(client, ...args);

async function main() {
  const admin = AdminClient.create(settings);
  await call(admin, 'createTopic', { topic, num_partitions: 3, replication_factor: 1 });

  const producer = new Producer({ ...settings, 'enable.idempotence': true, 'compression.codec': 'lz4', dr_cb: true });
  await call(producer, 'connect', {});
  producer.setPollInterval(10);
  let delivered = 0;
  producer.on('delivery-report', (error) => {
    assert.ifError(error);
    delivered++;
  });
  for (let i = 0; i < records; i++) {
    producer.produce(topic, null, Buffer.from(`${i}`), `${i}`, Date.now(), null, [{ from: 'librdkafka' }]);
  }
  await call(producer, 'flush', 30_000);
  await call(producer, 'disconnect');
  assert.equal(delivered, records);

  const group = { ...settings, 'group.id': topic, 'enable.auto.commit': false };
  const consumer = new KafkaConsumer(group, { 'auto.offset.reset': 'earliest' });
  await call(consumer, 'connect', {});
  consumer.subscribe([topic]);
  const seen = new Set();
  while (seen.size < records) {
    for (const message of await call(consumer, 'consume', records)) {
      assert.equal(message.headers[0].from.toString(), 'librdkafka');
      seen.add(message.value.toString());
      consumer.commitMessageSync(message);
    }
  }
  const committed = await call(consumer, 'committed', null, 30_000);
  assert.equal(committed.reduce((sum, p) => sum + p.offset, 0), records);
  await call(consumer, 'disconnect');
  await call(admin, 'deleteTopic', topic);
  admin.disconnect();
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
