// Deleting groups and schemas, and setting the compatibility of a subject, with the keyboard alone.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { becomes, caller, freePort, launch, layoutFaults, openPage, press, runChecks, startNode } from './browser.mjs'

const [folder] = process.argv.slice(2)
const checks = []
const check = (name, run) => checks.push({ name, run })

const kafkaPort = await freePort()
const tokens = 'boss:team@consume+produce+admin=shop.+admin=orders-'
const node = await startNode(folder, tokens, '0', 'upkeep', ['--kafka-port', String(kafkaPort)])
process.on('exit', () => node.kill())
const call = caller(node, 'boss')

const browser = await launch()
const { page, complaints } = await openPage(browser)
await page.addInitScript(() => sessionStorage.getItem('leat-token') ?? sessionStorage.setItem('leat-token', 'boss'))
const open = (...path) => page.goto(`${node.address}/#/${path.map(encodeURIComponent).join('/')}`)
const button = (name) => page.getByRole('button', { name, exact: true })
const dialog = page.getByRole('dialog')
const answer = (name) => press(page, dialog.getByRole('button', { name, exact: true }))
const told = (text) => page.getByRole('status').getByText(text).waitFor()

const odd = '<img src=x onerror=alert(1)> a/b?c#d %2F ü'
const subjectPath = (subject) => `/subjects/${encodeURIComponent(subject)}`
const record = (name, ...fields) => JSON.stringify({ type: 'record', name, fields })
const register = (subject, schema, more) => call('POST', `${subjectPath(subject)}/versions`, { schema, ...more })
const groups = async () => (await call('GET', '/broker/groups')).groups.map(({ group }) => group).sort()

/** Commits an offset of the topic orders with Kafka's protocol, which allows any name for a group. */
async function commitAsKafkaClient(group) {
  const int = (bytes, value) => Buffer.from(value.toString(16).padStart(2 * bytes, '0'), 'hex')
  const sized = (bytes, content) => Buffer.concat([int(bytes, Buffer.byteLength(content)), Buffer.from(content)])
  const text = (content) => sized(2, content)
  const none = (bytes) => Buffer.alloc(bytes, 0xff)
  const socket = connect(kafkaPort, '127.0.0.1')
  const request = (key, version, ...body) => {
    socket.write(sized(4, Buffer.concat([int(2, key), int(2, version), int(4, 1), text('test'), ...body])))
    return once(socket, 'data')
  }
  const [saslHandshake, saslAuthenticate, offsetCommit] = [17, 36, 8]
  await request(saslHandshake, 1, text('PLAIN'))
  await request(saslAuthenticate, 0, sized(4, '\0test\0boss'))
  const offsets = [int(4, 1), text('orders'), int(4, 1), int(4, 0), int(8, 1), text('')]
  await request(offsetCommit, 2, text(group), none(4), text(''), none(8), ...offsets)
  socket.destroy()
}

check('a group is deleted after a confirmation, whatever its name', async () => {
  await call('POST', '/broker/topics/orders/produce?partition=0', { id: 7 })
  for (const group of ['billing', odd, '..']) await commitAsKafkaClient(group)
  await becomes(groups, ['..', odd, 'billing'])
  await open('groups')
  await press(page, button('Delete billing in orders'))
  await answer('Cancel')
  await press(page, button(`Delete ${odd} in orders`))
  assert.equal(await dialog.getByRole('heading').innerText(), `Delete the group ${odd} in orders?`)
  assert.deepEqual(await layoutFaults(page), [])
  await answer('Delete')
  await button(`Delete ${odd} in orders`).waitFor({ state: 'detached' })
  assert.deepEqual(await groups(), ['..', 'billing'])
})

check('the name ".." does not delete the topic in place of the group', async () => {
  await press(page, button('Delete .. in orders'))
  await answer('Delete')
  await told('A browser cannot send the name ".."')
  assert.deepEqual(await groups(), ['..', 'billing'])
})

