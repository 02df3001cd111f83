// The settings of a topic that say what it accepts, and the webhooks that it has refused.
import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { becomes, caller, launch, layoutFaults, openPage, runChecks, startNode } from './browser.mjs'

const [folder] = process.argv.slice(2)
const checks = []
const check = (name, run) => checks.push({ name, run })

process.env.SHOP = 'the secret of the shop'
const node = await startNode(folder, 'boss:team@consume+admin=orders', '0', 'hooks', ['--hook-env', 'SHOP'])
process.on('exit', () => node.kill())
const call = caller(node, 'boss')

const browser = await launch()
const { page, complaints, settled } = await openPage(browser)
await page.addInitScript(() => sessionStorage.getItem('leat-token') ?? sessionStorage.setItem('leat-token', 'boss'))
const open = (topic) => page.goto(`${node.address}/#/topics/${topic}?show=settings`)
const settings = async () => (await page.locator('.intake dd').allInnerTexts()).map((text) => text.replaceAll(/\s+/g, ' ').trim())
const refusals = page.locator('.refused-hooks')

async function deliver(topic, body, secret) {
  const headers = { 'X-Signature': createHmac('sha256', secret).update(body).digest('hex') }
  return (await fetch(`${node.address}/hooks/${topic}`, { method: 'POST', body, headers })).status
}

const webhook = { secret_env: ['SHOP'], signature: 'X-Signature', signed: '{body}', headers: ['X-Event', 'X-Shop'] }

check('a topic without the settings says so', async () => {
  await call('POST', '/broker/topics', { name: 'orders' })
  await open('orders')
  await becomes(settings, ['not enforced', 'as the producer sends it', 'none'])
})

check('the three settings are shown, without the secret', async () => {
  const schema = JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'id', type: 'long' }] })
  await call('POST', '/subjects/orders-value/versions', { schema })
  await call('PATCH', '/broker/topics/orders', { enforce_schema: true, key_field: 'id', webhook })
  await becomes(settings, [
    'records have to fit orders-value',
    'the field id',
    `POST ${node.address}/hooks/orders secret_env: SHOP signature: X-Signature signed: {body} headers: X-Event, X-Shop`,
  ])
  assert.ok(!(await page.content()).includes(process.env.SHOP))
})

check('refused webhooks are counted by reason, for this topic only', async () => {
  await call('POST', '/broker/topics', { name: 'orders2', webhook })
  assert.equal(await deliver('orders', '{"id":1}', process.env.SHOP), 200)
  assert.equal(await deliver('orders2', '{"id":1}', 'a guess'), 401)
  await page.reload()
  await page.locator('.intake').waitFor()
  await settled()
  assert.equal(await refusals.count(), 0)

  assert.equal(await deliver('orders', '{"id":1}', 'a guess'), 401)
  assert.equal(await deliver('orders', '{"id":2}', 'another guess'), 401)
  assert.equal(await deliver('orders', '{"id":"seven"}', process.env.SHOP), 422)
  await page.reload()
  await refusals.getByText('This node has refused 3 webhooks since it started').waitFor()
  assert.deepEqual(await refusals.getByRole('listitem').allInnerTexts(), [
    '1 with a row that does not fit the schema or lacks the key (invalid_row)',
    '2 with a missing, wrong or old signature (invalid_signature)',
  ])
  assert.deepEqual(await layoutFaults(page), [])
})

check('a token that may not read metrics sees the settings, and no error', async () => {
  await page.evaluate(() => sessionStorage.setItem('leat-token', 'team'))
  await page.reload()
  await page.getByText('records have to fit orders-value').waitFor()
  await settled()
  assert.equal(await page.locator('.note').count(), 0)
  assert.deepEqual(complaints, [])
})

const failed = await runChecks('hooks', checks, page)
await browser.close()
await node.stop()
process.exit(failed === 0 ? 0 : 1)
