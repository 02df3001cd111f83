// Every page, with data, in the sizes and colours that readers have.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'
import { axeFaults, becomes, caller, launch, layoutFaults, openPage, runChecks, startNode } from './browser.mjs'

const [folder] = process.argv.slice(2)
const checks = []
const check = (name, run) => checks.push({ name, run })

const node = await startNode(folder, 'pages', '0', 'pages')
process.on('exit', () => node.kill())
const browser = await launch()
const call = caller(node, 'pages')

const flights = gunzipSync(readFileSync(new URL('../../examples/nyc2013/flights.ndjson.gz', import.meta.url))).toString().split('\n', 50) // more rows are checked slowly, and have the same markup
await call('POST', '/broker/topics', { name: 'flights', partitions: 1 })
await call('POST', '/broker/topics/flights/produce-ndjson?partition=0', [...flights, flights[0]].join('\n')) // the last one is late
await call('POST', '/broker/topics/flights/produce?partition=0', 'no flight')
const most = '9223372036854775807' // the sum of three does not fit 64 bits
await call('POST', '/broker/topics', { name: 'sums', partitions: 1 })
await call('POST', '/broker/topics/sums/produce-ndjson?partition=0', [[1, most], [2, most], [3, most], [50, 1]].map(([time, value]) => `{"t":${time},"v":${value}}`).join('\n'))
await call('POST', '/queries', { name: 'too_much', source: { topic: 'sums', event_time: 't' }, window: { tumbling: 10 }, aggregate: { n: 'sum(v)' } })
await call('POST', '/queries', {
  name: 'shown', source: { topic: 'flights', event_time: 'sched_dep', max_out_of_orderness: '0s' }, filter: 'dest != "LAX"', group_by: ['origin'], window: { tumbling: '1h' }, aggregate: { flights: 'count()' },
})
await call('POST', '/kv/app/greeting', 'hello')
for (const fields of [[], [{ name: 'delay', type: 'int', default: 0 }]]) {
  const schema = JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'carrier', type: 'string' }, ...fields] })
  await call('POST', '/subjects/orders-value/versions', { schema })
}
await call('POST', '/broker/commit', { topic: 'flights', group: 'billing', partition: 0, offset: 10 })
await becomes(async () => {
  const { late, dead_lettered } = (await call('GET', '/queries/shown')).rows
  return [late > 0, dead_lettered]
}, [true, 1])

// Each with its heading.
const everyPage = Object.entries({
  '/': 'Flow', '/queries': 'Queries', '/queries/shown': 'shown', '/queries/shown?show=late': 'shown', '/queries/shown/edit': 'Edit shown',
  '/queries/too_much?show=dead': 'too_much',
  '/new': 'New query', '/topics': 'Topics', '/topics/flights': 'flights', '/topics/flights?show=groups': 'flights',
  '/topics/flights?show=produce': 'flights', '/topics/flights?show=settings': 'flights', '/groups': 'Groups', '/topics/flights?text=N725MQ': 'flights', '/schemas/orders-value': 'Schemas', '/api': 'API', '/keys/app': 'Keys', '/cluster': 'Cluster',
})

async function fits(width, colorScheme) {
  const { page, complaints, settled } = await openPage(browser, { viewport: { width, height: 900 }, colorScheme })
  await page.addInitScript(() => sessionStorage.setItem('leat-token', 'pages'))
  const faults = []
  for (const [path, heading] of everyPage) {
    await page.goto(`${node.address}/#${path}`)
    await page.getByRole('heading', { name: heading, level: 1, exact: true }).waitFor()
    await page.waitForFunction(() => !document.querySelector('main').innerText.includes('Loading'))
    await settled()
    const overflow = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth)
    if (overflow > 0) faults.push(`${path}: ${overflow} pixels too wide`)
    faults.push(...(await axeFaults(page)).map((fault) => `${path}: ${fault}`))
  }
  assert.deepEqual([...faults, ...complaints], [])
  await page.context().close()
}

check('every page is fit for all at 390 pixels, dark', () => fits(390, 'dark'))
check('every page is fit for all at 1600 pixels, light', () => fits(1600, 'light'))

check('the page /docs has the look of the console', async () => {
  const { page, complaints } = await openPage(browser, { colorScheme: 'dark', extraHTTPHeaders: { Authorization: 'Bearer pages' } })
  const look = async (path) => {
    await page.goto(node.address + path)
    return page.locator('.panel').first().evaluate((panel) => ['backgroundColor', 'color', 'fontFamily'].map((name) => getComputedStyle(panel)[name]))
  }
  assert.deepEqual(await look('/#/api'), await look('/docs'))
  assert.deepEqual([...(await layoutFaults(page)), ...complaints], [])
  await page.context().close()
})

check('the types of the console are those of the API', async () => {
  writeFileSync(`${folder}/openapi.json`, JSON.stringify(await call('GET', '/openapi.json')))
  const args = [`${folder}/openapi.json`, '-o', 'src/api/schema.d.ts', '--check']
  const { status } = spawnSync('./openapi-typescript', args, { cwd: new URL('..', import.meta.url) })
  assert.equal(status, 0, 'src/api/schema.d.ts does not fit the API: run make console')
})

const failed = await runChecks('pages', checks)
await browser.close()
await node.stop()
process.exit(failed === 0 ? 0 : 1)
