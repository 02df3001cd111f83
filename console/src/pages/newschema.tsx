import { useState } from 'preact/hooks'
import { call } from '../api/client'
import { useLive } from '../live'
import { link, useGo } from '../route'
import { Problem, submits, tell, tellWarning } from '../ui/parts'

const examples = {
  AVRO: '{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}',
  PROTOBUF: 'syntax = "proto3"; message Order { int64 id = 1; }',
  JSON: '{"type": "object", "properties": {"id": {"type": "integer"}}}',
}
const titles = { AVRO: 'Avro', PROTOBUF: 'Protobuf', JSON: 'JSON Schema' }
type Kind = keyof typeof examples

/** A form that registers the first schema of a subject, or its next version. */
export function NewSchema({ subject, done }: { subject: string; done: () => void }) {
  const go = useGo()
  const [name, setName] = useState(subject)
  const [chosen, setKind] = useState<Kind>()
  const latest = useLive(async (signal) => (subject === '' ? undefined : call('get', '/subjects/{subject}/versions/{version}', { path: { subject, version: 'latest' }, signal })), subject, 0)
  const kind = chosen ?? ((latest.data?.schemaType ?? 'AVRO') as Kind) // a new version usually has the format of the last one
  const [schema, setSchema] = useState('')
  const [error, setError] = useState<unknown>()
  const register = async () => {
    setError(undefined)
    try {
      const { id, warnings = [] } = await call('post', '/subjects/{subject}/versions', { path: { subject: name }, body: { schemaType: kind, schema } })
      const said = `The schema of ${name} has the id ${id}`
      if (warnings.length > 0) tellWarning([said, ...warnings].join('\n'))
      else tell(said)
      setSchema('')
      done()
      go(link(['schemas', name]))
    } catch (problem) {
      setError(problem)
    }
  }
  return (
    <details class="panel" style={{ marginBottom: '14px' }}>
      <summary>Register a schema</summary>
      <form class="stack" style={{ marginTop: '10px' }} onSubmit={submits(register)}>
        <div class="row bottom">
          <label class="field">
            Subject
            <input required placeholder="orders-value" value={name} onInput={(e) => setName(e.currentTarget.value)} />
          </label>
          <label class="field">
            Format
            <select value={kind} onChange={(e) => setKind(e.currentTarget.value as Kind)}>
              {Object.entries(titles).map(([value, title]) => (
                <option key={value} value={value}>
                  {title}
                </option>
              ))}
            </select>
          </label>
          <span class="quiet small">The records of the topic orders are read with the subject orders-value.</span>
        </div>
        <label class="field" style={{ display: 'flex' }}>
          Schema
          <textarea required rows={8} placeholder={examples[kind]} value={schema} onInput={(e) => setSchema(e.currentTarget.value)} />
        </label>
        <p class="row">
          <button type="submit" class="main">
            Register
          </button>
        </p>
        {error !== undefined && <Problem error={error} />}
      </form>
    </details>
  )
}
