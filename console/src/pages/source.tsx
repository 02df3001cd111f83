import { call, curl, Refusal } from '../api/client'
import { prettyJson, type Json } from '../api/json'
import { despiteLosses } from '../consent'
import { useLive } from '../live'
import { link, useGo } from '../route'
import { isKafka, lagOfSource, lookOf, mayManage, nounOf, stoppedOf, troublesOfSource, type Source as Status } from '../sources'
import { bytes, duration, plural } from '../ui/format'
import { Note } from '../ui/note'
import { ask, attempt, CopyCurl, Panel, Problem, State, tell, tellFailure, tellWarning, Time } from '../ui/parts'
import { SourceTables } from './sourcetables'

/** One source: what needs a hand, what it costs the database, and its tables. */
export function Source({ name }: { name: string }) {
  const live = useLive((signal) => call('get', '/sources/{source}', { path: { source: name }, signal }), `source/${name}`)
  const source = live.error instanceof Refusal && live.error.status === 404 ? undefined : live.data
  if (!source) return live.error === undefined ? <p class="empty">Loading {name}…</p> : <Missing name={name} error={live.error} />
  const spec = prettyJson(source.spec as Json)
  return (
    <>
      <div class="head">
        <h1>{name}</h1>
        <State state={lookOf(source)} word={source.state} />
        <span class="quiet">
          {source.kind} {source.connection}
        </span>
        {mayManage(name) && (source.state === 'deleting' ? !isKafka(source) && <GiveUp name={name} /> : <Actions source={source} reload={live.reload} />)}
      </div>
      <div class="stack">
        {live.error !== undefined && <Problem error={live.error} />}
        <Notes source={source} />
        {source.database?.slot && <Figures database={source.database} />}
        {source.measured_ms !== undefined && <KafkaFigures source={source} measuredMs={source.measured_ms} />}
        {source.tables.length > 0 && <SourceTables source={source} reload={live.reload} />}
        <Panel title="Spec" aside={<>created <Time ms={source.created_ms} /></>} end={<CopyCurl command={() => curl('post', 'sources', spec)} />}>
          <pre>{spec}</pre>
        </Panel>
      </div>
    </>
  )
}

function Missing({ name, error }: { name: string; error: unknown }) {
  return (
    <div class="stack">
      <h1>{name}</h1>
      <Problem error={error} />
      <p>
        <a href={link(['sources'])}>All sources</a>
      </p>
    </div>
  )
}

const explained: Record<string, string> = {
  copying: 'Views and Postgres sinks keep their last result until the tables that they read are copied.',
  retrying: 'The source tries again by itself, and continues where it stopped.',
}

function Notes({ source }: { source: Status }) {
  const troubles = troublesOfSource(source)
  const explanation = explained[source.state]
  if (troubles.length === 0 && explanation === undefined) return null
  return (
    <div>
      {troubles.map(({ level, text }) => (
        <p key={text} class={`note ${level}`}>
          {text}
        </p>
      ))}
      {explanation !== undefined && <p class="note">{explanation}</p>}
      {source.drop_sql && (
        <Note code={source.drop_sql} what="SQL">
          The topics are deleted, but the slot may still retain WAL. An administrator of the database can drop it:
        </Note>
      )}
    </div>
  )
}

