// Materialized views: their editor, and what their pages show. Also the changes of specs that would lose rows.
import assert from 'node:assert/strict'
import { becomes, caller, launch, layoutFaults, openPage, runChecks, startNode } from './browser.mjs'

const [folder] = process.argv.slice(2)
const checks = []
const check = (name, run) => checks.push({ name, run })

const node = await startNode(folder, 'views:analyst@query+consume', '0', 'views')
process.on('exit', () => node.kill())
const call = caller(node, 'views')
const sql = (text) => call('POST', '/sql', text)
const rowsOf = async (text) => (await sql(text)).rows
const browser = await launch()
const { page, complaints } = await openPage(browser)
await page.addInitScript(() => sessionStorage.getItem('leat-token') ?? sessionStorage.setItem('leat-token', 'views'))

const open = (path) => page.goto(`${node.address}/#${path}`)
const button = (name) => page.getByRole('button', { name, exact: true })
const heading = (name) => page.getByRole('heading', { name, level: 1, exact: true })
const editor = page.getByRole('textbox', { name: 'SQL statement' })
const texts = (selector) => async () =>
  (await page.locator(selector).allInnerTexts()).map((text) => text.replace(/\s+/g, ' ').trim())
const rebuilds = texts('.dependents > p, .dependents a > :last-child')

async function write(text, into = editor) {
  await into.press('Control+A')
  await page.keyboard.press('Delete')
  await page.keyboard.insertText(text)
}

async function signIn(token) {
  await page.evaluate((secret) => sessionStorage.setItem('leat-token', secret), token)
  await page.reload()
}

const head = 'CREATE OR REPLACE MATERIALIZED VIEW shop."Takings" AS'
const takings = (where) => `${head}\nSELECT city, sum(amount) AS total FROM sales WHERE ${where} GROUP BY city`
const editTakings = '/queries/shop.Takings/edit'
const dependents = ['A change that rebuilds shop.Takings also rebuilds the queries that depend on it:', 'best', 'doubled']

await sql(`CREATE TABLE sales (id int PRIMARY KEY, at timestamptz, city text, amount int);
  INSERT INTO sales VALUES (1, '2024-01-01 10:00Z', 'York', 3), (2, '2024-01-01 10:00:07.25Z', 'York', 40);
  ${takings('amount > 0')};
  CREATE MATERIALIZED VIEW best AS SELECT max(total) AS total FROM shop."Takings";
  CREATE MATERIALIZED VIEW doubled AS SELECT 2 * total AS total FROM best`)

check('a view is shown and edited as SQL, with a preview and the queries that a change rebuilds', async () => {
  await open('/queries/shop.Takings')
  await page.getByRole('tab', { name: 'SQL' }).click()
  await becomes(() => page.locator('pre').allInnerTexts(), [takings('amount > 0').replace('OR REPLACE ', '')])
  await page.getByRole('link', { name: 'Edit', exact: true }).click()
  await becomes(async () => (await texts('.cm-line')()).join('\n'), takings('amount > 0'))
  await becomes(rebuilds, dependents)
  await write(takings('amount  >  0 /* all */'))
  await becomes(rebuilds, ['Saving rebuilds nothing.'])
  await write(`-- <b>large</b>\n${takings('amount > 5')};`)
  await page.reload() // the draft stays
  await becomes(rebuilds, ['Saving rebuilds shop.Takings, and then:', 'best', 'doubled'])
  await becomes(texts('[aria-label="Preview"] td'), ['York', '40'])
  assert.deepEqual(await layoutFaults(page), [])
  await button('Save').click()
  await heading('shop.Takings').waitFor()
  await becomes(() => rowsOf('TABLE doubled'), [{ total: 80 }])
})

check('a change with an error, or one that breaks a dependent, is refused with its reason', async () => {
  await open(editTakings)
  await write(takings(`'😀' <> citty`))
  await button('Save').click()
  await becomes(texts('.cm-lintRange-error'), ['citty'])
  await write(`${head} SELECT city FROM sales`)
  await page.locator('.dependents .note.red', { hasText: 'would break materialized view "best"' }).waitFor()
  await button('Save').click()
  await page.getByRole('alert').filter({ hasText: '2BP01' }).waitFor()
  await button('Discard changes').click()
  await becomes(async () => (await texts('.cm-line')()).join('\n'), takings('amount > 5'))
})

