import { call } from '../api/client'
import { despiteLosses } from '../consent'
import { link, listParams } from '../route'
import { may } from '../session'
import { isKafka, mayManage, nounOf, shareOf, withoutTable, type Source, type SourceTable } from '../sources'
import { capital, count, plural, sentence, short } from '../ui/format'
import { ask, attempt, Panel, State, tell, tellFailure } from '../ui/parts'

const fewTables = 8 // are found without a search
const looks: Record<string, string> = { waiting: 'paused', stopped: 'failed', gone: 'paused' }

/** The tables of a source, each with its state, its topic and its columns. */
export function SourceTables({ source, reload }: { source: Source; reload: () => void }) {
  const { search, find } = listParams()
  const found = source.tables.filter((table) => table.name.toLowerCase().includes(search.toLowerCase()))
  const searchable = source.tables.length > fewTables || search !== ''
  const noun = nounOf(source)
  return (
    <Panel
      title={capital(`${noun}s`)}
      aside={count(source.tables.length)}
      end={searchable && <input type="search" data-search placeholder="Search  /" aria-label={`Search ${noun}s`} value={search} onInput={(e) => find(e.currentTarget.value)} />}
    >
      {found.length === 0 && <p class="empty">{search === '' ? 'Its schemas have no table that can be followed.' : `No ${noun} has “${search}” in its name.`}</p>}
      <ul class="followed" aria-label={capital(`${noun}s`)}>
        {found.map((table) => (
          <li key={table.topic}>
            <div>
              <h3>{table.name}</h3>
              <span class="small quiet">
                {may('consume', table.topic) ? <a href={link(['topics', table.topic])}>{table.topic}</a> : table.topic}, {plural(table.records, 'record')} written
                {table.renamed_to && `; renamed to ${table.renamed_to}`}
              </span>
            </div>
            <Progress table={table} mirrored={isKafka(source)} moving={source.state === 'copying' || source.state === 'following'} />
            <TableActions source={source} table={table} reload={reload} />
            {!isKafka(source) && <Columns table={table} />}
          </li>
        ))}
      </ul>
    </Panel>
  )
}

/** `moving` is false while the source does not read, whatever the state of the table is. */
function Progress({ table, mirrored, moving }: { table: SourceTable; mirrored: boolean; moving: boolean }) {
  const { state, rows_copied: copied, rows_estimated: estimated = 0, reason } = table
  const share = shareOf(copied, estimated)
  return (
    <div>
      <State state={looks[state] ?? (moving ? 'running' : 'paused')} word={state} />{' '}
      <span class="small quiet">
        {state === 'copying' && (estimated > copied ? `${short(copied)} of about ${short(estimated)} rows` : plural(copied, 'row'))}
        {typeof table.lag === 'number' && `(${plural(table.lag, 'offset')} behind)`}
        {state === 'following' && !mirrored && `(${plural(copied, 'row')} copied)`}
      </span>
      {state === 'copying' && share !== undefined && <progress max={1} value={share} aria-label={`Copy of ${table.name}`} />}
      {reason && state !== 'stopped' && (mirrored || state !== 'following') && <div class="small quiet">{sentence(reason)}</div>}
    </div>
  )
}

function TableActions({ source, table, reload }: { source: Source; table: SourceTable; reload: () => void }) {
  const path = { source: source.name }
  const admin = mayManage(source.name)
  const copyAgain = async () => {
    const text = 'All of its rows are read from the database again. Until that is done, views and Postgres sinks that read it keep their last result.'
    if (await ask(`Copy ${table.name} again?`, text, 'Copy again', false)) {
      await attempt(() => call('post', '/sources/{source}/copy', { path, body: { tables: [table.name] } }), `${table.name} will be copied again`, reload)
    }
  }
  const remove = async () => {
    if (!(await ask(`Stop following ${table.name}?`, `The topic ${table.topic} is deleted. The ${isKafka(source) ? 'topic in Kafka' : 'table in the database'} stays as it is.`, 'Remove'))) return
    const change = async (allow_loss: '0' | '1') => {
      const now = await call('get', '/sources/{source}', { path }) // somebody may have changed it meanwhile
      return call('put', '/sources/{source}', { path, query: { allow_loss }, body: withoutTable(now, table) })
    }
    await despiteLosses(change).then((done) => done && tell(`${table.name} removed`), tellFailure)
    reload()
  }
  return (
    <div class="actions">
      {may('query', table.topic) && (
        <a class="button" href={link(['new'], isKafka(source) ? { topic: table.topic } : { table: table.topic })} aria-label={`New query over ${table.name}`}>
          New query
        </a>
      )}
      {admin && !isKafka(source) && (
        <button type="button" aria-label={`Copy again: ${table.name}`} onClick={() => void copyAgain()}>
          Copy again
        </button>
      )}
      {admin && source.tables.length > 1 && (
        <button type="button" class="danger" aria-label={`Remove ${table.name}`} onClick={() => void remove()}>
          Remove
        </button>
      )}
    </div>
  )
}

function Columns({ table: { columns, key } }: { table: SourceTable }) {
  return (
    <details class="small">
      <summary class="quiet">
        {plural(columns.length, 'column')}, {key.length > 0 ? `key ${key.join(', ')}` : 'no key'}
      </summary>
      <dl class="pairs">
        {columns.flatMap(({ name, declared, not_null: notNull }) => [
          <dt key={`name ${name}`}>{name}</dt>,
          <dd key={`type ${name}`} class="mono">
            {declared}
            {key.includes(name) ? ', key' : notNull && ', not null'}
          </dd>,
        ])}
      </dl>
    </details>
  )
}
