// The settings, jobs and dead letters of a work queue, and the retry of a query's sink, with the keyboard alone.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { becomes, caller, launch, layoutFaults, openPage, press, runChecks, startNode } from './browser.mjs'

const [folder] = process.argv.slice(2)
const checks = []
const check = (name, run) => checks.push({ name, run })

const hook = { status: 400, accepted: [] }
const receiver = createServer(async (request, response) => {
  const body = await text(request)
  if (hook.status === 200) hook.accepted.push(body)
  response.writeHead(hook.status).end()
})
await once(receiver.listen(0, '127.0.0.1'), 'listening')
const receiverAddress = `127.0.0.1:${receiver.address().port}`

const node = await startNode(folder, 'boss:reader@consume', '0', 'queues', ['--webhook-allow', receiverAddress])
process.on('exit', () => node.kill())
const call = caller(node, 'boss')

const browser = await launch()
const { page, complaints } = await openPage(browser)
await page.addInitScript(() => sessionStorage.getItem('leat-token') ?? sessionStorage.setItem('leat-token', 'boss'))
const open = (path) => page.goto(`${node.address}/#/${path}`)
const button = (name) => page.getByRole('button', { name, exact: true })
const dialog = page.getByRole('dialog')
const told = (what) => page.getByRole('status').getByText(what).waitFor()
const mail = page.getByRole('row', { name: /^mail/ })
const lease = async () => (await call('GET', '/broker/queue/jobs/mail?limit=1&lease_ms=3600000')).messages[0]
const stored = async () => (await call('GET', '/broker/topics/jobs')).detail[0].next_offset

let job // leased by one check, and given up by the next

await call('POST', '/broker/topics', { name: 'jobs', partitions: 1 })

check('a queue gets its settings, and keeps those that are not changed', async () => {
  await open('topics/jobs?show=groups')
  await press(page, button('New queue'))
  await dialog.getByLabel('Group').fill('mail')
  await dialog.getByLabel(/^Pauses/).fill('1000, 60000')
  await dialog.getByLabel('Topic for dead letters').fill('jobs')
  await press(page, button('Save'))
  await dialog.getByRole('alert').waitFor()
  assert.deepEqual(await layoutFaults(page), [])
  await dialog.getByLabel('Topic for dead letters').fill('failed')
  await press(page, button('Save'))
  await press(page, button('Settings of the queue mail'))
  await dialog.getByLabel(/^Attempts/).fill('8')
  await press(page, dialog.getByRole('checkbox'), 'Space')
  await press(page, button('Save'))
  await mail.getByText(/^8 attempts, leases of 30 s, pauses of .*, in order by key$/).waitFor()
  const { groups } = await call('GET', '/broker/topics/jobs/groups')
  assert.deepEqual(groups[0].queue, { max_attempts: 8, lease_ms: 30_000, backoff_ms: [1000, 60_000], dead_topic: 'failed', ordered: true })
})

check('a queue shows its skipped, leased and delayed jobs', async () => {
  await call('POST', '/broker/topics/jobs/produce', { to: 'gone' })
  await call('POST', '/broker/nack', { receipts: [(await lease()).receipt], delay_ms: 0 })
  await call('POST', '/broker/delete-before', { topic: 'jobs', partition: 0, before_offset: 1 })
  await open('topics/jobs?show=produce')
  await page.getByLabel(/^Or records/).fill('{"to":"later"}')
  await page.getByLabel(/^Delay/).fill('3600')
  await press(page, button('Send'))
  await page.getByText('1 record in partition 0, from offset 1.').waitFor()
  await call('POST', '/broker/topics/jobs/produce', { to: 'nobody' })
  job = await lease()
  assert.equal(job.offset, 2)
  await open('topics/jobs?show=groups')
  for (const what of ['1 leased', '1 delayed', /^1 skipped/]) await mail.getByText(what).waitFor()
  assert.deepEqual(await layoutFaults(page), [])
})

check('a dead letter shows its reason, and a retry appends nothing', async () => {
  await call('POST', '/broker/nack', { receipts: [job.receipt], give_up: true, reason: '<b>no such address</b>' })
  await press(page, mail.getByRole('link', { name: 'Dead letters' }))
  await page.getByRole('cell', { name: '<b>no such address</b>' }).waitFor()
  await open('topics/jobs?show=groups')
  await press(page, button('Retry the dead letters of mail'))
  await press(page, dialog.getByRole('button', { name: 'Retry' }))
  await told('1 job returned to mail')
  const { offset, attempt } = await lease()
  assert.deepEqual([offset, attempt, await stored()], [2, 1, 3])
})

check('the rows that a sink has refused are sent again', async () => {
  await call('POST', '/broker/topics/alarms/produce', { oven: 1 })
  await call('POST', '/queries', { name: 'alerts', source: { topic: 'alarms' }, sink: { webhook: `http://${receiverAddress}` } })
  await open('queries/alerts?show=dead')
  await button('Send refused rows again').waitFor()
  hook.status = 200
  await press(page, button('Send refused rows again'))
  await told('alerts sends 1 row again')
  await becomes(() => hook.accepted, ['[{"oven":1}]'])
})

check('a token that only consumes can retry, but change no settings', async () => {
  await page.evaluate(() => sessionStorage.setItem('leat-token', 'reader'))
  await open('topics/jobs?show=groups')
  await page.reload()
  await button('Retry the dead letters of mail').waitFor()
  assert.equal(await page.getByRole('button', { name: /^Settings of|^New queue/ }).count(), 0)
  assert.deepEqual(complaints, [])
})

const failed = await runChecks('queues', checks, page)
await browser.close()
await node.stop()
process.exit(failed === 0 ? 0 : 1)
