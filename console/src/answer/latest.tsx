import { useMemo, useRef } from 'preact/hooks'
import { address, curl, isPassing, type QueryStatus } from '../api/client'
import { inlineJson, isObject, type Json } from '../api/json'
import { markedViewPages, mostRows, viewPages } from '../api/logs'
import { useLive } from '../live'
import { route, setParams } from '../route'
import { Choice } from '../ui/choice'
import { count, isTimestamp, plural, shortTimes } from '../ui/format'
import { Pager } from '../ui/pager'
import { CopyCurl, Panel, Problem } from '../ui/parts'
import { RowTable } from '../ui/rows'
import { Bars } from './bars'
import { ExportButtons } from './exportbuttons'
import type { Shape } from './shape'
import { labelOf, valuesOf } from './windows'

const perPage = 10
const path = '/queries/{query}/view'

/** A timestamp is found as the table shows it, and as the node writes it. */
const textsOf = (value: Json): string[] => (isTimestamp(value) ? [value, shortTimes(value)] : [typeof value === 'string' ? value : inlineJson(value)])

const holds = (row: Json, wanted: string): boolean => (isObject(row) ? Object.values(row) : [row]).flatMap(textsOf).some((text) => text.toLowerCase().includes(wanted))

/**
 * Rows of all groups in an order, of which only those with a text count. It reads on until a page is full, so that a
 * search through millions of groups begins to show what it finds at once.
 */
async function collect(name: string, order: string, wanted: string, most: number, signal: AbortSignal): Promise<{ rows: Json[]; looked: number; whole: boolean }> {
  const rows: Json[] = []
  let looked = 0
  for await (const { rows: page, last } of markedViewPages(name, order, signal)) {
    looked += page.length
    rows.push(...(wanted === '' ? page : page.filter((row) => holds(row, wanted))))
    if (rows.length > most) return { rows, looked, whole: last }
  }
  return { rows, looked, whole: true }
}

/** The newest row of each group, or the rows of a table as it stands, sorted by the node. `time` is the member that they are plotted by. */
export function LatestRows({ query, shape, time }: { query: QueryStatus; shape: Shape; time?: string | undefined }) {
  const { params } = route.value
  const [largest] = time !== undefined ? [time] : shape.start === '' ? shape.aggregates : []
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
  if (found.rows.length === 0 && wanted === '') {
    // The node explains only results that are empty, and these have the changes that led here.
    const emptied = query.changes === true && shape.start === '' && (seen.current?.out ?? 0) > 0
    return emptied ? <p class="note no-rows"><b>No rows.</b> All that the query has written have since been withdrawn or have expired.</p> : null
  }
  const [title, one] = shape.aggregates.length > 0 ? ['Newest row of each group', 'group'] : ['Current rows', 'row']
  const last = found.whole && found.rows.length <= (page + 1) * perPage
  return (
    <Panel
      title={title}
      aside={found.whole ? (wanted === '' ? plural(found.rows.length, one) : `${count(found.rows.length)} of ${plural(found.looked, one)}`) : `more than ${plural(found.looked, one)}`}
      end={
        <>
          <input type="search" data-search placeholder="Search  /" aria-label={`Search ${one}s`} value={search} onInput={(e) => setParams({ find: e.currentTarget.value, rows: undefined })} />
          <ExportButtons name={query.name} command={`leat query view ${query.name} --to FILE`} pages={(signal) => viewPages(query.name, order, signal)} />
          <CopyCurl command={() => curl('get', address(path, { query: query.name }, { order, limit: mostRows }))} />
        </>
      }
    >
      {live.error !== undefined && <Problem error={live.error} />}
      <div class={live.data ? '' : 'stale'}>
      {shape.start === '' && time === undefined && one === 'group' && wanted === '' && page === 0 && <Ranking rows={found.rows} shape={shape} by={by} choose={(name) => setParams({ order: `-${name}`, rows: undefined })} />}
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
      <Pager page={page} perPage={perPage} shown={rows.length} last={last} turn={(to) => setParams({ rows: to === 0 ? undefined : String(to + 1) })} />
    </Panel>
  )
}

const shownBars = 12

/** The groups side by side, by one of their numbers: the one that they are sorted by. */
function Ranking({ rows, shape, by, choose }: { rows: Json[]; shape: Shape; by: string; choose: (name: string) => void }) {
  const objects = rows.filter(isObject)
  const values = valuesOf(objects.slice(0, 100), shape)
  return (
    <div class="ranking">
      <Choice label="Aggregate" options={values.map((name) => [name, name])} chosen={by} choose={choose} />
      {values.includes(by) && <Bars rows={objects.slice(0, shownBars)} groups={shape.groups} member={by} />}
    </div>
  )
}
