// The console as its readers use it: from an empty node to a query that is watched, edited
// and deleted, with the keyboard alone.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { becomes, caller, launch, openPage, patience, press, runChecks, startNode, tabTo } from './browser.mjs'

const [folder] = process.argv.slice(2)
const checks = []
const check = (name, run) => checks.push({ name, run })

const tokens = 'story:reader@consume=weather'
let node = await startNode(folder, tokens)
process.on('exit', () => node.kill()) // also where the browser does not start
const browser = await launch()
const { page, complaints } = await openPage(browser)
const button = (name) => page.getByRole('button', { name, exact: true })
const tab = (name) => page.getByRole('tab', { name })
const editor = page.getByRole('textbox', { name: 'Query spec' })

const call = caller(node, 'story') // also after a restart, which keeps the address

async function write(text) {
  await tabTo(page, editor)
  await page.keyboard.press('Control+A')
  await paste(text)
}

async function paste(text) {
  await page.evaluate((pasted) => {
    const data = new DataTransfer()
    data.setData('text/plain', pasted)
    let target = document.activeElement
    while (target.shadowRoot?.activeElement) target = target.shadowRoot.activeElement
    target.dispatchEvent(new ClipboardEvent('paste', { clipboardData: data, bubbles: true, cancelable: true }))
  }, text)
}

/** Waits until the numbers of the ledger fit. They add up at any time. */
async function ledger(fits) {
  let parts = []
  for (const end = Date.now() + patience; Date.now() < end; await page.waitForTimeout(200)) {
    parts = await page.locator('.ledger [data-part]').allTextContents()
    if (parts.length === 0) continue // the page is loading
    const [read, used, filtered, late, dead] = parts.map((text) => Number(text.replaceAll(',', '')))
    assert.equal(read, used + filtered + late + dead, 'the ledger adds up')
    if (fits({ read, used, filtered, late, dead })) return
  }
  assert.fail(`the ledger stays at ${parts}`)
}

const marked = () => page.locator('.cm-lintRange-error').allTextContents()

check('the page comes without a token and asks for one', async () => {
  await page.goto(node.address)
  await tabTo(page, page.getByLabel('Token'))
  await page.keyboard.insertText('wrong')
  await page.keyboard.press('Enter')
  await page.getByText('does not know this token').waitFor()
  await tabTo(page, page.getByLabel('Token'))
  await page.keyboard.press('Control+A')
  await page.keyboard.insertText('story')
  await page.keyboard.press('Enter')
  await page.getByText('This node is empty').waitFor()
})

check('one button loads the flights', async () => {
  await press(page, button('Load the flights'))
  await page.getByRole('link', { name: /^flights/ }).waitFor()
  const loaded = async (topic) => (await call('GET', `/broker/topics/${topic}`)).detail[0].next_offset
  await becomes(() => loaded('flights'), 32_735)
  await becomes(() => loaded('weather').catch(() => 0), 26_115) // its topic comes second
})

const spec = {
  name: 'by_schedule',
  source: { topic: 'flights', event_time: 'sched_dep', max_out_of_orderness: '0s' },
  filter: 'dest != "LAX"',
  group_by: ['origin'],
  window: { tumbling: '1h' },
  aggregate: { flights: 'count()' },
}

check('a mistake is marked under its characters', async () => {
  await press(page, page.getByRole('link', { name: 'New query' }))
  await press(page, button('flights'))
  await write(JSON.stringify(spec, null, 2).replace('"group_by"', '"group_bye"').replace('dest != ', 'dest !! '))
  await page.getByText('did you mean "group_by"?').first().waitFor()
  await becomes(marked, ['!', '"group_bye"'])
  assert.ok(await button('Start').isDisabled())
})

