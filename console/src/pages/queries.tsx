import { call, type QueryStatus } from '../api/client'
import { keepOnly, rateOf, record } from '../api/history'
import { deadOf } from '../api/logs'
import { useLive } from '../live'
import { hasEventTime, lagMsOf, lagOf, readsOf, shownState, troublesOf } from '../queries'
import { link, listParams } from '../route'
import { count, duration, rate, short } from '../ui/format'
import { Pager } from '../ui/pager'
import { Problem, State } from '../ui/parts'
import { right, Table } from '../ui/table'

/** All queries with their status; every load also feeds the rates. */
export async function loadQueries(signal: AbortSignal): Promise<QueryStatus[]> {
  const { queries } = await call('get', '/queries', { signal })
  for (const q of queries) record(q)
  keepOnly(queries.map((q) => q.name))
  return queries
}

const urgency: Record<string, number> = { failed: 0, failing: 1, waiting: 2, running: 3, paused: 4, completed: 5 }
const perPage = 100

export function Queries() {
  const live = useLive(loadQueries, 'queries')
  const { search, page: wanted, find, turn } = listParams()
  const found = (live.data ?? [])
    .map((q) => ({ q, state: shownState(q), reads: readsOf(q) }))
    .filter(({ q, reads }) => [q.name, ...reads].some((text) => text.toLowerCase().includes(search.toLowerCase())))
    .sort((a, b) => (urgency[a.state] ?? 0) - (urgency[b.state] ?? 0) || a.q.name.localeCompare(b.q.name))
  const page = Math.min(wanted, Math.max(0, Math.ceil(found.length / perPage) - 1)) // rows may have gone
  const shown = found.slice(page * perPage, (page + 1) * perPage)
  return (
    <>
      <div class="head">
        <h1>Queries</h1>
        <span class="quiet">{live.data && count(live.data.length)}</span>
        <div class="end">
          <input type="search" data-search placeholder="Search  /" aria-label="Search queries" value={search} onInput={(e) => find(e.currentTarget.value)} />
          <a class="button main" href={link(['new'])}>
            New query
          </a>
        </div>
      </div>
      {live.error !== undefined && <Problem error={live.error} />}
      {live.data?.length === 0 && (
        <div class="panel empty">
          <p>There is no query yet.</p>
          <p>
            <a href={link(['new'])}>Write one</a>, or begin with an example.
          </p>
        </div>
      )}
      {shown.length > 0 && (
        <div class="panel">
          <Table
            label="Queries"
            columns={[
              'State',
              'Query',
              { title: 'Reads', class: 'roomy' },
              right('In'),
              right('Out'),
              right('Rate'),
              right('Lag'),
              right('Late'),
              right('Dead letters'),
            ]}
          >
            {shown.map(({ q, state, reads }) => (
              <QueryRow key={q.name} query={q} state={state} reads={reads} />
            ))}
          </Table>
        </div>
      )}
      {live.data && live.data.length > 0 && found.length === 0 && <p class="empty">No query has “{search}” in its name or inputs.</p>}
      <Pager page={page} perPage={perPage} shown={Math.min(perPage, found.length - page * perPage)} last={(page + 1) * perPage >= found.length} total={found.length} turn={turn} />
    </>
  )
}

function QueryRow({ query: q, state, reads }: { query: QueryStatus; state: string; reads: string[] }) {
  const rates = rateOf(q.name)
  const lag = lagOf(q)
  const trouble = troublesOf(q)[0]
  return (
    <tr>
      <td>
        <State state={state} />
      </td>
      <td class="name">
        <a href={link(['queries', q.name])}>{q.name}</a>
        {trouble && <div class="small quiet">{trouble.text}</div>}
      </td>
      <td class="small roomy">{reads.join(', ')}</td>
      <td class="right">{short(q.rows.in)}</td>
      <td class="right">{short(q.rows.out)}</td>
      <td class="right">{rates ? rate(rates.read) : '–'}</td>
      <td class="right nowrap">{lag === 0 ? '0' : `${short(lag)} · ${duration(lagMsOf(q))}`}</td>
      <td class="right">{q.rows.late > 0 ? <a href={link(['queries', q.name], { show: 'late' })}>{short(q.rows.late)}</a> : hasEventTime(q) ? 0 : '–'}</td>
      <td class="right">{deadOf(q.rows) > 0 ? <a href={link(['queries', q.name], { show: 'dead' })}>{short(deadOf(q.rows))}</a> : 0}</td>
    </tr>
  )
}