check('the editor of a view runs no other statement', async () => {
  for (const text of [`${takings('true')}; DROP TABLE sales`, takings('true').replace('"Takings"', 'Takings'), 'TABLE sales']) {
    await write(text)
    await page.getByText('This page saves one').waitFor()
    assert.equal(await button('Save').isDisabled(), true)
    await button('Discard changes').click()
    await page.getByText('This page saves one').waitFor({ state: 'hidden' })
  }
})

check('without the scope admin, all dependents are listed, and a change by somebody else is not overwritten unasked', async () => {
  await signIn('analyst')
  await write(takings('amount < 5'))
  await becomes(texts('[aria-label="Preview"] td'), ['York', '3'])
  await becomes(rebuilds, dependents)
  await sql(takings('amount > 1'))
  await page.keyboard.press('Control+Enter')
  await button('Replace').click()
  await heading('shop.Takings').waitFor()
  await becomes(() => rowsOf('TABLE doubled'), [{ total: 6 }])
  await signIn('views')
})

check('a rebuild that loses rows needs consent, and the options of the view stay', async () => {
  await sql(`CREATE TABLE visits (page text) WITH (partitions = 1);
    CREATE MATERIALIZED VIEW seen WITH (sink.topic = 'seen_pages') AS SELECT page FROM visits;
    CREATE MATERIALIZED VIEW pages AS SELECT page, count(*) FROM seen GROUP BY page;
    INSERT INTO visits VALUES ('b'), ('a'); REFRESH MATERIALIZED VIEW seen`)
  await call('POST', '/broker/delete-before', JSON.stringify({ topic: 'visits', partition: 0, before_offset: 1 }))
  await open('/queries/seen/edit')
  await editor.press('Control+End')
  await page.keyboard.insertText(` WHERE page = 'a'`)
  await page.locator('.dependents .note.amber', { hasText: 'would lose or repeat data' }).waitFor()
  await page.getByText('Saving rebuilds seen, and then:').waitFor()
  const declineFromNow = async () => {
    await button('Save').click()
    await button('Apply from now on').waitFor()
    await button('Cancel').click()
    await button('Save anyway').waitFor()
  }
  await declineFromNow()
  await button('Cancel').click()
  assert.equal((await rowsOf('TABLE seen')).length, 2)
  await declineFromNow()
  await button('Save anyway').click()
  await heading('seen').waitFor()
  await becomes(() => rowsOf('TABLE seen'), [{ page: 'a' }])
  assert.deepEqual((await call('GET', '/queries/seen')).spec.sink, { topic: 'seen_pages' })
  await becomes(async () => (await call('GET', '/queries/pages')).rebuild, undefined)
  await button('Rebuild').click()
  await page.getByRole('dialog').getByRole('button', { name: 'Rebuild' }).click()
  await button('Rebuild anyway').click()
  await page.getByText('seen is being rebuilt.').waitFor()
})

const status = (name) => call('GET', `/queries/${name}`)
const dialog = page.getByRole('dialog')
const effects = (text) => page.locator('.effects', { hasText: text }).waitFor()
const specEditor = page.getByRole('textbox', { name: 'Query spec' })

/** Starts a query that sums up a topic of its own, and returns its spec. */
async function startTotal(name) {
  const topic = `${name}_in`
  const spec = { name, source: { topic }, aggregate: { total: 'sum(n)' }, emit: 'changes', max_disk_bytes: 100_000_000 }
  await call('POST', '/broker/topics', { name: topic, partitions: 1 })
  await call('POST', `/broker/topics/${topic}/produce-ndjson`, '{"n":0}\n{"n":2}\n{"n":4}')
  await call('POST', '/queries', spec)
  await becomes(() => rowsOf(`SELECT total::int FROM ${name}`), [{ total: 6 }])
  return spec
}

async function editSpec(spec) {
  await open(`/queries/${spec.name}/edit`)
  await specEditor.getByText(`${spec.name}_in`).waitFor()
  await write(JSON.stringify(spec), specEditor)
}