function Actions({ source, reload }: { source: Status; reload: () => void }) {
  const go = useGo()
  const { name } = source
  const path = { source: name }
  const pause = async () => {
    const risk = isKafka(source) ? 'A topic stops if its unread records expire in Kafka before the source is resumed.' : 'The database retains its WAL until the source is resumed or deleted.'
    if (await ask(`Pause ${name}?`, risk, 'Pause', false)) {
      await attempt(() => call('post', '/sources/{source}/pause', { path }), `${name} paused`, reload)
    }
  }
  const stopped = isKafka(source) ? stoppedOf(source).map((table) => table.name) : []
  const resume = () => attempt(() => call('post', '/sources/{source}/resume', { path }), `${name} goes on`, reload)
  const skip = async () => {
    if (await ask('Continue without the lost records?', `These topics continue at the next available record: ${stopped.join(', ')}. Queries never get the records in between.`, 'Continue')) {
      await attempt(() => call('post', '/sources/{source}/resume', { path, query: { allow_loss: '1' } }), `${name} goes on`, reload)
    }
  }
  const remove = async () => {
    const topics = plural(source.tables.length, 'topic')
    const lost = isKafka(source) ? `This deletes the local copy of ${topics}. Nothing is deleted in Kafka.` : `Its ${topics} and its slot in the database are deleted. The tables in the database stay as they are.`
    if (!(await ask(`Delete ${name}?`, lost, 'Delete'))) return
    try {
      const answer = await despiteLosses((allow_loss) => call('delete', '/sources/{source}', { path, query: { allow_loss } }))
      if (!answer?.deleted) return reload() // the page then says what the deletion waits for
      tell(`${name} deleted`)
      go(link(['sources']))
    } catch (error) {
      tellFailure(error)
    }
  }
  return (
    <div class="end">
      {stopped.length > 0 && source.state !== 'paused' && (
        <button type="button" onClick={() => void resume()}>
          Retry without loss
        </button>
      )}
      {stopped.length > 0 && (
        <button type="button" class="danger" onClick={() => void skip()}>
          Continue with loss
        </button>
      )}
      {/* One button for both, so that it keeps the focus. */}
      <button type="button" class={source.state === 'paused' ? 'main' : ''} onClick={() => void (source.state === 'paused' ? resume() : pause())}>
        {source.state === 'paused' ? 'Resume' : 'Pause'}
      </button>
      <a class="button" href={link(['sources', name, 'add'])}>
        Add {nounOf(source)}s
      </a>
      <button type="button" class="danger" onClick={() => void remove()}>
        Delete
      </button>
    </div>
  )
}

/** Ends a deletion whose slot cannot be dropped. */
function GiveUp({ name }: { name: string }) {
  const go = useGo()
  const forget = async () => {
    if (!(await ask(`Delete ${name} and keep its slot?`, 'If the database still exists, the slot retains WAL until somebody drops it there.', 'Keep the slot'))) return
    try {
      const { drop_sql: sql = '' } = await call('delete', '/sources/{source}', { path: { source: name }, query: { keep_slot: '1' } })
      tellWarning(`${name} is deleted. Drop its slot in the database:\n${sql}`)
      go(link(['sources']))
    } catch (error) {
      tellFailure(error)
    }
  }
  return (
    <div class="end">
      <button type="button" class="danger" onClick={() => void forget()}>
        Delete and keep the slot
      </button>
    </div>
  )
}

function KafkaFigures({ source, measuredMs }: { source: Status; measuredMs: number }) {
  return (
    <div class="panel">
      <dl class="figures">
        <div>
          <dt>Lag</dt>
          <dd>{lagOfSource(source)}</dd>
        </div>
      </dl>
      <p class="quiet small measured">
        Consumer group <code>leat-{source.name}</code>, measured <Time ms={measuredMs} />
      </p>
    </div>
  )
}

function Figures({ database }: { database: NonNullable<Status['database']> }) {
  return (
    <div class="panel">
      <dl class="figures">
        <div>
          <dt>Lag</dt>
          <dd>
            {database.lag_ms === 0 ? '0 s' : duration(database.lag_ms)} <small>{bytes(database.lag_bytes)} of WAL to read</small>
          </dd>
        </div>
        <div>
          <dt>WAL retained</dt>
          <dd>{bytes(database.retained_bytes)}</dd>
        </div>
        <div>
          <dt>Left until the slot is lost</dt>
          <dd>{database.left_bytes === undefined || database.left_bytes === null ? 'no limit' : bytes(Math.max(0, database.left_bytes))}</dd>
        </div>
      </dl>
      <p class="quiet small measured">
        Slot <code>{database.slot}</code>, measured <Time ms={database.measured_ms} />
        {database.stale && <span class="state waiting">: these figures are out of date</span>}
      </p>
    </div>
  )
}
