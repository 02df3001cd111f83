import type { ComponentChildren } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { call, curl, Refusal } from '../api/client'
import { inlineJson, type JsonObject } from '../api/json'
import type { components } from '../api/schema'
import { useLive } from '../live'
import { link, useGo } from '../route'
import { may, tokensRequired } from '../session'
import { entriesOf, isKafka, nounOf, withTables, type Source } from '../sources'
import { capital, plural, sentence } from '../ui/format'
import { Note } from '../ui/note'
import { CopyCurl, Panel, Problem, tell } from '../ui/parts'
import { TableChoice } from './tablechoice'

type SourceProblem = components['schemas']['SourceProblem']
type Connection = { name: string; kind: string }

/** Postgres and Kafka can have connections with the same name. */
const labelOf = ({ name, kind }: Connection) => `${name} (${kind})`

/** Makes a source: a connection, a name, and tables or topics. */
export function NewSource() {
  const admin = may('admin')
  const live = useLive(async (signal) => (admin ? (await call('get', '/connections', { signal })).connections : []), 'connections', 5000)
  const [picked, setPicked] = useState<string>()
  const [typed, setTyped] = useState<string>()
  const [publication, setPublication] = useState('')
  const [start, setStart] = useState('earliest')
  const connection = live.data?.find((other) => labelOf(other) === picked) ?? live.data?.[0]
  if (!connection) {
    return (
      <Frame title="New source">
        {live.error !== undefined && <Problem error={live.error} />}
        {live.data && (admin ? <NoConnection /> : <p class="panel empty">Adding a source needs a token with the scope admin.</p>)}
      </Frame>
    )
  }
  const name = typed ?? connection.name.replace(/[^\w-]/g, '_')
  const specOf = (tables: string[]): JsonObject =>
    isKafka(connection)
      ? { name, kafka: connection.name, topics: tables.map((topic) => (start === 'earliest' ? topic : { topic, start })) }
      : { name, [connection.kind]: connection.name, tables, ...(publication === '' ? {} : { publication }) }
  return (
    <Choose title="New source" connection={connection} name={name} specOf={specOf}>
      <div class="panel row bottom">
        <label class="field">
          Connection
          <select value={labelOf(connection)} onChange={(e) => setPicked(e.currentTarget.value)}>
            {live.data?.map(labelOf).map((label) => (
              <option key={label}>{label}</option>
            ))}
          </select>
        </label>
        <label class="field">
          Name, with which its topics begin
          <input value={name} onInput={(e) => setTyped(e.currentTarget.value)} />
        </label>
        {isKafka(connection) ? (
          <label class="field">
            Start
            <select value={start} onChange={(e) => setStart(e.currentTarget.value)}>
              <option value="earliest">at the oldest record</option>
              <option value="latest">with new records</option>
            </select>
          </label>
        ) : (
          <label class="field">
            Existing publication
            <input value={publication} placeholder="none: Leat creates one" onInput={(e) => setPublication(e.currentTarget.value)} />
          </label>
        )}
      </div>
    </Choose>
  )
}

/** Adds tables to a source. */
export function AddTables({ name }: { name: string }) {
  const live = useLive((signal) => call('get', '/sources/{source}', { path: { source: name }, signal }), `source/${name}`, 3000)
  const source = live.data
  const title = source ? `Add ${nounOf(source)}s to ${name}` : name
  if (!source) return <Frame title={title}>{live.error !== undefined && <Problem error={live.error} />}</Frame>
  return <Choose title={title} connection={{ name: source.connection, kind: source.kind }} name={name} source={source} specOf={(tables) => withTables(source, [...entriesOf(source), ...tables])} />
}

function Frame({ title, children }: { title: string; children: ComponentChildren }) {
  return (
    <>
      <div class="head">
        <h1>{title}</h1>
      </div>
      <div class="stack">{children}</div>
    </>
  )
}

function NoConnection() {
  return (
    <Panel title={`This node has no connection to a database or to Kafka${tokensRequired.value ? ' that your token may use' : ''}`}>
      <div class="stack">
        <Note code="leat serve --postgres shop=postgres://USER@HOST/DATABASE" what="Command">
          Addresses and passwords are settings of the nodes, so they never pass through this page. Start every node with a name for the database:
        </Note>
        <p>
          The database needs Postgres 14 or later with <code>wal_level = logical</code>. Once the node is back, this page lists the tables and checks what else has to be changed.
        </p>
        <Note code="leat serve --kafka prod=kafka://HOST:9092 --kafka-registry prod=http://HOST:8081" what="Command for Kafka">
          To copy topics, name a Kafka cluster, and its schema registry if it has one:
        </Note>
      </div>
    </Panel>
  )
}

