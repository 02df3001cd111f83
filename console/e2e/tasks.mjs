// The tasks of every day, each with the clicks that it may take.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { becomes, caller, launch, openPage, runChecks, startNode } from './browser.mjs'

const [folder] = process.argv.slice(2)
const checks = []
const check = (name, run) => checks.push({ name, run })

const node = await startNode(folder, 'tasks', '0', 'tasks')
process.on('exit', () => node.kill())
const browser = await launch()
const { page, complaints } = await openPage(browser, { acceptDownloads: true })
const button = (name) => page.getByRole('button', { name, exact: true })

await page.addInitScript(() => addEventListener('pointerdown', (event) => event.isTrusted && globalThis.clicked++, true))

const call = caller(node, 'tasks')
const send = (topic, rows) => call('POST', `/broker/topics/${topic}/produce-ndjson?partition=0`, rows.map((row) => JSON.stringify(row)).join('\n'))

/** Opens a page, and fails where the reader then needs more clicks than allowed. */
async function within(clicks, path, act) {
  await page.goto(`${node.address}/#${path}`)
  await page.evaluate(() => (globalThis.clicked = 0))
  await act()
  const clicked = await page.evaluate(() => globalThis.clicked)
  assert.ok(clicked <= clicks, `${clicked} clicks, not ${clicks}`)
}

const hour = 3_600_000
const began = Date.UTC(2024, 0, 1)
const line = async (element) => (await element.innerText()).replace(/\s+/g, ' ')
const legend = (group) => page.locator('.legend').getByRole('button', { name: new RegExp(`^${group}`) })

await call('POST', '/broker/topics', { name: 'sales', partitions: 1 })
await call('POST', '/queries', {
  name: 'by_shop', source: { topic: 'sales', event_time: 'at' }, group_by: ['shop'], window: { tumbling: '1h' }, aggregate: { sold: 'count()', price: 'avg(price)' },
})
// Each hour has as many sales as its number on that day, and one more in the second shop.
await send('sales', Array.from({ length: 30 }, (_hour, h) => Array.from({ length: 2 * (h % 24) + 1 }, (_sale, i) => ({ at: began + h * hour + i, shop: i % 2 ? 'Bonn' : 'Köln', price: 1 / 3 }))).flat())

await page.goto(node.address)
await page.getByLabel('Token').fill('tasks')
await page.keyboard.press('Enter')
await page.getByRole('heading', { name: 'Flow', level: 1 }).waitFor()

check('watch a window fill and close: 0 clicks', () =>
  within(0, '/queries/by_shop', async () => {
    await page.getByRole('img', { name: 'sold of by_shop: 2 lines over 30 windows' }).waitFor()
    const state = page.locator('.legend .when')
    await becomes(() => line(state), '2024-01-02 05:00 to 2024-01-02 06:00 still open')
    await becomes(() => line(legend('Bonn')), 'Bonn 5')
    await send('sales', [1, 2].map((i) => ({ at: began + 29 * hour + 100 + i, shop: 'Bonn', price: 2 })))
    await becomes(() => line(legend('Bonn')), 'Bonn 7')
    await send('sales', [{ at: began + 30 * hour, shop: 'Köln', price: 2 }])
    await becomes(() => line(state), '2024-01-02 06:00 to 2024-01-02 07:00 still open')
    const newest = page.getByRole('region', { name: 'Newest row of each group' })
    await newest.getByRole('row', { name: /^Bonn 7 / }).waitFor()
  }))

check('compare this hour with the same hour yesterday: 1 click', () =>
  within(1, '/queries/by_shop', async () => {
    await button('Compare with the day before').click()
    await becomes(() => line(legend('Bonn')), 'Bonn 0 6')
    await becomes(() => line(legend('Köln')), 'Köln 1 7')
  }))

check('the newest rows are sorted, searched and saved', async () => {
  await page.goto(`${node.address}/#/queries/by_shop`)
  const rows = page.getByRole('region', { name: 'Newest row of each group' }).locator('tbody tr')
  await rows.first().waitFor()
  await button('sold').nth(1).click()
  await becomes(async () => (await rows.allInnerTexts()).map((row) => row.slice(0, 4)), ['Bonn', 'Köln'])
  await button('sold').nth(1).click()
  await becomes(async () => (await rows.allInnerTexts()).map((row) => row.slice(0, 4)), ['Köln', 'Bonn'])
  const saved = async (kind) => {
    const [download] = await Promise.all([page.waitForEvent('download'), button(kind).first().click()])
    assert.equal(download.suggestedFilename(), `by_shop.${kind.toLowerCase()}`)
    return readFileSync(await download.path(), 'utf8')
  }
  assert.match(await saved('CSV'), /^shop,sold,price,window_start,window_end\r\n(.+,2024-01-02 0\d:00,2024-01-02 0\d:00\r\n){2}$/)
  assert.equal((await saved('NDJSON')).trim().split('\n').map((line) => JSON.parse(line).shop).sort().join(), 'Bonn,Köln')
  await page.getByRole('searchbox', { name: 'Search groups' }).fill('bon')
  await becomes(() => rows.count(), 1)
})

