import { call, type QueryStatus } from '../api/client'
import { isObject, type JsonObject } from '../api/json'
import { tailOf, viewPages } from '../api/logs'
import { specOf } from '../queries'
import { readableRows } from '../sql/values'
import { stagesOf } from '../stages'
import { columnsOf } from '../ui/rows'
import { axesOf, inferAxes, separates, type Axes } from './axes'
import type { Shape } from './shape'

/** The rows of a query that are plotted. They are its newest ones unless `whole` is set. */
export type Charted = { rows: JsonObject[]; axes: Axes; whole: boolean }

const sampleRows = 100
const mostAppended = 1000
const mostRows = 5000

/** Reads the rows to plot of a query without window_start. The bars of known groups are left to their table. */
export async function loadCharted(
  query: QueryStatus,
  shape: Shape | undefined,
  signal: AbortSignal,
): Promise<Charted | undefined> {
  const known = shape && shape.aggregates.length > 0 ? shape : undefined
  if (!known && !query.sql && !stagesOf(specOf(query)).some((stage) => 'group_by' in stage)) return undefined
  const chart = (stored: JsonObject[], whole: boolean): Charted | undefined => {
    const rows = query.sql ? readableRows(stored, query.sql.columns) : stored
    const members = query.sql?.columns.map(({ name }) => name) ?? columnsOf(rows)
    const axes = known
      ? axesOf(
          rows,
          known.groups,
          members.filter((m) => !known.groups.includes(m)),
        )
      : inferAxes(rows, members)
    if (!axes || axes.values.length === 0 || !separates(rows, axes)) return undefined
    return axes.time || (whole && !known) ? { rows, axes, whole } : undefined
  }
  if (!query.changes && (!shape || query.sql?.window)) {
    // a view would have only the last window
    const { rows } = await tailOf('recomputed', query, mostAppended, signal)
    return withoutOldest(chart(rows.filter(isObject), rows.length < mostAppended))
  }
  const sample = await call('get', '/queries/{query}/view', {
    path: { query: query.name },
    query: { limit: sampleRows },
    signal,
  })
  const sampled = chart((sample.rows ?? []).filter(isObject), !sample.next)
  if (!sampled?.axes.time || sampled.whole) return sampled
  const rows: JsonObject[] = []
  for await (const page of viewPages(query.name, `-${sampled.axes.time.member}`, signal)) {
    if (rows.push(...page.filter(isObject)) >= mostRows) break
  }
  return withoutOldest(chart(rows, rows.length < mostRows))
}

/** If the rows were cut off, the oldest time may lack some of its groups, so it is left out. */
function withoutOldest(charted: Charted | undefined): Charted | undefined {
  if (!charted?.axes.time || charted.whole) return charted
  const { member } = charted.axes.time
  const rows = charted.rows.filter((row) => row[member] !== charted.rows.at(-1)![member])
  return rows.some((row) => row[member] !== null) ? { ...charted, rows } : undefined
}
