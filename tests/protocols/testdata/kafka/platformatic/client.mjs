// Uses @platformatic/kafka against the broker in the first argument, with two topics and both group protocols.
import assert from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import { Admin, Consumer, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka';

const partitions = 2; // of each topic
const patience = 90_000; // milliseconds
const settings = { clientId: 'platformatic', bootstrapBrokers: [process.argv[2]] };
const admin = new Admin(settings);
const producer = new Producer({ ...settings, serializers: stringSerializers });

async function until(what, holds) {
  for (const end = Date.now() + patience; !(await holds()); await sleep(50)) {
    assert(Date.now() < end, `timed out: ${what}`);
  }
}

// Writes a record to each partition, and returns their values.
async function produce(topics, round) {
  const messages = topics.flatMap((topic) =>
    Array.from({ length: partitions }, (_, partition) => ({ topic, partition, value: `${topic} ${partition} ${round}` })),
  );
  await producer.send({ messages });
  return messages.map((message) => message.value).sort();
}

// Starts a member that commits each record, and then adds its value to an array.
async function join(groupProtocol, topics, values) {
  const timing = groupProtocol === 'classic' ? { heartbeatInterval: 300 } : {};
  const consumer = new Consumer({
    ...settings, ...timing, groupId: groupProtocol, groupProtocol, deserializers: stringDeserializers,
  });
  const stream = await consumer.consume({
    topics, mode: 'committed', fallbackMode: 'earliest', autocommit: false, maxWaitTime: 1000,
  });
  stream.on('data', async (message) => {
    // The client also delivers the result of a fetch that was waiting while its partition was revoked.
    if (!owns(consumer, message)) return;
    await message.commit();
    values.push(message.value);
  });
  return consumer;
}

const owns = (consumer, { topic, partition }) =>
  consumer.assignments.some((share) => share.topic === topic && share.partitions.includes(partition));

const owned = (consumer) => (consumer.assignments ?? []).flatMap((share) => share.partitions).length;

// Commits a partition of another member, as a slow handler does after a rebalance. The broker may refuse that, but the
// member has to keep its place. The client forgets its ID after UNKNOWN_MEMBER_ID, and cannot join again.
async function commitForeign(member, owner) {
  const { memberId } = member;
  const { topic, partitions: [partition] } = owner.assignments[0];
  await member.commit({ offsets: [{ topic, partition, offset: 2n, leaderEpoch: -1 }] }).catch(() => {});
  assert.equal(member.memberId, memberId, 'a member keeps its ID after it has committed a foreign partition');
}

for (const protocol of ['classic', 'consumer']) {
  const topics = [`${protocol}-a`, `${protocol}-b`];
  await admin.createTopics({ topics, partitions, replicas: 1 });
  const values = [];
  const transfer = async (round) => {
    const sent = await produce(topics, round);
    await until(`${protocol}: the records for ${round} arrive`, () => values.length >= sent.length);
    assert.deepEqual(values.splice(0).sort(), sent);
  };

  const one = await join(protocol, topics, values);
  await transfer('one member');
  const two = await join(protocol, topics, values);
  await until(`${protocol}: each member has half of the partitions`, () => owned(one) === 2 && owned(two) === 2);
  await transfer('two members');
  if (protocol === 'consumer') await commitForeign(two, one);
  await one.close(true);
  await until(`${protocol}: the remaining member has all partitions`, () => owned(two) === 4);
  await transfer('the remaining member');
  await two.close(true);
  await admin.deleteGroups({ groups: [protocol] });
}
await Promise.all([admin.close(), producer.close()]);
