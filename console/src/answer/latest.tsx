import { useMemo, useRef } from 'preact/hooks'
import { address, call, curl, isPassing, type QueryStatus } from '../api/client'
import { inlineJson, isObject, type Json, type JsonObject } from '../api/json'
import { useLive } from '../live'
import { route, setParams } from '../route'
import { count, plural } from '../ui/format'
import { CopyCurl, Panel, Problem } from '../ui/parts'
import { RowTable } from '../ui/rows'
import { ExportButtons } from './exportbuttons'
import type { Shape } from './shape'
import { labelOf, numberOf, valuesOf } from './windows'

const perPage = 10
const perCall = 1000
const path = '/queries/{query}/view'

async function* viewPages(name: string, order: string, signal: AbortSignal): AsyncGenerator<Json[]> {
  for (let after: string | undefined; ; ) {
    const answer = await call('get', path, { path: { query: name }, query: { order, limit: perCall, ...(after === undefined ? {} : { after }) }, signal })
    yield (answer.rows ?? []) as Json[]
    if (!answer.next) return
    after = answer.next
  }
}

const holds = (row: Json, wanted: string): boolean => (isObject(row) ? Object.values(row) : [row]).some((value) => (typeof value === 'string' ? value : inlineJson(value)).toLowerCase().includes(wanted))

/**
 * Rows of all groups in an order, of which only those with a text count. It reads on until a page is full, so that a
 * search through millions of groups begins to show what it finds at once.
 */
async function collect(name: string, order: string, wanted: string, most: number, signal: AbortSignal): Promise<{ rows: Json[]; looked: number; whole: boolean }> {
  const rows: Json[] = []
  let looked = 0
  for await (const page of viewPages(name, order, signal)) {
    looked += page.length
    rows.push(...(wanted === '' ? page : page.filter((row) => holds(row, wanted))))
    if (rows.length > most) return { rows, looked, whole: page.length < perCall }
  }
  return { rows, looked, whole: true }
}

/** The newest row of each group, or the rows of a table as it stands, sorted by the node. */
export function LatestRows({ query, shape }: { query: QueryStatus; shape: Shape }) {
  const { params } = route.value
  const [largest] = shape.start === '' ? shape.aggregates : []
  const order = params.get('order') ?? (largest === undefined ? '' : `-${largest}`)
  const search = params.get('find') ?? ''
  const page = Math.max(0, Number(params.get('rows') ?? 1) - 1) || 0
  const wanted = search.trim().toLowerCase()
  const seen = useRef<{ key: string; out: number; found: Awaited<ReturnType<typeof collect>> } | undefined>(undefined)
  const key = `view/${query.name}/${query.created_ms}/${order}/${wanted}/${page}`
  const live = useLive(async (signal) => {
    const out = query.rows.out
    if (seen.current?.key !== key || seen.current.out !== out) {
      seen.current = { key, out, found: await collect(query.name, order, wanted, (page + 1) * perPage, signal) }
    }
    return seen.current.found
  }, key)
  const found = live.data ?? live.old
  const rows = useMemo(() => found?.rows.slice(page * perPage, (page + 1) * perPage) ?? [], [found, page])
  const descending = order.startsWith('-')
  const by = order.replace(/^-/, '')
  if (!found) return live.error === undefined || isPassing(live.error) ? null : <Problem error={live.error} />
  if (found.rows.length === 0 && wanted === '') return null // the plot, or the counters, say why
  const [title, one] = shape.aggregates.length > 0 ? ['Newest row of each group', 'group'] : ['Rows as they stand', 'row']
  const last = found.whole && found.rows.length <= (page + 1) * perPage
  return (
    <Panel
      title={title}
      aside={found.whole ? (wanted === '' ? plural(found.rows.length, one) : `${count(found.rows.length)} of ${plural(found.looked, one)}`) : `more than ${plural(found.looked, one)}`}
      end={
        <>
          <input type="search" data-search placeholder="Search  /" aria-label={`Search ${one}s`} value={search} onInput={(e) => setParams({ find: e.currentTarget.value, rows: undefined })} />
          <ExportButtons name={query.name} command={`leat query view ${query.name} --to FILE`} pages={(signal) => viewPages(query.name, order, signal)} />
          <CopyCurl command={() => curl('get', address(path, { query: query.name }, { order, limit: perCall }))} />
        </>
      }
    >
      {live.error !== undefined && <Problem error={live.error} />}
      <div class={live.data ? '' : 'stale'}>
      {shape.start === '' && one === 'group' && wanted === '' && page === 0 && <Bars rows={found.rows} shape={shape} by={by} choose={(name) => setParams({ order: `-${name}`, rows: undefined })} />}
      {rows.length === 0 ? (
        <p class="empty">No {one} has “{search}” in it.</p>
      ) : (
        <RowTable
          rows={rows}
          label={title}
          keyOf={(i) => (isObject(rows[i]) && shape.groups.length > 0 ? labelOf(rows[i], shape.groups) : i)}
          sort={{ by, descending, choose: (name) => setParams({ order: name === by && descending ? name : `-${name}`, rows: undefined }) }}
        />
      )}
      </div>
      {(page > 0 || !last) && (
        <p class="row pages">
          <button type="button" disabled={page === 0} onClick={() => setParams({ rows: page === 1 ? undefined : String(page) })}>
            Previous
          </button>
          {count(page * perPage + 1)} to {count(page * perPage + rows.length)}
          <button type="button" disabled={last} onClick={() => setParams({ rows: String(page + 2) })}>
            Next
          </button>
        </p>
      )}
    </Panel>
  )
}

const shownBars = 12

/** The groups side by side, by one of their numbers: the one that they are sorted by. */
function Bars({ rows, shape, by, choose }: { rows: Json[]; shape: Shape; by: string; choose: (name: string) => void }) {
  const objects = rows.filter(isObject)
  const values = valuesOf(objects.slice(0, 100), shape)
  const member = values.includes(by) ? by : undefined
  const shown = member === undefined ? [] : objects.slice(0, shownBars).map((row: JsonObject) => ({ label: labelOf(row, shape.groups), value: numberOf(row[member]) ?? 0, text: inlineJson(row[member] ?? null) }))
  const most = Math.max(...shown.map(({ value }) => Math.abs(value)), 1e-9)
  return (
    <figure class="bars">
      <figcaption class="choice" role="group" aria-label="Aggregate">
        {values.map((name) => (
          <button key={name} type="button" aria-pressed={name === member} onClick={() => choose(name)}>
            {name}
          </button>
        ))}
      </figcaption>
      <ol>
        {shown.map(({ label, value, text }) => (
          <li key={label}>
            <span class="group" title={label}>
              {label}
            </span>
            <span class="track">
              <span class={value < 0 ? 'below' : ''} style={{ width: `${(100 * Math.abs(value)) / most}%` }} />
            </span>
            <b>{text}</b>
          </li>
        ))}
      </ol>
    </figure>
  )
}
