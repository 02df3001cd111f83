import { useState } from 'preact/hooks'
import { address, call, curl } from '../api/client'
import { parseJson, prettyJson } from '../api/json'
import { differenceOf } from '../difference'
import { useLive } from '../live'
import { link, useGo } from '../route'
import { may } from '../session'
import { count, plural } from '../ui/format'
import { CopyCurl, Panel, Problem } from '../ui/parts'
import { Compatibility } from './compatibility'
import { DeleteSchema } from './deleteschema'
import { NewSchema } from './newschema'

type Version = { version: number; id: number; kind: string; text: string }

const listed = 300 // subjects

export function Schemas({ subject }: { subject?: string }) {
  const go = useGo()
  const [search, setSearch] = useState('')
  const [changes, setChanges] = useState(0)
  const list = useLive((signal) => call('get', '/subjects', { signal }), 'subjects', 5000)
  const found = (list.data ?? []).filter((name) => name.toLowerCase().includes(search.toLowerCase()))
  const changed = () => {
    list.reload()
    setChanges((n) => n + 1)
  }
  const deleted = (all: boolean) => {
    if (all) go(link(['schemas']))
    changed()
  }
  return (
    <>
      <div class="head">
        <h1>Schemas</h1>
        <span class="quiet">{list.data && plural(list.data.length, 'subject')}</span>
        <div class="end">
          <input type="search" data-search placeholder="Search  /" aria-label="Search subjects" value={search} onInput={(e) => setSearch(e.currentTarget.value)} />
        </div>
      </div>
      {list.error !== undefined && <Problem error={list.error} />}
      {(may('produce') || may('admin')) && <NewSchema key={subject ?? ''} subject={subject ?? ''} done={changed} />}
      {list.data?.length === 0 ? (
        <p class="panel empty">
          No schema is registered. Records are read as JSON; <code>POST /subjects/TOPIC-value/versions</code> registers an Avro, Protobuf or JSON schema.
        </p>
      ) : (
        <div class="columns side">
          <nav class="panel list" aria-label="Subjects">
            {found.slice(0, listed).map((name) => (
              <a key={name} href={link(['schemas', name])} aria-current={name === subject ? 'page' : undefined}>
                {name}
              </a>
            ))}
            {found.length > listed && <p class="quiet small">{count(found.length - listed)} more: search for them.</p>}
          </nav>
          {subject === undefined ? <p class="empty">Choose a subject to see its versions.</p> : <Subject key={`${subject} ${changes}`} subject={subject} deleted={deleted} />}
        </div>
      )}
    </>
  )
}

async function versionOf(subject: string, version: number, signal: AbortSignal): Promise<Version> {
  const found = await call('get', '/subjects/{subject}/versions/{version}', { path: { subject, version: String(version) }, signal })
  return { version, id: found.id, kind: found.schemaType ?? 'AVRO', text: readable(found.schema) }
}

function readable(schema: string): string {
  try {
    return prettyJson(parseJson(schema))
  } catch {
    return schema // Protobuf is no JSON
  }
}

const shownVersions = 50

/** The name that the prefix of a token has to cover. */
const topicOf = (subject: string) => subject.replace(/-(value|key)$/, '')

function Subject({ subject, deleted }: { subject: string; deleted: (all: boolean) => void }) {
  const list = useLive((signal) => call('get', '/subjects/{subject}/versions', { path: { subject }, signal }), `versions/${subject}`, 10_000)
  const level = useLive((signal) => call('get', '/config/{subject}', { path: { subject }, query: { defaultToGlobal: 'true' }, signal }), `level/${subject}`, 0)
  const [chosen, setChosen] = useState<number>()
  const versions = (list.data ?? []).slice(-shownVersions)
  const at = chosen === undefined ? versions.length - 1 : versions.indexOf(chosen)
  const compared = versions.slice(Math.max(0, at - 1), at + 1) // a version never changes
  const texts = useLive((signal) => Promise.all(compared.map((version) => versionOf(subject, version, signal))), `${subject}/${compared.join()}`, 0)
  const found = texts.data ?? texts.old ?? []
  const shown = found.at(-1)
  const before = found.at(-2)
  const error = list.error ?? texts.error
  if (!shown) return error === undefined ? <p class="empty">Loading…</p> : <Problem error={error} />
  const lines = before ? differenceOf(before.text, shown.text) : shown.text.split('\n').map((text) => ({ text, sign: ' ' }))
  return (
    <Panel
      title={subject}
      aside={`${shown.kind}, id ${shown.id}${level.data ? `, compatibility ${(level.data as { compatibilityLevel: string }).compatibilityLevel}` : ''}`}
      end={<CopyCurl command={() => curl('get', address('/subjects/{subject}/versions/{version}', { subject, version: shown.version }))} />}
    >
      <div class="row" role="group" aria-label="Versions" style={{ marginBottom: '10px' }}>
        {versions.map((version) => (
          <button key={version} type="button" aria-pressed={version === shown.version} onClick={() => setChosen(version)}>
            Version {version}
          </button>
        ))}
      </div>
      {before && <p class="quiet small">What differs from version {before.version}</p>}
      <pre class="difference">
        {lines.map(({ text, sign }) => (
          <span class={sign === '+' ? 'added' : sign === '-' ? 'removed' : ''}>
            {before ? `${sign} ` : ''}
            {text}
          </span>
        ))}
      </pre>
      {may('admin', topicOf(subject)) && (
        <div class="row bottom" style={{ marginTop: '14px', justifyContent: 'space-between' }}>
          <Compatibility subject={subject} done={level.reload} />
          <DeleteSchema subject={subject} version={shown.version} versions={list.data?.length ?? 0} deleted={deleted} />
        </div>
      )}
    </Panel>
  )
}