check('the reason is shown if the node does not delete a group', async () => {
  await press(page, button('Delete billing in orders'))
  await call('DELETE', '/broker/topics/orders/groups/billing')
  await answer('Delete')
  await told('Group "billing" has no committed offsets')
})

check('the compatibility of a subject is set, and returned to the global level', async () => {
  await register(odd, record('A'))
  await open('schemas', odd)
  await page.getByLabel('Compatibility').selectOption('NONE')
  assert.deepEqual(await layoutFaults(page), [])
  await press(page, button('Set compatibility'))
  await answer('Set')
  await page.getByText(/id \d+, compatibility NONE/).waitFor()
  await register(odd, record('A', { name: 'required', type: 'int' }))
  await page.getByLabel('Compatibility').selectOption('the global level')
  await press(page, button('Set compatibility'))
  await answer('Set')
  await page.getByText(/id \d+, compatibility BACKWARD/).waitFor()
  await assert.rejects(call('GET', `/config/${encodeURIComponent(odd)}`), /40408/)
})

check('a version is deleted, and then its subject', async () => {
  await register(odd, record('A', { name: 'required', type: 'long' }))
  await page.reload()
  await press(page, button('Version 2'))
  await press(page, button('Delete version 2'))
  await answer('Delete')
  await button('Delete version 3').waitFor()
  assert.deepEqual(await call('GET', `${subjectPath(odd)}/versions`), [1, 3])
  await press(page, button('Delete subject'))
  await dialog.getByText('This deletes all its versions').waitFor()
  await answer('Delete')
  await page.getByText('No schema is registered.').waitFor()
  assert.deepEqual(await call('GET', '/subjects?deleted=true'), [odd])
})

check('a version that somebody else has deleted disappears, without advice to delete it permanently', async () => {
  await register('twice', record('A'))
  await register('twice', record('A', { name: 'added', type: 'int', default: 0 }))
  await open('schemas', 'twice')
  await press(page, button('Delete version 2'))
  await call('DELETE', '/subjects/twice/versions/2')
  await answer('Delete')
  await told('Somebody else has already deleted version 2 of twice')
  await button('Delete version 1').waitFor()
  await call('DELETE', '/subjects/twice')
})

check('a topic that a query reads is deleted only after a second question', async () => {
  await call('POST', '/broker/topics', { name: 'used' })
  await call('POST', '/queries', { name: 'reader', source: { topic: 'used' } })
  await open('topics', 'used')
  await press(page, button('Delete'))
  await answer('Delete')
  await dialog.getByText('These will stop working: query "reader".').waitFor()
  assert.equal((await call('GET', '/broker/topics/used')).topic, 'used')
  await answer('Delete anyway')
  await told('used deleted')
  await call('DELETE', '/queries/reader')
})

check('a schema that another refers to stays, and the reason is shown', async () => {
  await register('shop.money', record('Money'))
  const references = [{ name: 'Money', subject: 'shop.money', version: 1 }]
  await register('orders-value', record('Order', { name: 'price', type: 'Money' }), { references })
  await open('schemas', 'shop.money')
  await press(page, button('Delete version 1'))
  await answer('Delete')
  await told(/refer/)
  assert.deepEqual(await call('GET', '/subjects'), ['orders-value', 'shop.money'])
})

check('a token gets the buttons only where it has the scope admin', async () => {
  await page.evaluate(() => sessionStorage.setItem('leat-token', 'team'))
  await page.reload()
  await button('Delete subject').waitFor()
  await open('schemas', 'orders-value') // its topic is "orders", which the prefix "orders-" does not cover
  await page.getByText('"name": "Order"').waitFor()
  assert.equal(await page.getByRole('button', { name: /^Delete|^Set compatibility/ }).count(), 0)
  assert.deepEqual(complaints, [])
})

const failed = await runChecks('upkeep', checks, page)
await browser.close()
await node.stop()
process.exit(failed === 0 ? 0 : 1)