check('stored numbers have all their digits, changes are marked, and a preview of a part says so', async () => {
  const amounts = ['18204.44', '17174.00', '123456789.125', '9007199254740993']
  await call('POST', '/broker/topics', { name: 'amounts', partitions: 1 })
  await call('POST', '/broker/topics/amounts/produce-ndjson', amounts.map((amount, id) => `{"id":${id},"at":${began + 5},"amount":"${amount}"}`).join('\n'))
  const sums = { group_by: ['id'], aggregate: { total: 'sum(decimal(amount))' } }
  await call('POST', '/queries', { name: 'totals', source: { topic: 'amounts', table: { key: 'id' } }, ...sums })
  await call('POST', '/queries', { name: 'hours', source: { topic: 'amounts', event_time: 'at' }, window: { tumbling: '1h' }, ...sums })
  const lacking = async (place) => {
    const texts = await page.locator(place).allInnerTexts()
    return amounts.filter((amount) => !texts.includes(amount))
  }
  await page.goto(`${node.address}/#/queries/hours`)
  await becomes(() => lacking('.legend b'), [])
  await page.goto(`${node.address}/#/queries/totals`)
  for (const place of ['.bars b', '[aria-label="Newest row of each group"] td', '[aria-label="Newest rows"] td']) await becomes(() => lacking(place), [])
  const [download] = await Promise.all([page.waitForEvent('download'), button('CSV').last().click()])
  assert.match(readFileSync(await download.path(), 'utf8'), /^id,total,_op,_offset,_key\r\n0,18204.44,upsert,0,\[0]\r\n/)
  await page.goto(`${node.address}/#/queries/totals/edit`)
  await becomes(() => lacking('[aria-label="Preview"] td'), [])
  await page.goto(`${node.address}/#/topics/amounts`)
  await page.getByRole('cell', { name: '2024-01-01 00:00:00.005' }).first().waitFor()
  await call('DELETE', '/queries/hours')
  await call('POST', '/queries/totals/pause')
  await send('amounts', Array.from({ length: 10_000 }, () => ({ id: 0, amount: '1' })))
  await page.goto(`${node.address}/#/queries/totals/edit`)
  await page.getByText('has skipped up to 4 earlier ones').waitFor()
  await page.goto(`${node.address}/#/`)
  await call('DELETE', '/queries/totals')
  await call('DELETE', '/broker/topics/amounts')
})

const found = page.getByRole('region', { name: 'Records' }).locator('tbody tr')

check('find a record by key, by a piece of text, by time: one field, Enter', async () => {
  // More records than a call used to look at, with the one that is wanted at their beginning.
  await call('POST', '/broker/topics', { name: 'orders', partitions: 2 })
  await call('POST', '/broker/topics/orders/produce?partition=1&key=customer-7', { order: 1, note: 'Bitte klingeln', total: 12 })
  await call('POST', '/broker/topics/orders/produce?partition=0', 'just words')
  const middle = new Date().toISOString().slice(0, 19).replace('T', ' ')
  for (let part = 0; part < 3; part++) await send('orders', Array.from({ length: 8000 }, (_row, i) => ({ order: part * 8000 + i + 2, total: 1 })))
  for (const [typed, expected] of [['CUSTOMER-7', 'Bitte klingeln'], ['klingeln', 'Bitte klingeln'], ['just wo', 'just words'], ['total > 10', 'Bitte klingeln']]) {
    await within(1, '/topics/orders', async () => {
      await page.getByRole('searchbox', { name: 'Search' }).click()
      await page.keyboard.press('Control+A')
      await page.keyboard.insertText(typed)
      await page.keyboard.press('Enter')
      await page.getByText('1 found in all 24,002 records').waitFor()
      assert.match(await found.innerText(), new RegExp(expected))
    })
  }
  await page.getByRole('searchbox', { name: 'Search' }).fill(`${middle} UTC`)
  await page.keyboard.press('Enter')
  await page.getByText('Oldest first').waitFor()
  await becomes(() => found.count(), 100)
})

check('correct a record and send it again: 2 clicks', () =>
  within(2, '/topics/orders?text=klingeln', async () => {
    await found.first().click()
    await button('Correct and send').click()
    await page.keyboard.press('Control+A')
    await page.keyboard.insertText('{\n  "order": 1,\n  "note": "Nicht klingeln"\n}')
    await page.keyboard.press('Control+Enter')
    await page.getByText('Sent: offset 1 of partition 1').waitFor()
    const { messages } = await call('GET', '/broker/consume/orders/check/1?offset=1')
    assert.deepEqual([JSON.parse(messages[0].value), messages[0].key], [{ order: 1, note: 'Nicht klingeln' }, 'customer-7'])
  }))

