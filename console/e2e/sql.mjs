// The SQL page, from the first statement to a live chart, and the time lines of queries.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { becomes, caller, launch, layoutFaults, openPage, runChecks, startNode } from './browser.mjs'

const [folder] = process.argv.slice(2)
const checks = []
const check = (name, run) => checks.push({ name, run })

const node = await startNode(folder, 'sql', '0', 'sql')
process.on('exit', () => node.kill())
const call = caller(node, 'sql')
const browser = await launch()
// West of Greenwich, a date that is read as midnight in UTC falls on the day before.
const { page, complaints } = await openPage(browser, { timezoneId: 'America/New_York' })
await page.addInitScript(() => sessionStorage.setItem('leat-token', 'sql'))

const open = (path) => page.goto(`${node.address}/#${path}`)
const button = (name) => page.getByRole('button', { name, exact: true })
const editor = page.getByRole('textbox', { name: 'SQL statement' })
const texts = (selector) => async () =>
  (await page.locator(selector).allInnerTexts()).map((text) => text.replace(/\s+/g, ' ').trim())
const marked = texts('.cm-lintRange-error')
const legend = texts('.legend > *')

async function write(text) {
  await editor.press('Control+A')
  await page.keyboard.press('Delete')
  await page.keyboard.insertText(text)
}

async function run(text) {
  await write(text)
  await page.keyboard.press('Control+Enter')
}

check('a script creates tables, which are then listed with their columns', async () => {
  await open('/sql')
  await page.getByText('There are no tables yet').waitFor()
  await run(`CREATE TABLE "page-views" ("<b>Größe</b>" int);
    CREATE TABLE shop.sales (id int PRIMARY KEY, day date, city text, amount numeric(8,2));
    INSERT INTO shop.sales VALUES (1, '2024-01-01', 'York', 90), (2, '2024-01-02', 'York', 5),
      (3, '2024-02-03', 'York', 20.5), (4, '2024-02-03', 'Hull', 7)`)
  await page.getByText('INSERT 0 4').waitFor()
  await button('page-views table').click()
  await button('Show rows').click()
  await becomes(texts('th'), ['<b>Größe</b> integer'])
  await page.keyboard.press('Control+A')
  await button('<b>Größe</b> integer').click()
  assert.equal(await editor.innerText(), '"<b>Größe</b>"')
})