/** The problems of a spec, or its warnings and notes. */
async function problemsOf(spec: string, signal: AbortSignal): Promise<SourceProblem[]> {
  await new Promise((done) => setTimeout(done, 350)) // the reader may be typing, and each check connects to the database
  try {
    const checked = await call('post', '/sources/validate', { body: spec, signal })
    return [...checked.warnings, ...(checked.notes ?? [])]
  } catch (error) {
    const listed = error instanceof Refusal ? error.detail['problems'] : undefined
    if (!Array.isArray(listed)) throw error
    return listed as SourceProblem[]
  }
}

type ChooseProps = {
  title: string
  connection: Connection
  name: string
  /** The source that gets the tables; none for a new one. */
  source?: Source
  specOf: (tables: string[]) => JsonObject
  children?: ComponentChildren
}

/** The tables of a database beside what the node says of the chosen ones. */
function Choose({ title, connection, name, source, specOf, children }: ChooseProps) {
  const go = useGo()
  const label = labelOf(connection)
  const noun = nounOf(connection)
  const system = isKafka(connection) ? 'Kafka' : 'the database'
  const offers = useLive(async (signal) => (await call('get', '/connections/{connection}/tables', { path: { connection: connection.name }, query: isKafka(connection) ? { kind: 'kafka' } : {}, signal })).tables, `offers/${label}`, 0)
  const [choice, setChoice] = useState({ label, tables: [] as string[] })
  const chosen = choice.label === label ? choice.tables : []
  const [turn, setTurn] = useState(0) // counts the requests to check again
  const [error, setError] = useState<unknown>()
  const [sending, setSending] = useState(false)
  const spec = inlineJson(specOf(chosen))
  useEffect(() => setError(undefined), [spec, turn])
  const checked = useLive(async (signal) => (chosen.length === 0 ? undefined : problemsOf(spec, signal)), `${turn} ${spec}`, 0)
  // A table that is followed already is no obstacle to adding others.
  const isOld = ({ pointer = '' }: SourceProblem) => Number(/^\/(?:tables|topics)\/(\d+)/.exec(pointer)?.[1] ?? Infinity) < (source ? entriesOf(source).length : 0)
  const ready = checked.data?.every((problem) => problem.warning || isOld(problem)) === true
  const send = async () => {
    setSending(true)
    setError(undefined)
    try {
      await (source ? call('put', '/sources/{source}', { path: { source: name }, body: spec }) : call('post', '/sources', { body: spec }))
      tell(source ? `${plural(chosen.length, noun)} added` : `${name} started`)
      go(link(['sources', name]))
    } catch (problem) {
      setError(problem)
    }
    setSending(false)
  }
  const again = () => {
    setTurn(turn + 1)
    offers.reload()
  }
  const end = (
    <>
      {chosen.length > 0 && <CopyCurl command={() => (source ? curl('put', `sources/${name}`, spec) : curl('post', 'sources', spec))} />}
      <button type="button" onClick={again}>
        Check again
      </button>
      <button type="button" class="main" disabled={!ready || sending} onClick={() => void send()}>
        {source ? 'Add' : 'Follow'} {chosen.length === 0 ? `${noun}s` : plural(chosen.length, noun)}
      </button>
    </>
  )
  return (
    <Frame title={title}>
      {children}
      <div class="columns">
        {offers.error !== undefined ? <Problem error={offers.error} /> : offers.data ? <TableChoice kind={connection.kind} offers={offers.data} followed={followedBy(source)} chosen={chosen} choose={(tables) => setChoice({ label, tables })} /> : <p class="panel empty">Loading the {noun}s…</p>}
        <Panel title={`Check of ${system}`} end={end}>
          <div aria-live="polite">
            {(error ?? checked.error) !== undefined && <Problem error={error ?? checked.error} />}
            {chosen.length === 0 && <p class="empty">Choose {noun}s to see whether {system} is ready for them.</p>}
            {chosen.length > 0 && !checked.data && checked.error === undefined && <p class="empty">Checking…</p>}
            {ready && <p class="note">{capital(system)} is ready.</p>}
            {checked.data?.map((problem) => (
              <Note key={`${problem.table} ${problem.message}`} level={problem.warning || isOld(problem) ? 'amber' : 'red'} code={problem.sql} what="SQL">
                {sentence(problem.message)}
              </Note>
            ))}
          </div>
        </Panel>
      </div>
    </Frame>
  )
}

/** Tells whether a source has a table. The list of a database leaves out the default schema, which the status has. */
function followedBy(source: Source | undefined): (name: string) => boolean {
  const names = new Set(source?.tables.map((table) => table.name))
  const written = source ? entriesOf(source) : []
  return (name) => names.has(name) || (source?.kind === 'postgres' && names.has(`public.${name}`)) || written.includes(name)
}