check('find the consumer that falls behind, and reset it: 2 clicks and a confirmation', async () => {
  await call('POST', '/broker/commit', { topic: 'orders', group: 'billing', partition: 0, offset: 99 })
  await call('POST', '/broker/commit', { topic: 'sales', group: 'mail', partition: 0, offset: 9 })
  await within(3, '/', async () => {
    await page.getByRole('navigation', { name: 'Pages' }).getByRole('link', { name: 'Groups' }).click()
    const rows = page.getByRole('region', { name: 'Groups' }).locator('tbody tr')
    await becomes(async () => (await rows.allInnerTexts()).map((row) => row.replace('nobody reads', '').trim().split(/\s+/, 2).join()), ['billing,orders', 'mail,sales'])
    await button('Reset billing').click()
    await page.getByRole('dialog').getByText('23,903 records will be left out.').waitFor()
    await button('Reset the group').click()
    await page.getByText('billing goes on from its new place').waitFor()
  })
  const { groups } = await call('GET', '/broker/groups')
  assert.equal(groups.find(({ group }) => group === 'billing').lag, 0)
  await button('Reset billing').click()
  await button('the start').click()
  await page.getByRole('dialog').getByText('24,003 records will be read again.').waitFor()
  await page.getByRole('dialog').getByRole('cell', { name: 'just words' }).waitFor()
  await button('Cancel').click()
})

check('see why a query drops rows: 1 click', async () => {
  await call('POST', '/queries', { name: 'dear', source: { topic: 'orders' }, filter: 'total > 10', select: { order: 'order', each: 'total / order' } })
  await becomes(async () => (await call('GET', '/queries/dear')).rows.in, 24_003)
  await within(1, '/queries/dear', async () => {
    const ledger = page.getByRole('region', { name: 'Where every row went' })
    await ledger.getByRole('link', { name: /filtered$/ }).click()
    await page.getByText('"filter": "total > 10"').waitFor()
  })
})

const editor = page.getByRole('textbox', { name: 'Query spec' })

check('write a query, completed and tried on real records: 1 click and typing', () =>
  within(1, '/topics/sales', async () => {
    await page.getByRole('link', { name: 'New query' }).click()
    await editor.focus()
    const complete = async (typed, name) => {
      await page.keyboard.type(typed)
      await page.getByRole('option', { name }).waitFor()
      await page.waitForTimeout(100) // the editor ignores a choice right after the list opens
      await page.keyboard.press('Enter')
    }
    await page.keyboard.press('Control+A')
    await page.keyboard.press('Delete')
    await complete('{ nam', /^name/)
    await page.keyboard.insertText('typed')
    await page.keyboard.press('ArrowRight')
    await complete(', sour', /^source/)
    await complete('sal', 'sales')
    await page.locator('section', { has: page.getByRole('heading', { name: 'Preview' }) }).getByRole('cell', { name: 'Köln' }).first().waitFor()
    await page.keyboard.press('Control+Enter')
    await page.getByRole('heading', { name: 'typed', level: 1 }).waitFor()
  }))

check('write a query with a stage, whose name and members are completed, and see its steps', async () => {
  await page.goto(`${node.address}/#/new?topic=sales`)
  await editor.focus()
  await page.keyboard.press('Control+A')
  await page.keyboard.press('Delete')
  const stage = '"with": {"counted": {"source": {"topic": "sales"}, "window": {"tumbling": "1h"}, "aggregate": {"tickets": "count()"}}}'
  await page.keyboard.insertText(`{"name": "staged", ${stage},\n"source": {"query": ""}, "select": {"n": ""}}`)
  const complete = async (moves, typed, name) => {
    await page.keyboard.press('Control+End')
    for (let i = 0; i < moves; i++) await page.keyboard.press('ArrowLeft')
    await page.keyboard.type(typed)
    await page.getByRole('option', { name }).waitFor()
    await page.waitForTimeout(100) // the editor ignores a choice right after the list opens
    await page.keyboard.press('Enter')
  }
  await complete('"}, "select": {"n": ""}}'.length, 'cou', 'counted')
  await complete('"}}'.length, 'tick', 'tickets')
  await button('Start').click() // it waits until the spec has been checked
  await page.getByRole('heading', { name: 'staged', level: 1 }).waitFor()
  await page.getByRole('group', { name: /^Operators of staged/ }).getByText('counted.tumbling').waitFor()
  assert.deepEqual((await call('GET', '/queries/staged')).spec.select, { n: 'tickets' })
  await call('DELETE', '/queries/staged')
})

check('change a query: 2 clicks', () =>
  within(2, '/queries/by_shop', async () => {
    const before = (await call('GET', '/queries/by_shop')).rows.in
    await page.getByRole('link', { name: 'Edit', exact: true }).click()
    await editor.getByText('by_shop').waitFor()
    await editor.focus()
    const { spec } = await call('GET', '/queries/by_shop')
    await page.keyboard.press('Control+A')
    await page.keyboard.press('Delete')
    await page.keyboard.insertText(JSON.stringify({ ...spec, having: 'sold > 2' }))
    await button('Save').click()
    await page.getByRole('heading', { name: 'by_shop', level: 1, exact: true }).waitFor()
    await becomes(async () => {
      const after = await call('GET', '/queries/by_shop')
      return [after.spec.having, after.rows.in, after.rebuild]
    }, ['sold > 2', before, undefined])
  }))

