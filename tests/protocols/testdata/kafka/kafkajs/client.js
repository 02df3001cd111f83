// Uses kafkajs against the broker in the first argument, and fails if an answer is not as from Kafka.
const assert = require('node:assert');
const { CompressionTypes, Kafka, logLevel } = require('kafkajs');

const records = 100;
const topic = 'kafkajs';
const groupId = 'kafkajs';

async function main() {
  const kafka = new Kafka({ brokers: [process.argv[2]], logLevel: logLevel.NOTHING });
  const admin = kafka.admin();
  await admin.connect();
  assert(await admin.createTopics({ topics: [{ topic, numPartitions: 3 }] }));

  const producer = kafka.producer({ idempotent: true });
  await producer.connect();
  const headers = { from: 'kafkajs' };
  const messages = Array.from({ length: records }, (_, i) => ({ key: `${i}`, value: `${i}`, headers }));
  await producer.send({ topic, messages });
  await producer.disconnect();

  const consumer = kafka.consumer({ groupId });
  await consumer.connect();
  await consumer.subscribe({ topics: [topic], fromBeginning: true });
  const seen = new Set();
  await new Promise((done, fail) => {
    const eachMessage = async ({ message }) => {
      assert.equal(message.headers.from.toString(), 'kafkajs');
      if (seen.add(message.value.toString()).size === records) done();
    };
    consumer.run({ eachMessage }).catch(fail);
  });
  assert.equal((await admin.describeGroups([groupId])).groups[0].members.length, 1);
  await consumer.disconnect();

  const [committed] = await admin.fetchOffsets({ groupId, topics: [topic] });
  assert.equal(committed.partitions.reduce((sum, p) => sum + Number(p.offset), 0), records);
  await admin.resetOffsets({ groupId, topic, earliest: true }); // commits -2
  const [reset] = await admin.fetchOffsets({ groupId, topics: [topic] });
  assert.deepEqual(reset.partitions.map((p) => p.offset), ['-2', '-2', '-2']);

  const idle = kafka.consumer({ groupId: 'idle' }); // leaves without a commit
  await idle.connect();
  await idle.subscribe({ topics: [topic] });
  await idle.run({ autoCommit: false, eachMessage: async () => {} });
  await idle.disconnect();

  await admin.deleteGroups([groupId, 'idle']);
  await admin.deleteTopics({ topics: [topic] });
  await transact(kafka, admin);
  await admin.disconnect();
}

// Commits transactions 1 and 3, aborts 2 and 4, and reads to the end.
async function transact(kafka, admin) {
  const topic = 'transactions';
  await admin.createTopics({ topics: [{ topic, numPartitions: 1 }] });
  const producer = kafka.producer({ transactionalId: 'kafkajs', idempotent: true, maxInFlightRequests: 1 });
  await producer.connect();
  let last; // the offset of the last record
  for (const n of [1, 2, 3, 4]) {
    const transaction = await producer.transaction();
    const messages = Array(3).fill({ value: `${n}` });
    const [sent] = await transaction.send({ topic, messages, compression: CompressionTypes.GZIP });
    last = Number(sent.baseOffset) + 2;
    const topics = [{ topic, partitions: [{ partition: 0, offset: `${n}` }] }];
    await transaction.sendOffsets({ consumerGroupId: 'sent', topics });
    await (n % 2 === 1 ? transaction.commit() : transaction.abort());
  }
  await producer.disconnect();
  const [committed] = await admin.fetchOffsets({ groupId: 'sent', topics: [topic] });
  assert.equal(committed.partitions[0].offset, '3');

  const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100 });
  await consumer.connect();
  await consumer.subscribe({ topics: [topic], fromBeginning: true });
  let values = '';
  await new Promise((done, fail) => {
    consumer.on(consumer.events.END_BATCH_PROCESS, ({ payload }) => Number(payload.lastOffset) > last && done());
    consumer.run({ eachMessage: async ({ message }) => (values += message.value) }).catch(fail);
  });
  await consumer.disconnect();
  assert.equal(values, '111333');
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
