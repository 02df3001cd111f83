import type { ComponentChildren } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { call, curl, Refusal } from '../api/client'
import { inlineJson, type JsonObject } from '../api/json'
import type { components } from '../api/schema'
import { useLive } from '../live'
import { go, link } from '../route'
import { may, tokensRequired } from '../session'
import { entriesOf, withTables, type Source } from '../sources'
import { plural, sentence } from '../ui/format'
import { Note } from '../ui/note'
import { CopyCurl, Panel, Problem, tell } from '../ui/parts'
import { TableChoice } from './tablechoice'

type SourceProblem = components['schemas']['SourceProblem']

/** Makes a source: a connection, a name and tables. */
export function NewSource() {
  const admin = may('admin')
  const live = useLive(async (signal) => (admin ? (await call('get', '/connections', { signal })).connections : []), 'connections', 5000)
  const [picked, setPicked] = useState<string>()
  const [typed, setTyped] = useState<string>()
  const [publication, setPublication] = useState('')
  const connection = live.data?.find(({ name }) => name === picked) ?? live.data?.[0]
  if (!connection) {
    return (
      <Frame title="New source">
        {live.error !== undefined && <Problem error={live.error} />}
        {live.data && (admin ? <NoConnection /> : <p class="panel empty">Adding a source needs a token with the scope admin.</p>)}
      </Frame>
    )
  }
  const name = typed ?? connection.name.replace(/[^\w-]/g, '_')
  const specOf = (tables: string[]) => ({ name, [connection.kind]: connection.name, tables, ...(publication === '' ? {} : { publication }) })
  return (
    <Choose title="New source" connection={connection.name} name={name} specOf={specOf}>
      <div class="panel row bottom">
        <label class="field">
          Connection
          <select value={connection.name} onChange={(e) => setPicked(e.currentTarget.value)}>
            {live.data?.map(({ name }) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
        <label class="field">
          Name, with which its topics begin
          <input value={name} onInput={(e) => setTyped(e.currentTarget.value)} />
        </label>
        <label class="field">
          Existing publication
          <input value={publication} placeholder="none: Leat creates one" onInput={(e) => setPublication(e.currentTarget.value)} />
        </label>
      </div>
    </Choose>
  )
}

/** Adds tables to a source. */
export function AddTables({ name }: { name: string }) {
  const live = useLive((signal) => call('get', '/sources/{source}', { path: { source: name }, signal }), `source/${name}`, 3000)
  const source = live.data
  const title = `Add tables to ${name}`
  if (!source) return <Frame title={title}>{live.error !== undefined && <Problem error={live.error} />}</Frame>
  return <Choose title={title} connection={source.connection} name={name} source={source} specOf={(tables) => withTables(source, [...entriesOf(source), ...tables])} />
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
    <Panel title={`This node has no connection to a database${tokensRequired.value ? ' that your token may use' : ''}`}>
      <div class="stack">
        <Note code="leat serve --postgres shop=postgres://USER@HOST/DATABASE" what="Command">
          Addresses and passwords are settings of the nodes, so they never pass through this page. Start every node with a name for the database:
        </Note>
        <p>
          The database needs Postgres 14 or later with <code>wal_level = logical</code>. Once the node is back, this page lists the tables and checks what else has to be changed.
        </p>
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
  connection: string
  name: string
  /** The source that gets the tables; none for a new one. */
  source?: Source
  specOf: (tables: string[]) => JsonObject
  children?: ComponentChildren
}

/** The tables of a database beside what the node says of the chosen ones. */
function Choose({ title, connection, name, source, specOf, children }: ChooseProps) {
  const offers = useLive(async (signal) => (await call('get', '/connections/{connection}/tables', { path: { connection }, signal })).tables, `offers/${connection}`, 0)
  const [choice, setChoice] = useState({ connection, tables: [] as string[] })
  const chosen = choice.connection === connection ? choice.tables : []
  const [turn, setTurn] = useState(0) // counts the requests to check again
  const [error, setError] = useState<unknown>()
  const [sending, setSending] = useState(false)
  const spec = inlineJson(specOf(chosen))
  useEffect(() => setError(undefined), [spec, turn])
  const checked = useLive(async (signal) => (chosen.length === 0 ? undefined : problemsOf(spec, signal)), `${turn} ${spec}`, 0)
  // A table that is followed already is no obstacle to adding others.
  const isOld = ({ pointer = '' }: SourceProblem) => Number(/^\/tables\/(\d+)/.exec(pointer)?.[1] ?? Infinity) < (source ? entriesOf(source).length : 0)
  const ready = checked.data?.every((problem) => problem.warning || isOld(problem)) === true
  const send = async () => {
    setSending(true)
    setError(undefined)
    try {
      await (source ? call('put', '/sources/{source}', { path: { source: name }, body: spec }) : call('post', '/sources', { body: spec }))
      tell(source ? `${plural(chosen.length, 'table')} added` : `${name} started`)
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
        {source ? 'Add' : 'Follow'} {chosen.length === 0 ? 'tables' : plural(chosen.length, 'table')}
      </button>
    </>
  )
  return (
    <Frame title={title}>
      {children}
      <div class="columns">
        {offers.error !== undefined ? <Problem error={offers.error} /> : offers.data ? <TableChoice offers={offers.data} followed={followedBy(source)} chosen={chosen} choose={(tables) => setChoice({ connection, tables })} /> : <p class="panel empty">Loading the tables…</p>}
        <Panel title="Check of the database" end={end}>
          <div aria-live="polite">
            {(error ?? checked.error) !== undefined && <Problem error={error ?? checked.error} />}
            {chosen.length === 0 && <p class="empty">Choose tables to see whether the database is ready for them.</p>}
            {chosen.length > 0 && !checked.data && checked.error === undefined && <p class="empty">Checking…</p>}
            {ready && <p class="note">The database is ready.</p>}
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
  return (name) => names.has(name) || names.has(`public.${name}`) || written.includes(name)
}