check('the comments of a spec are kept by the node, and the query does not stop for them', async () => {
  const before = (await call('GET', '/queries/by_shop')).checkpoint.generation
  await page.goto(`${node.address}/#/queries/by_shop/edit`)
  await editor.getByText('by_shop').waitFor()
  await editor.focus()
  await page.keyboard.press('Control+Home')
  await page.keyboard.insertText('// asked by Ada, see "shops"\n')
  await page.keyboard.press('Control+End')
  await button('Save').click()
  await page.getByRole('heading', { name: 'by_shop', level: 1, exact: true }).waitFor()
  await page.getByRole('tab', { name: 'Spec' }).click()
  await page.getByText('// asked by Ada').waitFor()
  const { text, checkpoint } = await call('GET', '/queries/by_shop')
  assert.match(text, /^\/\/ asked by Ada, see "shops"\n/)
  assert.equal(checkpoint.generation, before)
  await page.goto(`${node.address}/#/queries/by_shop/edit`)
  await editor.getByText('// asked by Ada').waitFor()
})

check('import a table: 2 clicks and the file', () =>
  within(2, '/', async () => {
    await page.getByRole('navigation', { name: 'Pages' }).getByRole('link', { name: 'Topics' }).click()
    await page.getByText('Import a file').click()
    await page.getByLabel('A file: CSV').setInputFiles({ name: 'teas.csv', mimeType: 'text/csv', buffer: Buffer.from('tea,price\nAssam,2.80\n') })
    await page.getByRole('cell', { name: 'Assam' }).waitFor()
  }))

check('see a group that nobody reads, many late rows and a sink that waits: 0 clicks', async () => {
  const answer = (path, json) => page.route(path, (route) => route.fulfill({ json }))
  const group = (name, last_hour, members = []) => ({ topic: 'orders', group: name, lag: 5000, last_hour, members })
  await answer('**/broker/groups*', { ok: true, groups: [group('left', [5000, 5000]), group('workers', [6000, 5500]), group('read', [5000, 5000], ['a'])] })
  const shop = await call('GET', '/queries/by_shop')
  const query = (name, late, waiting = []) => ({ ...shop, name, rows: { ...shop.rows, in: 10_000, late }, waiting })
  await answer('**/queries', { ok: true, queries: [query('many', 2000), query('few', 120), query('sunk', 0, [{ reason: 'sink', message: 'sink kv n cannot write', advice: 'wait' }])] })
  await page.goto('about:blank')
  await within(0, '/', () =>
    becomes(async () => (await page.locator('.attention li > div').allInnerTexts()), [
      '2,000 of 10,000 rows were late, and are missing from the results.', 'Sink kv n cannot write', '5,000 records of orders to read, and the group has no members.',
    ]))
  await page.unrouteAll({ behavior: 'ignoreErrors' })
  await page.goto('about:blank')
})

check('the page of a query has one note about its late rows', async () => {
  const events = [1000, ...Array(100).fill(1)].map((t) => JSON.stringify({ t }))
  await call('POST', '/broker/topics', { name: 'stragglers', partitions: 1 })
  await call('POST', '/broker/topics/stragglers/produce-ndjson?partition=0', [...events, 'broken', '{"t":2000}'].join('\n'))
  await call('POST', '/queries', { name: 'punctual', source: { topic: 'stragglers', event_time: 't', max_out_of_orderness: '0s' }, window: { tumbling: 10 }, aggregate: { n: 'count()' } })
  await becomes(async () => (await call('GET', '/queries/punctual')).rows.out, 1)
  await page.goto(`${node.address}/#/queries/punctual`)
  await page.locator('.note', { hasText: 'Query "punctual" has left out rows with errors' }).waitFor()
  assert.equal(await page.locator('.note', { hasText: /were late|late rows/ }).count(), 1)
  await page.goto('about:blank')
  await call('DELETE', '/queries/punctual')
  await call('DELETE', '/broker/topics/stragglers')
})

check('see that a node or a group is behind, or a disk fills: 0 clicks', async () => {
  const answer = (path, json) => page.route(path, (route) => route.fulfill({ json }))
  const cluster = await call('GET', '/cluster')
  const [own] = cluster.nodes
  await answer('**/cluster', { ...cluster, nodes: [{ ...own, disk_free_bytes: 3e9, disk_bytes: 100e9 }, { ...own, id: 'b', reachable: false }] })
  const behind = { topic: 'orders', group: 'billing', lag: 900, last_hour: Array.from({ length: 10 }, (_lag, i) => 100 + i), members: [] }
  await answer('**/broker/groups*', { ok: true, groups: [behind, { ...behind, group: 'stuck', last_hour: Array(10).fill(900) }] })
  await within(0, '/', async () => {
    await page.getByText('900 records of orders to read, 800 more than ten minutes ago.').waitFor()
    assert.equal(await page.getByRole('link', { name: 'stuck' }).count(), 0)
    const panel = page.locator('section', { has: page.getByRole('heading', { name: 'Nodes' }) })
    await panel.getByText('1 of 2 unreachable').waitFor()
    await panel.getByText('3.0 GB free of 100 GB').waitFor()
    assert.equal(await panel.locator('.disk span').evaluate((bar) => bar.style.width), '97%')
  })
  await page.unrouteAll({ behavior: 'ignoreErrors' })
})