check('a spec applies from now on, and a query restarts with a loss, only if the reader says so', async () => {
  const spec = await startTotal('expiring')
  await call('POST', '/broker/delete-before', { topic: 'expiring_in', partition: 0, before_offset: 2 })
  await editSpec({ ...spec, having: 'total > 0' })
  await effects('Saving keeps the state.')
  await write(JSON.stringify({ ...spec, filter: 'n > 2' }), specEditor)
  await effects('Saving asks first.')
  await button('Save').click()
  await button('Apply from now on').waitFor()
  assert.doesNotMatch(await dialog.innerText(), /allow_loss|state=keep/)
  assert.equal((await status('expiring')).spec.filter, undefined)
  await button('Apply from now on').click()
  await heading('expiring').waitFor()
  assert.equal((await status('expiring')).spec.filter, 'n > 2')
  await becomes(() => rowsOf('SELECT total::int FROM expiring'), [{ total: 6 }])
  await button('Restart').click()
  await dialog.getByRole('button', { name: 'Restart', exact: true }).click()
  await button('Restart anyway').click()
  await becomes(() => rowsOf('SELECT total::int FROM expiring'), [{ total: 4 }])
})

check('the question about a loss names the dependents that would break', async () => {
  await sql('CREATE VIEW halved AS SELECT total FROM expiring')
  await call('POST', '/broker/delete-before', { topic: 'expiring_in', partition: 0, before_offset: 3 })
  await editSpec({ ...(await status('expiring')).spec, aggregate: { most: 'max(n)' } })
  await button('Save').click()
  await dialog.getByText('View "halved" does not work').waitFor()
  await button('Cancel').click()
})

check('a late refusal is on the page of the query, and the refused text is still in the editor', async () => {
  const spec = await startTotal('refused')
  const failing = { ...spec, aggregate: { total: 'sum(8 % n)' } }
  const saveSlowly = async () => {
    await page.route('**/queries/refused?allow_loss=0', async (route) => {
      await route.fetch()
      await route.fulfill({ json: { name: 'refused', method: 'replace', rebuilding: true, warnings: [] } })
    }, { times: 1 })
    await button('Save').click()
    await note.waitFor()
  }
  const note = page.getByRole('alert').filter({ hasText: 'The new spec was refused.' })
  await editSpec(failing)
  await saveSlowly()
  assert.deepEqual(await layoutFaults(page), [])
  await button('Keep the old spec').click()
  await note.waitFor({ state: 'hidden' })
  await page.getByRole('link', { name: 'Edit', exact: true }).click()
  await saveSlowly()
  await note.getByRole('link', { name: 'Edit it' }).click()
  await effects('Saving asks first.')
  await button('Save').click()
  await button('Save anyway').click()
  await heading('refused').waitFor()
  await becomes(async () => (await status('refused')).spec.aggregate, failing.aggregate)
})

check('a save that ends after the reader has left does not open the page of the query', async () => {
  const spec = await startTotal('slow')
  const left = Promise.withResolvers()
  await page.route('**/queries/slow?allow_loss=0', async (route) => {
    await left.promise
    await route.continue()
  }, { times: 1 })
  await editSpec({ ...spec, having: 'total > 0' })
  await effects('Saving keeps the state.')
  await button('Save').click()
  await open('/topics')
  await heading('Topics').waitFor()
  left.resolve()
  await page.getByText('slow has the new spec').waitFor()
  assert.equal(new URL(page.url()).hash, '#/topics')
})

check('a save that runs out of time counts only if the definition is stored', async () => {
  let stores = false
  await page.route('**/sql?timeout_ms=*', async (route) => {
    if (stores) await route.fetch()
    await route.fulfill({ status: 422, json: { error: 'statement_failed', message: 'out of time', sqlstate: '57014' } })
  })
  await open(editTakings)
  await write(takings('amount > 2'))
  await button('Save').click()
  await page.getByRole('alert').filter({ hasText: '57014' }).waitFor()
  stores = true
  await button('Save').click()
  await page.getByText('is saved, and the rebuilds continue').waitFor()
  await heading('shop.Takings').waitFor()
  await page.unrouteAll()
})

