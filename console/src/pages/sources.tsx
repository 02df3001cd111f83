import { useLive } from '../live'
import { link, listParams } from '../route'
import { may } from '../session'
import { lagOfSource, loadSources, lookOf, tablesOf, troublesOfSource, type Source } from '../sources'
import { bytes, count } from '../ui/format'
import { Problem, State } from '../ui/parts'
import { right, Table } from '../ui/table'

const urgency = ['failing', 'waiting', 'running']

/** Every source, those that need a hand first. */
export function Sources() {
  const live = useLive(loadSources, 'sources')
  const { search, find } = listParams()
  const wanted = search.toLowerCase()
  const found = (live.data ?? [])
    .filter((s) => [s.name, ...s.tables.map((table) => table.name)].some((name) => name.toLowerCase().includes(wanted)))
    .sort((a, b) => urgency.indexOf(lookOf(a)) - urgency.indexOf(lookOf(b)) || a.name.localeCompare(b.name))
  return (
    <>
      <div class="head">
        <h1>Sources</h1>
        <span class="quiet">{live.data && count(live.data.length)}</span>
        <div class="end">
          <input type="search" data-search placeholder="Search  /" aria-label="Search sources" value={search} onInput={(e) => find(e.currentTarget.value)} />
          {may('admin') && (
            <a class="button main" href={link(['new', 'source'])}>
              New source
            </a>
          )}
        </div>
      </div>
      {live.error !== undefined && <Problem error={live.error} />}
      {live.data?.length === 0 && (
        <div class="panel empty">
          <p>A source copies tables of a Postgres database or topics of a Kafka cluster, and then follows their changes.</p>
          <p>{may('admin') ? <a href={link(['new', 'source'])}>Choose what to follow</a> : 'There is none that your token can see. Adding one needs the scope admin.'}</p>
        </div>
      )}
      {found.length > 0 && (
        <div class="panel">
          <Table label="Sources" class="sources" columns={['State', 'Source', { title: 'Connection', class: 'roomy' }, { title: 'Follows', class: 'right roomy' }, { title: 'Lag', class: 'right roomy' }, right('WAL retained')]}>
            {found.map((s) => (
              <SourceRow key={s.name} source={s} />
            ))}
          </Table>
        </div>
      )}
      {live.data && live.data.length > 0 && found.length === 0 && <p class="empty">No source has “{search}” in its name or tables.</p>}
    </>
  )
}

function SourceRow({ source: s }: { source: Source }) {
  const [trouble] = troublesOfSource(s)
  return (
    <tr>
      <td>
        <State state={lookOf(s)} word={s.state} />
      </td>
      <td class="name">
        <a href={link(['sources', s.name])}>{s.name}</a>
        {trouble && <div class="small quiet">{trouble.text}</div>}
      </td>
      <td class="roomy">{s.connection}</td>
      <td class="right nowrap roomy">{tablesOf(s)}</td>
      <td class="right nowrap roomy">{lagOfSource(s)}</td>
      <td class="right nowrap">{s.database?.slot ? bytes(s.database.retained_bytes) : '–'}</td>
    </tr>
  )
}