check('find the transaction that holds readers back, and abort it: 2 clicks and a confirmation', async () => {
  const open = { transactional_id: '<i>till/1</i>', started_ms: Date.now() - 20 * hour, deadline_ms: Date.now() + hour }
  const partitions = [0, 1].map((partition) => ({ topic: 'orders', partition, withheld: 6 }))
  const young = { ...open, age_ms: 900, partitions: [{ topic: 'sales', partition: 0, withheld: 1 }] }
  const topic = await call('GET', '/broker/topics/orders')
  const detail = topic.detail.map((p) => ({ ...p, next_offset: 50, hidden: 20, held_by: { ...open, records: 6 } }))
  const aborted = []
  await page.route('**/transactions?*', (route) => route.fulfill({ json: { transactions: [{ ...open, age_ms: 20 * hour, partitions }, young] } }))
  await page.route('**/broker/topics/orders', (route) => route.fulfill({ json: aborted.length > 0 ? topic : { ...topic, detail } }))
  await page.route('**/transactions/abort', (route) => (aborted.push(route.request().postDataJSON()), route.fulfill({ json: { ok: true } })))
  const note = page.getByText('The transaction <i>till/1</i> has been open for 20 h, and holds back 12 records of orders.')
  await page.goto(`${node.address}/#/groups`)
  await note.waitFor()
  await within(3, '/', async () => {
    await page.locator('.attention li', { hasText: 'The transaction' }).getByRole('link').click() // there is only one
    await page.getByText(/^60 records, /).waitFor()
    await note.getByRole('button', { name: 'Abort' }).click()
    await page.getByRole('dialog').getByRole('button', { name: 'Abort' }).click()
    await note.waitFor({ state: 'detached' })
  })
  assert.deepEqual(aborted, [{ transactional_id: open.transactional_id }])
  await page.unrouteAll({ behavior: 'ignoreErrors' })
})

check('a cluster is balanced after a question that says what will happen', async () => {
  const cluster = await call('GET', '/cluster')
  const [own] = (await call('GET', '/cluster/members')).members
  const members = ['a', 'b', 'c'].map((id) => ({ ...own, id, state: 'voting', priority: id === 'c' ? 0 : 1, reachable: true }))
  const arriving = { partitions: 2, bytes: 4_000_000, copied_bytes: 1_000_000 }
  const shards = cluster.shards.map((shard) => ({ ...shard, leader_id: 'a', arriving: shard.kind === 'data' ? arriving : undefined }))
  await page.route('**/cluster', (route) => route.fulfill({ json: { ...cluster, shards, nodes: members } }))
  await page.route('**/cluster/members', (route) => route.fulfill({ json: { ok: true, members } }))
  let asked = 0
  await page.route('**/cluster/balance', (route) => (asked++, route.fulfill({ json: { ok: true, data_shards: 2 } })))
  await within(2, '/cluster', async () => {
    await page.getByRole('row', { name: /^a running 1, 2 / }).waitFor()
    await page.getByText(', 2 moving here: 1').waitFor()
    await button('Balance').click()
    await page.getByRole('dialog').getByText('1 shard will be added, so that each of the 2 nodes').waitFor()
    assert.equal(asked, 0)
    await page.getByRole('dialog').getByRole('button', { name: 'Balance' }).click()
    await page.getByText('The cluster has 2 shards with data').waitFor()
  })
  assert.equal(asked, 1)
  await page.unrouteAll({ behavior: 'ignoreErrors' })
})

check('without a majority, the pages of the cluster and of a query show what is known', async () => {
  const cluster = await call('GET', '/cluster')
  const nodes = ['a', 'b', 'c'].map((id) => ({ ...cluster.nodes[0], id, reachable: id === 'a' }))
  await page.route('**/cluster', (route) => route.fulfill({ json: { ...cluster, nodes, shards: cluster.shards.map((shard) => ({ ...shard, replicas: nodes })) } }))
  for (const waiting of ['**/cluster/members', '**/queries/by_shop/plan']) await page.route(waiting, () => undefined)
  await page.goto('about:blank')
  await page.goto(`${node.address}/#/cluster`)
  await page.getByText('Only 1 of 3 nodes are reachable').waitFor()
  await page.goto(`${node.address}/#/queries/by_shop`)
  await page.getByRole('heading', { name: 'by_shop', level: 1 }).waitFor()
  await page.unrouteAll({ behavior: 'ignoreErrors' })
})

