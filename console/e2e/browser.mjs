// What the checks of the console share: a node, a browser, and a reader who uses only keys.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { createServer } from 'node:net'
import { createInterface } from 'node:readline'
import { isDeepStrictEqual } from 'node:util'
import { chromium } from 'playwright-core'

const axeSource = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')

// Long enough for a machine that is busy with other things.
export const patience = Number(process.env.PATIENCE ?? 60_000)

process.once('SIGTERM', () => process.exit(1)) // which ends the nodes too

export function freePort() {
  const server = createServer()
  return new Promise((done) =>
    server.listen(0, '127.0.0.1', () => {
      const { port } = server.address()
      server.close(() => done(port))
    }))
}

/** Starts leat serve, by default on a free port, and answers its address. */
export async function startNode(folder, tokens, port = '0', data = 'data', flags = []) {
  const node = spawn(`${folder}/leat`, ['serve', '--port', port, '--data-dir', `${folder}/${data}`, ...flags], {
    env: { ...process.env, RF_BEARER_TOKENS: tokens },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  for await (const line of createInterface({ input: node.stdout })) {
    const address = /^leat ready (\S+)/.exec(line)?.[1]
    if (address) return { address, kill: () => node.kill('SIGKILL'), stop: () => new Promise((done) => node.once('exit', done) && node.kill('SIGTERM')) }
  }
  throw new Error('leat serve ended before it was ready')
}

/** Calls the node with a token. A body that is no text is sent as JSON. */
export const caller = (node, token) => async (method, path, body) => {
  const text = body === undefined || typeof body === 'string' ? body : JSON.stringify(body)
  const response = await fetch(node.address + path, { method, body: text, headers: { Authorization: `Bearer ${token}` } })
  assert.ok(response.ok, `${method} ${path}: ${response.status} ${await response.clone().text()}`)
  return response.json()
}

/** A page that notes everything the browser complains of. settled() waits until it has all its data. Animations are off, because each frame costs processor time. */
export async function openPage(browser, options = {}) {
  const context = await browser.newContext({ viewport: { width: 1600, height: 1000 }, timezoneId: 'UTC', locale: 'en-GB', reducedMotion: 'reduce', ...options })
  context.setDefaultTimeout(patience)
  const page = await context.newPage()
  const complaints = []
  page.on('pageerror', (error) => complaints.push(String(error)))
  page.on('console', (message) => {
    // The browser reports each refused call as an error of its own.
    if (message.type() === 'error' && !message.text().startsWith('Failed to load resource')) complaints.push(message.text())
  })
  const running = new Set()
  page.on('request', (request) => running.add(request))
  for (const end of ['requestfinished', 'requestfailed']) page.on(end, (request) => running.delete(request))
  const settled = async () => {
    for (let quiet = 0; quiet < 3; quiet = running.size === 0 ? quiet + 1 : 0) await page.evaluate(() => new Promise((done) => requestAnimationFrame(() => setTimeout(done, 20))))
  }
  return { page, complaints, settled }
}

export function launch() {
  // Without a graphics card, drawing directly is cheaper than emulating one.
  const args = ['--disable-gpu', '--disable-software-rasterizer', '--disable-smooth-scrolling', ...(process.getuid?.() === 0 ? ['--no-sandbox'] : [])]
  // Fewer processes and threads pass fewer messages, and pages live too briefly for optimized code to pay off.
  args.push('--in-process-gpu', '--enable-features=NetworkServiceInProcess2', '--js-flags=--no-turbofan --no-maglev --single-threaded')
  return chromium.launch({ timeout: patience, executablePath: process.env.CHROMIUM, args })
}

/** Looks again and again until the answer is the expected one, and fails with the last answer. */
export async function becomes(look, expected) {
  for (const end = Date.now() + patience; ; ) {
    const found = await look()
    if (isDeepStrictEqual(found, expected)) return
    if (Date.now() > end) assert.deepEqual(found, expected)
    await new Promise((done) => setTimeout(done, 100))
  }
}

/** Goes to an element with the tab key alone, and fails where that does not lead there. */
export async function tabTo(page, target) {
  await target.waitFor({ state: 'visible' })
  await becomes(() => target.isEnabled(), true) // the key passes over a button that is not
  let handle = await target.elementHandle() // a locator would search the page again after each key
  for (let presses = 0; presses < 150; presses++) {
    const [present, focused] = await handle.evaluate((element) => [element.isConnected, element.getRootNode().activeElement === element])
    if (focused) return
    if (!present) handle = await target.elementHandle()
    else await page.keyboard.press('Tab')
  }
  throw new Error(`the tab key does not lead to ${target}`)
}

export async function press(page, target, key = 'Enter') {
  await tabTo(page, target)
  await page.keyboard.press(key)
}

/** What axe finds in the page. */
export async function axeFaults(page) {
  if (!(await page.evaluate(() => 'axe' in globalThis))) await page.evaluate(axeSource) // compiling it costs more than a run
  const violations = await page.evaluate(async () => (await globalThis.axe.run(document, { resultTypes: ['violations'] })).violations)
  return violations.map(({ id, nodes }) => `${id}: ${nodes.slice(0, 3).map((node) => `${node.html.slice(0, 120)} (${node.any[0]?.message ?? ''})`).join(' | ')}`)
}

/** What is inaccessible or too wide in the page, in dark at 390 pixels or in light at 1440. */
export async function layoutFaults(page) {
  const faults = []
  for (const [width, colorScheme] of [[390, 'dark'], [1440, 'light']]) {
    await page.setViewportSize({ width, height: 900 })
    await page.emulateMedia({ colorScheme })
    faults.push(...(await axeFaults(page)))
    const overflow = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth)
    if (overflow !== 0) faults.push(`${overflow} pixels too wide at ${width}`)
  }
  return faults
}

/** Runs the checks in their order, and answers how many failed. */
export async function runChecks(title, checks, page) {
  let failed = 0
  for (const { name, run } of checks) {
    const began = performance.now()
    try {
      await run()
      console.log(`ok    ${name} (${((performance.now() - began) / 1000).toFixed(1)} s)`)
    } catch (error) {
      failed++
      console.log(`FAIL  ${name}\n      ${String(error?.stack ?? error).replaceAll('\n', '\n      ')}`)
      if (process.env.SCREENSHOT) await page?.screenshot({ path: process.env.SCREENSHOT })
      if (failed === 1 && name !== checks.at(-1).name) console.log('      what follows may fail for the same reason')
    }
  }
  console.log(`${title}: ${checks.length - failed} of ${checks.length} browser checks passed`)
  return failed
}