check('keywords, tables, columns and functions are completed', async () => {
  for (const [before, after, option, expected] of [
    ['sele', '', /^SELECT/, 'SELECT'],
    ['TABLE pag', '', /^page-views/, 'TABLE "page-views"'],
    ['TABLE shop.s', '', /^sales/, 'TABLE shop.sales'],
    ['SELECT amo', ' FROM shop.sales', /^amount ?numeric\(8,2\)/, 'SELECT amount'],
    ['SELECT c.ci', ' FROM shop.sales c', /^city/, 'SELECT c.city'],
    ['SELECT dense_', '', /^dense_rank/, 'SELECT dense_rank()'],
    ['SELECT date_tr', '', /^date_trunc ?\(text/, 'SELECT date_trunc()'],
  ]) {
    await write(`${after};`)
    await page.keyboard.press('Control+Home')
    await page.keyboard.insertText(before)
    await page.getByRole('option', { name: option }).click()
    assert.equal(await editor.innerText(), `${expected}${after};`)
  }
  await write('SELECT 1 AS coal')
  await page.getByRole('option', { name: /^coalesce/ }).waitFor()
  assert.equal(await page.getByRole('option', { selected: true }).count(), 0) // so Enter begins a new line
  await page.keyboard.press('Tab')
  assert.equal(await editor.innerText(), 'SELECT 1 AS coalesce()')
})

check('an error is marked in place, also after text that is not ASCII', async () => {
  await run(`SELECT 'Köln 😀😀';\nSELECT '😀é', s.citty FROM shop.sales s`)
  await becomes(marked, ['s.citty'])
  assert.match(await page.getByRole('alert').innerText(), /^2:14 .*42703.*"city".*1 statement before it took effect/s)
  await run('SELECT größe FROM shop.sales')
  await becomes(marked, ['größe'])
  await run('SELECT 1 FROM ')
  await becomes(marked, ['FROM'])
  await page.keyboard.insertText('(')
  await becomes(marked, [])
})

check('a result has its columns in order, all digits, nulls and warnings', async () => {
  await run(
    `SELECT 9223372036854775807 AS n, 12345678901234567890.10 AS n, NULL AS "1", 'null' AS t, 1700000000000 AS ms`,
  )
  await becomes(texts('td'), ['9223372036854775807', '12345678901234567890.10', 'null', 'null', '1700000000000'])
  assert.deepEqual(await texts('th')(), ['n bigint', 'n numeric', '1 text', 't text', 'ms bigint'])
  assert.equal(await page.locator('td .null').count(), 1)
  const [download] = await Promise.all([page.waitForEvent('download'), button('CSV').click()])
  assert.match(
    readFileSync(await download.path(), 'utf8'),
    /\n9223372036854775807,12345678901234567890\.10,,null,1700000000000\r/,
  )
  await run('DROP TABLE IF EXISTS "größe"')
  await page.locator('.note.amber', { hasText: 'größe' }).waitFor()
})

check('only the selected text runs, and its errors are marked in place', async () => {
  await write('DROP TABLE "😀";\nSELECT citty FROM shop.sales')
  await page.keyboard.press('Shift+Home')
  await button('Run selection').click()
  await becomes(marked, ['citty'])
  await page.evaluate(() => sessionStorage.setItem('ballast', 'x'.repeat(5 * 2 ** 20 - 200)))
  await run(`/* a draft that the browser has no room for; ${'x'.repeat(200)} */`)
  await page.getByText('There is no statement to run.').waitFor()
  await page.evaluate(() => sessionStorage.removeItem('ballast'))
})

check('spaces, bytes and jsonb strings are shown as in psql', async () => {
  await run(`SELECT ' a  b', bytea '\\x0aff', jsonb '"1"'`)
  await becomes(() => page.locator('td').allInnerTexts(), [' a  b', '\\x0aff', '"1"'])
})

check('times lose the zeros at their end, but not in a text or in a download', async () => {
  await run(`SELECT t, t + interval '10 s', t + interval '0.25 s', t + interval '10.000001 s', timestamp '2000-10-10',
    time '10:00', ARRAY[t], '2024-01-01T10:00:00.000000Z' FROM (SELECT timestamptz '2024-01-01 10:00Z' AS t) one`)
  await becomes(texts('td'), [
    '2024-01-01 10:00Z',
    '2024-01-01 10:00:10Z',
    '2024-01-01 10:00:00.25Z',
    '2024-01-01 10:00:10.000001Z',
    '2000-10-10 00:00',
    '10:00',
    '["2024-01-01 10:00Z"]',
    '2024-01-01T10:00:00.000000Z',
  ])
  const [download] = await Promise.all([page.waitForEvent('download'), button('CSV').click()])
  assert.match(readFileSync(await download.path(), 'utf8'), /\n2024-01-01T10:00:00\.000000Z,/)
})

check('a warning that follows many rows is shown', async () => {
  await run(`CREATE TABLE ticks (k int, at timestamptz) WITH (event_time = 'at', max_out_of_orderness = '1s');
    INSERT INTO ticks VALUES (1, '2024-01-02Z'), (2, '2024-01-01Z');
    SELECT repeat('x', 300000 * a.k) FROM ticks a JOIN as_of(ticks, a.at) b ON a.k = b.k`)
  await page.locator('.note.amber', { hasText: 'too late' }).waitFor()
})

check('an axis does not shift timestamps without a zone, and tells close numbers apart', async () => {
  await page.evaluate(() => {
    const { fillText } = CanvasRenderingContext2D.prototype
    globalThis.labels = new Set()
    CanvasRenderingContext2D.prototype.fillText = function (text, ...place) {
      globalThis.labels.add(text)
      fillText.call(this, text, ...place)
    }
  })
  // New York has no 02:00 on this day.
  await run(`SELECT timestamp '2024-03-10' + n * interval '1 hour', 1000000 + n AS v FROM generate_series(0, 4) n`)
  await becomes(() => page.evaluate(() => ['02:00', '1,000,002'].filter((text) => !globalThis.labels.has(text))), [])
})

check('a long result is cut off, and a slow statement is cancelled', async () => {
  await run(`SELECT 'row ' || n FROM generate_series(1, 100000) n`)
  await page.getByText('only the first 10,000 rows').waitFor()
  await button('Next').click()
  await page.getByText('101 to 200 of 10,000').waitFor()
  await page.route('**/sql?*', () => undefined) // the answer never comes
  await Promise.all([page.waitForRequest('**/sql?*'), button('Run').click()])
  await Promise.all([page.waitForEvent('requestfailed'), button('Cancel').click()])
  await page.getByText('Cancelled.').waitFor()
  await page.unrouteAll({ behavior: 'ignoreErrors' })
})

check('names are plotted as bars, and times of each kind as a line', async () => {
  await run('SELECT city, sum(amount), max(day) FROM shop.sales GROUP BY 1 ORDER BY 1')
  await becomes(texts('.bars :is(.group, b)'), ['Hull', '7.00', 'York', '115.50'])
  for (const [time, expected] of [
    ['day::timestamptz', ['2024-02-02 19:00', 'sum 27.50']],
    [`to_char(day, 'YYYY-MM')`, ['2024-02', 'sum 27.50']],
    ['extract(year FROM day) AS year', ['2024', 'sum 122.50']],
    [`time '09:00' + id * interval '1 hour'`, ['13:00', 'sum 7.00']],
    ['id + 8 AS hour', ['12', 'sum 7.00']],
    [`nullif(day, '2024-02-03')`, ['2024-01-02', 'sum 5.00']],
  ]) {
    await run(`SELECT ${time}, sum(amount) FROM shop.sales GROUP BY 1 ORDER BY 2`)
    await page.mouse.move(0, 0)
    await becomes(legend, expected)
  }
  await page.getByText('leaves out 1 row without a time').waitFor()
})

check('a statement becomes a continuous query, whose chart follows its table', async () => {
  await write('SELECT 1; DROP TABLE shop.sales')
  await button('Make continuous').click()
  await page.getByText('Only a single SELECT').waitFor()
  await write(`SELECT '😀', now() FROM shop.sales`)
  await page.getByLabel('Name').fill('daily')
  await button('Start').click()
  await becomes(marked, ['now'])
  await run('-- for Ada\nSELECT day, city, sum(amount) AS total FROM shop.sales GROUP BY 1, 2; -- daily')
  await page.getByRole('img', { name: 'total of the result: 2 lines over 3 times' }).waitFor()
  assert.deepEqual(await layoutFaults(page), [])
  await button('Start').press('Enter')
  await page.mouse.move(0, 0)
  await page.getByRole('img', { name: 'total of daily: 2 lines over 3 times' }).waitFor()
  await call('POST', '/sql', 'DELETE FROM shop.sales WHERE id > 2')
  await becomes(legend, ['2024-01-02', 'York 5.00'])
  await becomes(texts('[aria-label="Newest row of each group"] td:first-child'), ['2024-01-02', '2024-01-01'])
  assert.equal(await page.locator('.bars').count(), 0)
})

check('specs over tables and running totals are time lines too', async () => {
  const spec = (name, day) => ({
    name,
    source: { topic: 'shop.sales', table: true, time_zone: 'UTC' },
    group_by: [{ day }],
    aggregate: { n: 'count()' },
  })
  await call(
    'POST',
    '/sql',
    `INSERT INTO shop.sales SELECT n, date '2023-12-31' + n, 'York', 1 FROM generate_series(3, 120) n
     ON CONFLICT (id) DO UPDATE SET day = excluded.day, city = excluded.city, amount = excluded.amount`,
  )
  for (const query of [
    spec('dates', 'day'),
    spec('milliseconds', 'date_trunc("day", day)'),
    { name: 'so_far', sql: 'SELECT day, sum(total) OVER (ORDER BY day) AS n FROM daily' },
    { name: 'years', sql: 'SELECT extract(year FROM day) - id AS year, count(*) AS n FROM shop.sales GROUP BY 1' },
  ]) {
    await call('POST', '/queries', query)
    await open(`/queries/${query.name}`)
    await page.getByRole('img', { name: `n of ${query.name}: 1 line over 120 times` }).waitFor()
  }
})

check('the flow graph fits its page at 1,360 pixels, also with long chains of queries', async () => {
  await page.setViewportSize({ width: 1360, height: 900 })
  const graph = page.getByRole('group', { name: 'Topics and queries' })
  for (const chain of [
    ['so_far', 'fourth', 'fifth'],
    ['fifth', 'sixth', 'seventh'],
    ['seventh', 'eighth', 'ninth'],
  ]) {
    for (const i of [1, 2]) await call('POST', '/queries', { name: chain[i], sql: `TABLE ${chain[i - 1]}` })
    await open('/')
    await graph.getByText(chain[2]).waitFor()
    await becomes(() => graph.evaluate((frame) => frame.scrollWidth - frame.clientWidth), 0)
  }
  assert.deepEqual(complaints, [])
})

const failed = await runChecks('sql', checks, page)
await browser.close()
await node.stop()
process.exit(failed === 0 ? 0 : 1)