check('the reason for an empty view is above all panels, once, until it has rows', async () => {
  await sql(`CREATE TABLE clicks (at timestamptz) WITH (event_time = 'at'); INSERT INTO clicks VALUES ('2024-01-01 10:00Z');
    CREATE MATERIALIZED VIEW hourly AS
      SELECT window_start, count(*) FROM tumble(clicks, at, interval '1 hour') GROUP BY window_start, window_end;
    CREATE MATERIALIZED VIEW refunds AS SELECT city, count(*) FROM sales WHERE amount < 0 GROUP BY city`)
  const reason = page.locator('.no-rows')
  const isOnTop = async () => (await reason.boundingBox()).y < (await page.locator('.panel').first().boundingBox()).y
  for (const [path, words] of [['hourly', 'window'], ['refunds?show=dead', 'none has passed'], ['refunds', 'none has passed']]) {
    await open(`/queries/${path}`)
    await reason.filter({ hasText: words }).waitFor()
    assert.equal(await isOnTop(), true)
  }
  assert.deepEqual(await layoutFaults(page), [])
  await sql(`INSERT INTO sales VALUES (3, NULL, 'Hull', -1)`)
  await reason.waitFor({ state: 'hidden' })
  await sql('DELETE FROM sales WHERE id = 3')
  await reason.filter({ hasText: 'withdrawn' }).waitFor()
  await becomes(isOnTop, true)
})

check('the times of a view have no needless zeros, and are found as they are shown', async () => {
  await sql('CREATE MATERIALIZED VIEW moments AS SELECT at, sum(amount) AS total FROM sales GROUP BY at')
  await open('/queries/moments')
  const times = texts('[aria-label="Newest row of each group"] td:first-child')
  await becomes(times, ['2024-01-01 10:00:07.25Z', '2024-01-01 10:00Z'])
  await page.getByRole('searchbox').fill('01 10:00Z')
  await becomes(times, ['2024-01-01 10:00Z'])
})

check('a page that has ended early is not taken for the last one', async () => {
  const values = Array.from({ length: 30 }, (_, n) => `(${n + 100})`).join()
  await sql(`CREATE TABLE ticks (n int); INSERT INTO ticks VALUES ${values};
    CREATE MATERIALIZED VIEW ticked AS SELECT n FROM ticks; TABLE ticked`)
  await page.route(/\/queries\/ticked\/results\?/, async (route) => {
    const answer = await (await route.fetch()).json()
    const cut = Math.max(0, answer.rows.length - 7)
    const short = { rows: answer.rows.slice(0, 7), next_offset: answer.next_offset - cut, truncated: cut > 0 }
    await route.fulfill({ json: { ...answer, ...short } })
  })
  await open('/queries/ticked')
  const newest = Array.from({ length: 30 }, (_, n) => String(129 - n))
  await becomes(texts('[aria-label="Newest rows"] td:last-child'), newest)
  await page.unrouteAll({ behavior: 'ignoreErrors' })
})

/** The numbers in the first row of a table, of which a reader sees all digits, and those of which only some. */
function visibleNumbers(region) {
  region.scrollIntoView()
  const seen = { whole: [], cut: [] }
  for (const cell of region.querySelectorAll('tbody tr:first-child td.right')) {
    const digits = document.createRange()
    digits.selectNodeContents(cell)
    const { left, right, top, height } = digits.getBoundingClientRect()
    const ends = [left + 2, right - 2].filter((x) => cell.contains(document.elementFromPoint(x, top + height / 2)))
    if (ends.length > 0) seen[ends.length === 2 ? 'whole' : 'cut'].push(cell.textContent)
  }
  return seen
}

check('a phone shows a number whole or not at all, and scrolling reaches each', async () => {
  const numbers = [1, 2, 3, 4, 5, 6].map((n) => `${n}234567890`)
  await sql(`CREATE MATERIALIZED VIEW wide AS SELECT id, at, ${numbers.map((n) => `${n} AS n${n[0]}`).join()} FROM sales WHERE id = 1`)
  await page.setViewportSize({ width: 390, height: 900 })
  await open('/queries/wide')
  const region = page.getByRole('region', { name: 'Current rows' })
  const reached = new Set()
  for (let left = 0; left <= 500; left += 25) {
    await region.evaluate((element, x) => element.scrollTo(x, 0), left)
    await becomes(async () => (await region.evaluate(visibleNumbers)).cut, [])
    for (const number of (await region.evaluate(visibleNumbers)).whole) reached.add(number)
  }
  assert.deepEqual([...reached], ['1', ...numbers])
})

check('the browser has no complaint', () => assert.deepEqual(complaints, []))

const failed = await runChecks('views', checks, page)
await browser.close()
await node.stop()
process.exit(failed === 0 ? 0 : 1)