check('members are completed with what they are for', async () => {
  const offered = async (text, option) => {
    const [before, after] = text.split('|')
    await write(after)
    await page.keyboard.press('Control+Home')
    await paste(before)
    const found = page.getByRole('option', { name: option })
    for (const end = Date.now() + patience; Date.now() < end && !(await found.isVisible()); ) {
      await page.keyboard.press('Control+Space') // again where a busy node gave no fields
      await found.waitFor({ timeout: 5000 }).catch(() => undefined)
    }
    assert.ok(await found.isVisible(), `${text} has no completion ${option}`)
    return found
  }
  const completed = async (text, option) => {
    await offered(text, option)
    await page.keyboard.press('Escape')
  }
  // An accepted member takes what is typed next as its value, and leaves the value that it has.
  const accepted = async (text, option, next, expected) => {
    await (await offered(text, option)).click()
    await page.keyboard.insertText(next)
    await becomes(() => editor.innerText(), expected)
  }
  await completed('{ "name": "a", | }', /^distinct ?drops repeated rows/)
  await completed('{ "name": "a", "|" }', /^distinct ?drops repeated rows/)
  await completed('{ "name": "a", "|": 1 }', /^distinct ?drops repeated rows/)
  await completed('{ "source": { "topic": "|" } }', /^flights/)
  // A busy node may find no rows in time.
  await page.route('**/queries/preview?records=50&*', (route) => route.fulfill({ json: { ok: true, rows: [], truncated: true } }), { times: 1 })
  await completed('{ "source": { "topic": "flights" }, "filter": "|" }', /^origin/)
  await completed('{ "source": { "topic": "flights" }, "group_by": ["|"] }', /^origin/)
  await completed('{ "aggregate": { "p90": "approx|" } }', /^approx_percentile ?\(x, p/)
  await completed('{ "lag": { "within": "|" } }', /^10m/)
  await completed('{ "lag": { "values": { "previous": "ab|" } } }', /^abs ?\(/)
  await completed('{ "lag": { "values": { "previous": "dep" } }, "filter": "|" }', /^previous/)
  await completed('{ "pattern": { "steps": [{ "values": { "tries": "cou|" } }] } }', /^count ?\(/)
  await completed('{ "pattern": { "steps": [{ "values": { "tries": "count()" } }, { "when": "|" }] } }', /^tries/)
  await accepted('{ | }', /^filter/, 'a > 1', '{ "filter": "a > 1" }')
  await accepted('{ fil| }', /^filter/, 'a > 1', '{ "filter": "a > 1" }')
  await accepted('{ "fil|" }', /^filter/, 'a > 1', '{ "filter": "a > 1" }')
  await accepted('{ "fil|": }', /^filter/, 'a > 1', '{ "filter": "a > 1" }')
  await accepted('{ "fil|": "a > 1" }', /^filter/, ' ', '{ "filter" : "a > 1" }')
})

check('mistakes in every part are marked', async () => {
  await write('{ "name": "a", "source": { "topic": "flights", "unnest": { "path": "a" } },\n"distinct": { "by": [], "within": "1h" },\n"lookup": [{ "kv": "a", "kye": "b", "key": "b", "as": "c" }] }')
  await page.getByText('did you mean "key"?').first().waitFor()
  await becomes(marked, ['{ "path": "a" }', '[]', '"kye"'])
})

check('the mended query shows its rows before it starts', async () => {
  await write(JSON.stringify(spec, null, 2))
  const preview = page.locator('section', { has: page.getByRole('heading', { name: 'Preview' }) })
  await preview.getByRole('cell', { name: 'EWR' }).first().waitFor()
  // A preview takes 3 seconds at most, and says so where these are too few for the last 10,000 records.
  assert.match(await preview.innerText(), /10,000 in = |The preview timed out before all records were read/)
  await press(page, button('Start'))
  await page.getByRole('heading', { name: 'by_schedule' }).waitFor()
})

check('the ledger adds up and moves with new records', async () => {
  await ledger(({ read, late }) => read === 32_735 && late > 0)
  await call('POST', '/broker/topics/flights/produce?partition=0', 'no flight')
  await ledger(({ read, dead }) => read === 32_736 && dead === 1)
  const graph = page.getByRole('group', { name: 'Operators of by_schedule' })
  await graph.getByText('32,736 → 32,735 rows').waitFor()
  await page.getByRole('img', { name: /^Rows in, up to \S+\/s in the last/ }).waitFor()
  await graph.getByRole('link', { name: /^dead letters ?1/ }).waitFor()
})

check('the flow has the nodes, their disks and the errors of the last hour beside it', async () => {
  await page.goto(`${node.address}/#/`)
  const beside = (title) => page.locator('section', { has: page.getByRole('heading', { name: title }) })
  await beside('Errors of the last hour').getByText('1 dead letter').waitFor()
  await beside('Nodes').getByText(/^[\d.]+ [MGT]B free of /).waitFor()
  await press(page, beside('Errors of the last hour').getByRole('link', { name: 'by_schedule' }))
  await page.getByRole('heading', { name: 'by_schedule' }).waitFor()
  await page.goto(`${node.address}/#/queries/by_schedule`)
})

check('late rows and dead letters stand beside their reasons', async () => {
  await press(page, tab('Newest rows'), 'ArrowRight')
  await page.getByRole('columnheader', { name: 'Too late by' }).waitFor()
  await press(page, tab('Late rows'), 'ArrowRight')
  const row = page.getByRole('region', { name: 'Dead letters' }).getByRole('row').nth(1)
  assert.match(await row.innerText(), /no flight/)
  assert.match(await row.innerText(), /JSON/)
})

check('an edited query has the rows of a fresh run', async () => {
  await press(page, page.getByRole('link', { name: 'Edit', exact: true }))
  await editor.getByText('"dest != \\"LAX\\""').waitFor()
  await write(JSON.stringify({ ...spec, filter: 'dest == "LAX"', source: { ...spec.source, max_out_of_orderness: '400d' } }))
  await page.getByText(/^Saving computes the state again.* A dry run reads no records/).waitFor()
  await press(page, button('Save'))
  await ledger(({ read, filtered }) => read === 32_736 && filtered > 30_000)
  await becomes(async () => (await call('GET', '/queries/by_schedule')).rebuild, undefined)
})

check('an unfinished edit outlasts other pages, and stays out of new queries', async () => {
  await press(page, page.getByRole('link', { name: 'Edit', exact: true }))
  await editor.getByText('"dest == \\"LAX\\""').waitFor()
  await write(JSON.stringify({ ...spec, filter: 'dest == "SFO"' }))
  await button('Discard changes').waitFor()
  await page.goto(`${node.address}/#/new`)
  await page.getByRole('heading', { name: 'Begin with a topic' }).waitFor()
  await page.goto(`${node.address}/#/queries/by_schedule/edit`)
  await editor.getByText('SFO').waitFor()
  await press(page, button('Discard changes'))
  await editor.getByText('"dest == \\"LAX\\""').waitFor()
  await page.goto(`${node.address}/#/queries/by_schedule`)
})

check('a change of the draft is kept even if the page is left before the next frame', async () => {
  const edit = `${node.address}/#/queries/by_schedule/edit`
  await page.goto(edit)
  await editor.getByText('LAX').waitFor()
  await write(JSON.stringify({ ...spec, filter: 'dest == "SFO"' }))
  await becomes(() => page.evaluate(() => sessionStorage.getItem('leat-draft/edit/by_schedule')?.includes('SFO')), true)
  await button('Discard changes').evaluate((discard) => {
    discard.click()
    location.hash = '#/new'
  })
  await page.getByRole('heading', { name: 'Begin with a topic' }).waitFor()
  await page.goto(edit)
  await editor.getByText('LAX').waitFor()
  await page.goto(`${node.address}/#/queries/by_schedule`)
})

check('the newest rows are those of the present spec', async () => {
  const name = 'very_late'
  const rows = { name, source: { topic: 'flights' }, filter: 'dep_delay < 100', select: { delay: 'dep_delay' } }
  const status = () => call('GET', `/queries/${name}`)
  await call('POST', '/queries', JSON.stringify(rows))
  await becomes(async () => (await status()).rows.in, 32_736)
  await call('PUT', `/queries/${name}?state=rebuild`, JSON.stringify({ ...rows, filter: 'dep_delay > 1000' }))
  await becomes(async () => (await status()).results_from > 1000, true)
  const expected = (await call('GET', `/queries/${name}/results?offset=${(await status()).results_from}`)).rows.map((row) => String(row.delay))
  assert.ok(expected.length > 0 && expected.length < 50)
  await page.goto(`${node.address}/#/queries/${name}`)
  const shown = page.getByRole('region', { name: 'Newest rows' }).getByRole('row')
  await becomes(async () => (await shown.allTextContents()).slice(1, expected.length + 1), expected.reverse())
  await call('DELETE', `/queries/${name}`)
  await page.goto(`${node.address}/#/queries/by_schedule`)
})

check('pause, resume and delete', async () => {
  await press(page, button('Pause'))
  await press(page, button('Resume'))
  await button('Pause').waitFor()
  await press(page, button('Delete'))
  await page.getByRole('dialog').waitFor()
  await page.keyboard.press('Escape')
  await becomes(() => button('Delete').evaluate((element) => element === document.activeElement), true)
  await press(page, button('Delete'))
  await press(page, page.getByRole('dialog').getByRole('button', { name: 'Delete' }))
  await page.getByText('There is no query yet').waitFor()
})

check('a topic is filtered, and what users write stays text', async () => {
  const markup = '<img src=x onerror="document.title=1">'
  await call('POST', '/broker/topics/flights/produce?partition=0', JSON.stringify({ tailnum: markup, dep_delay: 9999 }))
  await page.goto(`${node.address}/#/topics/flights`)
  await tabTo(page, page.getByRole('searchbox', { name: 'Search' }))
  await page.keyboard.insertText('dep_delay > 9000')
  await page.keyboard.press('Enter')
  await page.getByText('1 found').waitFor()
  await page.getByRole('cell', { name: markup }).waitFor()
  assert.equal(await page.locator('main img').count(), 0)
})

check('a table becomes a topic', async () => {
  await page.goto(`${node.address}/#/topics`)
  await press(page, page.getByText('Import a file'))
  const table = 'Price list;\narticle;price\ntea;2,80\n'
  await page.getByLabel('A file: CSV').setInputFiles({ name: 'Price list.csv', mimeType: 'text/csv', buffer: Buffer.from(table) })
  await page.getByRole('heading', { name: 'Price_list' }).waitFor()
  await page.getByRole('cell', { name: '2.80' }).waitFor()
})

check('a table with two readings is refused, and the advice works', async () => {
  const load = (name) => page.getByLabel('A file: CSV').setInputFiles({ name, mimeType: 'text/csv', buffer: Buffer.from('item;qty\nA;1.204\n') })
  await page.goto(`${node.address}/#/topics`)
  await press(page, page.getByText('Import a file'))
  await load('stock.csv')
  await page.getByText(/is ambiguous.*decimal=, to read it as 1204/).waitFor()
  await press(page, page.getByText('How to read a table'))
  await page.getByLabel('decimal', { exact: true }).fill(',')
  await load('stock.csv')
  await page.getByRole('cell', { name: /^1,?204$/ }).waitFor()
})

check('a saved table is the one that the command writes, and its text stays text', async () => {
  const texts = ['=1+1', '+1', '-1', '@SUM(A1)', '\t=1', '\r=1', "'=1", "it's", ' a', 'a,"b"']
  const rows = [...texts.map((text) => ({ '=name': text, '@timestamp': -1.5 })), { '=name': null, '@timestamp': -2, constructor: ['=1'] }]
  await call('POST', '/broker/topics', { name: 'formulas', partitions: 1 })
  await call('POST', '/broker/topics/formulas/produce-ndjson', rows.map((row) => JSON.stringify(row)).join('\n'))
  await call('POST', '/queries', { name: 'formulas', source: { topic: 'formulas' } })
  await becomes(async () => (await call('GET', '/queries/formulas/results')).rows.length, rows.length)
  await page.goto(`${node.address}/#/queries/formulas`)
  const [download] = await Promise.all([page.waitForEvent('download'), button('CSV').last().click()])
  const saved = readFileSync(await download.path(), 'utf8')
  assert.match(saved, /^'=name,@timestamp,constructor\r\n'=1\+1,-1\.5,\r\n/)
  execFileSync(`${folder}/leat`, ['consume', 'formulas', '--to', `${folder}/formulas.csv`, '--server', node.address, '--token', 'story'])
  assert.equal(saved, readFileSync(`${folder}/formulas.csv`, 'utf8'))
  await call('DELETE', '/queries/formulas')
})

check('failed rows of groups stand beside the dead letters', async () => {
  const most = '1e308' // the sum of three does not fit a float
  await call('POST', '/broker/topics', '{"name":"sums","partitions":1}')
  for (const [time, value] of [[1, most], [2, most], [3, most], [50, 1]]) await call('POST', '/broker/topics/sums/produce?partition=0', `{"t":${time},"v":${value}}`)
  await call('POST', '/queries', '{"name":"too_much","source":{"topic":"sums","event_time":"t"},"window":{"tumbling":10},"aggregate":{"n":"sum(v)"},"on_error":{"topic":"too_much.errors"}}')
  await page.goto(`${node.address}/#/`)
  await page.locator('section', { has: page.getByRole('heading', { name: 'Errors of the last hour' }) }).getByText('1 dead letter').waitFor()
  await page.goto(`${node.address}/#/queries`)
  const row = page.getByRole('row', { name: /too_much/ })
  await row.getByText('failing').waitFor()
  await row.getByText('No row has come out, and 1 has failed.').waitFor()
  await press(page, row.getByRole('link', { name: '1', exact: true }))
  await page.getByRole('region', { name: 'Dead letters' }).getByText('float overflow in sum(v)').waitFor()
  await tab('Dead letters 1').waitFor()
  await page.getByRole('link', { name: '1 dead-lettered row of groups or joins' }).waitFor()
  await page.getByRole('link', { name: /^dead letters ?1/ }).waitFor()
})

check('large numbers are no times', async () => {
  await call('POST', '/broker/topics/sold/produce?partition=0', '{"article":4006381333931,"sold_at":1700000000000,"id":12345678901234567890}')
  await page.goto(`${node.address}/#/topics/sold`)
  for (const name of ['4006381333931', '2023-11-14 22:13:20', '12345678901234567890']) await page.getByRole('cell', { name, exact: true }).waitFor()
})

check('a changed value is stored as it is written, and still expires', async () => {
  await call('POST', '/kv/app/colour?ttl_ms=3600000', '"red"')
  await page.goto(`${node.address}/#/keys/app`)
  await press(page, button('colour'))
  const value = page.getByRole('textbox', { name: 'Value of colour' })
  await becomes(() => value.inputValue(), '"red"')
  await tabTo(page, value)
  await page.keyboard.press('Control+A')
  await page.keyboard.insertText('"green"')
  await press(page, button('Save'))
  await becomes(async () => atob((await call('GET', '/kv/app/colour')).value), '"green"')
  assert.ok((await call('GET', '/kv/app/colour/meta')).ttl_ms > 0)
})

check('the calls are listed for a token too', async () => {
  await press(page, page.getByRole('link', { name: 'API', exact: true }))
  await page.getByText('GET /queries/{query}/results').waitFor()
  await page.getByRole('searchbox', { name: 'Search calls' }).fill('post /sql')
  await becomes(() => page.getByRole('heading', { level: 2 }).allInnerTexts(), ['SQL and definitions'])
  await page.getByText(/^Scope: .*query/).first().waitFor()
})

check('pages continue after a restart of the node', async () => {
  await page.goto(`${node.address}/#/topics/sold?partition=0&offset=0`)
  await page.getByRole('cell', { name: '4006381333931', exact: true }).waitFor()
  await node.stop()
  await page.getByText('The node has not answered since').waitFor()
  await page.goto(`${node.address}/#/topics/sold?partition=0&offset=1`).catch(() => undefined)
  const again = () => startNode(folder, tokens, new URL(node.address).port)
  node = await again().catch(again) // another connection may have had the port for a moment
  await page.getByText('There are no records from there on').waitFor()
  await becomes(() => page.getByText('The node has not answered since').count(), 0)
})

check('a banner says when the node is cut off', async () => {
  const stale = JSON.stringify({ as_of_ms: Date.now(), reason: 'cut_off', message: 'no leader can be reached' })
  await page.route('**/broker/topics/sold', async (route) => {
    const response = await route.fetch()
    await route.fulfill({ response, headers: { ...response.headers(), 'Leat-Stale': stale } })
  })
  await page.getByText(/^This page may lack changes since .*: no leader can be reached/).waitFor()
  await page.unrouteAll({ behavior: 'wait' })
  await becomes(() => page.getByText('This page may lack changes').count(), 0)
})

check('a topic shows who reads it, and the cluster its free disk space', async () => {
  await call('GET', '/broker/consume/flights/billing?member=ada&member_timeout_ms=3600000&limit=1')
  await call('GET', '/broker/queue/flights/mail?limit=3&lease_ms=3600000')
  await page.goto(`${node.address}/#/topics/flights?show=groups`)
  await page.getByRole('row', { name: /^billing/ }).getByText('ada: 0').waitFor()
  await page.getByRole('row', { name: /^mail/ }).getByText('3 leased').waitFor()
  await page.goto(`${node.address}/#/cluster`)
  await page.getByRole('cell', { name: /^[\d.]+ [MGT]B free of / }).waitFor()
})

check('a token sees what its scopes cover', async () => {
  const reader = await openPage(browser)
  await reader.page.goto(node.address)
  await reader.page.getByLabel('Token').fill('reader')
  await reader.page.keyboard.press('Enter')
  await reader.page.getByRole('link', { name: /^weather/ }).waitFor()
  await becomes(() => reader.page.getByRole('navigation', { name: 'Pages' }).getByRole('link').allTextContents(), ['Flow', 'Topics', 'Sources', 'Groups', 'Schemas'])
  assert.equal(await reader.page.getByRole('link', { name: /^flights/ }).count(), 0)
  assert.deepEqual(reader.complaints, [])
  await reader.page.context().close()
})

check('the browser has nothing to complain of', () => assert.deepEqual(complaints, []))

const failed = await runChecks('console', checks, page)
await browser.close()
await node.stop()
process.exit(failed === 0 ? 0 : 1)