check('long names fit a narrow page and its dialogs', async () => {
  const name = 'inventory_adjustments_by_distribution_centre_and_hour_of_the_day'
  await call('POST', '/queries', { name, source: { topic: 'sales' } })
  await call('POST', `/kv/long/${name}`, 'value')
  await page.setViewportSize({ width: 390, height: 800 })
  const overflow = (selector) => page.locator(selector).evaluate((element) => element.scrollWidth - element.clientWidth)
  await page.goto(`${node.address}/#/topics/sales`)
  await page.getByRole('list', { name: 'Read by' }).getByRole('link', { name }).waitFor()
  assert.equal(await overflow('html'), 0)
  await page.goto(`${node.address}/#/keys/long`)
  await button(name).click()
  await button('Delete').click()
  await page.getByRole('dialog').waitFor()
  assert.deepEqual([await overflow('html'), await overflow('dialog')], [0, 0])
  await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click()
  await page.setViewportSize({ width: 1600, height: 1000 })
  await call('DELETE', `/queries/${name}`)
})

check('the list holds still under the pointer, and says how many are new', async () => {
  await page.mouse.move(0, 0)
  await page.goto(`${node.address}/#/topics/orders`)
  const first = () => found.first().innerText()
  await becomes(async () => (await first()).includes('Nicht klingeln'), true)
  await found.first().hover()
  await send('orders', [{ order: 90_001 }, { order: 90_002 }])
  await button('2 new').waitFor()
  assert.match(await first(), /Nicht klingeln/)
  await button('2 new').click()
  await becomes(async () => (await first()).includes('90002'), true)
})

check('the next records replace those under the pointer, and a link into a gap opens no other record', async () => {
  await page.goto(`${node.address}/#/topics/orders?partition=0&offset=0`)
  await button('0 · 0').waitFor()
  await button('Next 100').click()
  await button('0 · 100').waitFor()
  const json = await call('GET', '/broker/topics/orders/records?partition=0&offset=9&limit=1')
  await page.route('**/orders/records?*', (route) => route.fulfill({ json }), { times: 1 })
  await page.goto(`${node.address}/#/topics/orders?partition=0&offset=5&open=1`)
  await page.getByText('There is no record at offset 5.').waitFor()
  assert.equal(await page.getByRole('complementary').count(), 0)
})

check('a pasted JSON value is one record, and a link to a record opens it', async () => {
  await page.goto(`${node.address}/#/topics/orders?show=produce`)
  await page.getByLabel('Or records').fill('{\n  "order": 7,\n  "lines": [\n    1,\n    2\n  ]\n}')
  await page.getByLabel('Partition').selectOption('1')
  await button('Send').click()
  await page.getByText('1 record in partition 1, from offset 2.').waitFor()
  await page.goto(`${node.address}/#/topics/orders?partition=1&offset=1&open=1`)
  await page.getByRole('complementary', { name: 'Record 1 of partition 1' }).waitFor()
  await page.keyboard.press('ArrowDown')
  await page.getByRole('complementary', { name: 'Record 2 of partition 1' }).getByText('"lines": [1, 2]').waitFor()
  await page.keyboard.press('Escape')
  await becomes(() => page.getByRole('complementary').count(), 0)
})

check('a topic shows who reads and writes it, and its settings can be changed', async () => {
  await page.goto(`${node.address}/#/topics/sales?show=settings`)
  await page.getByRole('list', { name: 'Read by' }).getByRole('link', { name: 'by_shop' }).waitFor()
  await page.getByLabel('For at most').fill('36')
  await page.getByLabel('Size of a partition on the disks').fill('2')
  await page.getByLabel('Keeps').selectOption('compact,delete')
  await button('Save').click()
  await page.getByText('sales has the new settings').waitFor()
  const { cleanup, ttl_ms, max_bytes, local_bytes } = await call('GET', '/broker/topics/sales')
  assert.deepEqual([cleanup, ttl_ms, max_bytes, local_bytes], ['compact,delete', 36 * hour, 0, 2_000_000])
})

check('the rows of a table are updated in place, and go when they are deleted', async () => {
  const stock = (key, row) => call('POST', `/broker/topics/stock/produce?key=${key}`, row)
  await call('POST', '/broker/topics', { name: 'stock', partitions: 1, compact: true })
  await stock('tea', { left: 5 })
  await stock('coffee', { left: 2 })
  await call('POST', '/queries', { name: 'in_stock', source: { topic: 'stock', table: true }, filter: 'left > 0', select: { article: 'key()', left: 'left' } })
  await page.goto(`${node.address}/#/queries/in_stock`)
  const rows = async () => (await page.getByRole('region', { name: 'Current rows' }).locator('tbody tr').allInnerTexts()).map((row) => row.replace(/\s+/g, ' ').trim())
  await becomes(rows, ['coffee 2', 'tea 5'])
  await stock('tea', { left: 4 })
  await becomes(rows, ['coffee 2', 'tea 4'])
  await stock('coffee', { left: 0 })
  await becomes(rows, ['tea 4'])
})

