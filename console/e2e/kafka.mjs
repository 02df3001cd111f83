// A source and a sink for Kafka, with the keyboard alone. A second node is the broker.
import assert from 'node:assert/strict'
import { becomes, caller, freePort, launch, layoutFaults, openPage, press, runChecks, startNode } from './browser.mjs'

const [folder] = process.argv.slice(2)
const checks = []
const check = (name, run) => checks.push({ name, run })

const port = await freePort()
const broker = await startNode(folder, 'broker', '0', 'kafka-broker', ['--kafka-port', String(port)])
process.on('exit', () => broker.kill())
const address = (password) => `kafka://leat:${password}@127.0.0.1:${port}?sasl=plain`
const node = await startNode(folder, 'kafka', '0', 'kafka', ['--kafka', `prod=${address('broker')},wrong=${address('other')}`])
process.on('exit', () => node.kill())
const call = caller(node, 'kafka')
const callBroker = caller(broker, 'broker')
for (const topic of ['orders', 'payments']) await callBroker('POST', `/broker/topics/${topic}/produce`, { id: 7 })

const browser = await launch()
const { page, complaints } = await openPage(browser)
await page.addInitScript(() => sessionStorage.setItem('leat-token', 'kafka'))
const open = (path) => page.goto(`${node.address}/#${path}`)
const button = (name) => page.getByRole('button', { name, exact: true })
const confirm = (name) => press(page, page.getByRole('dialog').getByRole('button', { name, exact: true }))
const tick = (name) => press(page, page.getByRole('checkbox', { name }), 'Space')
const topics = () => page.getByRole('list', { name: 'Topics' }).locator('li .state').allInnerTexts()

check('a wrong password is named, and topics are chosen and added', async () => {
  await open('/new/source')
  await page.getByLabel('Connection').selectOption('wrong (kafka)')
  await page.getByText(/password is wrong/).waitFor()
  await page.getByLabel('Connection').selectOption('prod (kafka)')
  await tick('orders')
  await press(page, button('Follow 1 topic'))
  await press(page, page.getByRole('link', { name: 'Add topics' }))
  await tick('payments')
  await press(page, button('Add 1 topic'))
  await becomes(topics, ['following', 'following'])
  await page.getByText('0 offsets', { exact: true }).waitFor()
  assert.doesNotMatch(await page.locator('main').innerText(), /table|WAL|slot|database|Copy again/i)
})

check('a copy is read as a stream, and the flow shows both connectors', async () => {
  await open('/topics/prod.orders')
  await page.getByText('is a copy of one in Kafka').waitFor()
  assert.match(await page.getByRole('link', { name: 'New query' }).getAttribute('href'), /topic=prod.orders/)
  await call('POST', '/queries', { name: 'ids', source: { topic: 'prod.orders' }, sink: { kafka: 'prod', topic: 'ids' } })
  await open('/')
  await page.locator('a.node', { hasText: 'kafka · 2 topics' }).waitFor()
  await page.locator('.node', { hasText: 'topic in Kafka' }).waitFor()
})

check('a stopped topic continues with loss, and is removed', async () => {
  await open('/sources/prod')
  await callBroker('DELETE', '/broker/topics/payments')
  await callBroker('POST', '/broker/topics/payments/produce', { id: 8 })
  await becomes(topics, ['following', 'stopped'])
  assert.deepEqual(await layoutFaults(page), [])
  const retried = page.waitForResponse((answer) => answer.url().endsWith('/sources/prod/resume'))
  await press(page, button('Retry without loss'))
  await retried
  await becomes(topics, ['following', 'stopped'])
  await press(page, button('Continue with loss'))
  await confirm('Continue')
  await becomes(topics, ['following', 'following'])
  await press(page, button('Remove payments'))
  await confirm('Remove')
  await becomes(async () => (await call('GET', '/sources/prod')).spec.topics, ['orders'])
  assert.deepEqual(complaints, [])
})

const failed = await runChecks('kafka', checks, page)
await browser.close()
await node.stop()
await broker.stop()
process.exit(failed === 0 ? 0 : 1)