check('a deleted key is shown as deleted, and a query over tables shows no event time', async () => {
  const table = async (name, records) => {
    await call('POST', '/broker/topics', { name, partitions: 1, compact: true })
    await call('POST', `/broker/topics/${name}/produce-ndjson?envelope=1`, records.map((record) => JSON.stringify(record)).join('\n'))
  }
  await table('people', [{ key: 'ada', value: { city: 'York' } }, { key: 'bo', value: { city: 'York' } }, { key: 'ada', value: null }])
  await table('cities', [{ key: 'York', value: { name: 'York' } }])
  await page.goto(`${node.address}/#/topics/people`)
  await page.getByRole('cell', { name: 'ada deleted' }).click()
  await page.getByText('This record deletes its key').waitFor()
  assert.doesNotMatch(await line(page.locator('main')), /Not readable|cannot read/)
  const side = (topic) => ({ topic, table: true })
  await call('POST', '/queries', { name: 'homes', join: { left: side('people'), right: side('cities'), on: [['city', 'name']] }, group_by: ['right.name'], aggregate: { people: 'count()' } })
  await page.goto(`${node.address}/#/queries/homes`)
  await page.getByRole('region', { name: 'Newest row of each group' }).getByRole('row', { name: /York 1/ }).waitFor()
  await page.getByRole('group', { name: /^Operators of homes/ }).waitFor()
  assert.doesNotMatch(await line(page.locator('main')), /\blate\b|event time|windows|held by| to 20\d\d-/i)
  await call('DELETE', '/queries/homes')
})

check('the sum of many small groups does not flatten a plot, and operators are described in full', async () => {
  await call('POST', '/broker/topics', { name: 'clicks', partitions: 1 })
  await send('clicks', [0, 1, 2].flatMap((h) => Array.from({ length: 30 }, (_click, i) => ({ at: began + h * hour, page: `p${i}` }))))
  const filter = Array.from({ length: 6 }, (_term, i) => `page != "a_rather_long_name_of_a_page_that_nobody_opens_${i}"`).join(' and ')
  await call('POST', '/queries', { name: 'by_page', source: { topic: 'clicks', event_time: 'at' }, filter, group_by: ['page'], window: { tumbling: '1h' }, aggregate: { n: 'count()' } })
  await page.goto(`${node.address}/#/queries/by_page`)
  await becomes(() => legend('the other 23').getAttribute('aria-pressed'), 'false')
  await legend('the other 23').click()
  await becomes(() => legend('the other 23').getAttribute('aria-pressed'), 'true')
  await page.locator('.node', { hasText: 'opens_5' }).first().waitFor()
  const cut = (all) => all.filter((text) => text.scrollWidth > text.clientWidth || text.parentElement.scrollHeight > text.parentElement.clientHeight).map((text) => text.innerText)
  assert.deepEqual(await page.locator('.node .whole').evaluateAll(cut), [])
  await call('DELETE', '/queries/by_page')
})

check('the operators of stages and joins fit the page, and without times no row can be late', async () => {
  const stages = { pages: { source: { topic: 'clicks' }, group_by: ['page'], aggregate: { n: 'count()' } }, all: { source: { query: 'pages' }, aggregate: { n: 'sum(n)' } } }
  await call('POST', '/queries', { name: 'shares', with: stages, join: { left: { query: 'pages' }, right: { query: 'all' } }, select: { share: 'left.n / right.n' }, max_disk_bytes: '1GiB' })
  await page.goto(`${node.address}/#/queries/shares`)
  const graph = page.getByRole('group', { name: /^Operators of shares/ })
  for (const width of [390, 1600]) {
    await page.setViewportSize({ width, height: 1000 })
    await becomes(() => graph.evaluate((frame) => frame.scrollWidth - frame.clientWidth), 0)
  }
  assert.doesNotMatch(await line(page.locator('main')), /\blate\b| to 20\d\d-/i)
  await call('DELETE', '/queries/shares')
})

check('a query whose first window is open says above its plot what it waits for', async () => {
  await call('POST', '/queries', { name: 'by_day', source: { topic: 'clicks', event_time: 'at' }, window: { tumbling: '1d' }, aggregate: { n: 'count()' } })
  await page.goto(`${node.address}/#/queries/by_day`)
  await page.locator('.no-rows:has(~ * .plot) code', { hasText: 'PUT /queries/by_day' }).waitFor()
  await call('DELETE', '/queries/by_day')
})

check('the records of a topic are saved, and a schema is registered', async () => {
  await call('POST', '/broker/topics', { name: 'readings', partitions: 1 })
  await send('readings', Array.from({ length: 1200 }, (_reading, n) => ({ n, at: began + n })))
  await page.goto(`${node.address}/#/topics/readings`)
  const [download] = await Promise.all([page.waitForEvent('download'), button('CSV').click()])
  const lines = readFileSync(await download.path(), 'utf8').trim().split('\r\n')
  assert.deepEqual([lines.length, lines[1], lines.at(-1)], [1201, '0,2024-01-01 00:00', '1199,2024-01-01 00:00:01.199'])
  await page.goto(`${node.address}/#/schemas`)
  await page.getByText('Register a schema').click()
  await page.getByLabel('Subject', { exact: true }).fill('meters-value')
  await page.getByLabel('Format').selectOption('Protobuf')
  await page.getByRole('textbox', { name: 'Schema' }).fill('syntax = "proto3"; message Meter { int64 id = 1; }')
  await button('Register').click()
  await page.getByRole('heading', { name: 'meters-value' }).waitFor()
  assert.equal((await call('GET', '/subjects/meters-value/versions/1')).schemaType, 'PROTOBUF')
  await becomes(() => page.getByLabel('Format').inputValue(), 'PROTOBUF') // for the next version
})

check('the form of a topic encodes rows with its schema', async () => {
  await call('POST', '/subjects/gauges-value/versions', { schemaType: 'PROTOBUF', schema: 'syntax = "proto3"; message A {} message Gauge { int64 id = 1; }' })
  await call('POST', '/broker/topics', { name: 'gauges', partitions: 1 })
  await page.goto(`${node.address}/#/topics/gauges?show=produce`)
  await page.getByLabel('Message').fill('Gauge')
  await page.getByLabel('Or records').fill('{"id": 7}')
  await button('Send').click()
  await page.getByText('1 record in partition 0, from offset 0.').waitFor()
  assert.deepEqual((await call('GET', '/broker/consume/gauges/g/0?decode=1')).messages[0].value, { id: 7 })
})

check('a key is set, and when it expires is changed', async () => {
  await page.goto(`${node.address}/#/keys`)
  await page.getByText('Set a new key').click()
  await page.getByLabel('Key', { exact: true }).fill('colour')
  await page.getByLabel('Expires in').fill('2 h')
  await page.getByLabel('Value').fill('red')
  await button('Set the key').click()
  await page.getByRole('row', { name: /colour/ }).getByText('in 1 h 59 min').waitFor()
  await page.getByRole('row', { name: /colour/ }).getByRole('cell', { name: 'red', exact: true }).waitFor()
  await button('colour').click()
  await page.getByPlaceholder('as it is').fill('never')
  await button('Save').click()
  await page.getByRole('row', { name: /colour/ }).getByText('never').waitFor()
  assert.equal((await call('GET', '/kv/app/colour')).value, btoa('red'))
})

check('charts have gaps where nothing is known, and no rate is negative', async () => {
  const sample = (minute, read) => ({ time_ms: began + minute * 60_000, in: read, out: read, late: 0, dead_lettered: 0, failed_panes: 0, lag: 0 })
  const samples = [...Array.from({ length: 40 }, (_sample, i) => sample(i / 4, 100 * i)), ...Array.from({ length: 41 }, (_sample, i) => sample(20 + i / 4, i < 20 ? 4000 + 100 * i : i))]
  await page.route('**/queries/by_shop/history', (route) => route.fulfill({ json: { ok: true, samples } }))
  await page.goto('about:blank') // forgets what the page has seen
  await page.goto(`${node.address}/#/queries/by_shop`)
  const chart = page.getByRole('img', { name: /^Rows in, up to 6.7\/s in the last 30 min/ })
  await becomes(() => chart.locator('polyline').count(), 3)
  await page.getByText('−').or(page.getByText(/ -\d.*\/s/)).waitFor({ state: 'detached' })
  await page.unroute('**/queries/by_shop/history')
})

check('100 queries are drawn by how their names begin, and searched', async () => {
  const { queries } = await call('GET', '/queries')
  const teams = ['billing', 'delivery']
  const many = Array.from({ length: 100 }, (_query, i) => ({ ...queries[0], name: `${teams[i % 2]}.totals_of_all_regions_${String(i).padStart(3, '0')}`, spec: { source: { topic: `${teams[i % 2]}.events` } }, sinks: [] }))
  await page.route('**/queries', (route) => route.fulfill({ json: { ok: true, queries: many } }))
  await page.goto(`${node.address}/#/`)
  const graph = page.getByRole('group', { name: 'Topics and queries' })
  await graph.getByRole('link', { name: /50 queries$/ }).first().waitFor()
  assert.equal(await graph.getByRole('link').count(), 4)
  await page.getByRole('searchbox').fill('regions_01')
  await becomes(() => graph.getByRole('link', { name: /regions_01\d/ }).count(), 10)
  assert.equal(await graph.getByText('gions_013', { exact: true }).isVisible(), true) // the end of a long name stays
  await page.unroute('**/queries')
})

check('the browser has nothing to complain of', () => assert.deepEqual(complaints, []))

const failed = await runChecks('tasks', checks, page)
await browser.close()
await node.stop()
process.exit(failed === 0 ? 0 : 1)
