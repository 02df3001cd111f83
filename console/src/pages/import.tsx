import { useState } from 'preact/hooks'
import { address, call, refusal, Refusal, send } from '../api/client'
import { isObject, parseJson } from '../api/json'
import { link, useGo } from '../route'
import { may } from '../session'
import { bytes } from '../ui/format'
import { Problem, tell, tellWarning } from '../ui/parts'

const largestFile = 16 << 20 // what a node takes by default

/**
 * Creates a topic with one partition, if there is none of this name. Producing would create one
 * with several; then windows wait for the partitions that get no records.
 */
export async function provide(topic: string): Promise<void> {
  if (!may('admin', topic)) return
  await call('post', '/broker/topics', { body: { name: topic, partitions: 1 } }).catch((error: unknown) => {
    if (!(error instanceof Refusal) || error.code !== 'topic_exists') throw error
  })
}

/** A name for the records of a file: "Prices 2024.csv.gz" gives Prices_2024. */
function topicFor(file: string): string {
  const plain = file.replace(/\.gz$/i, '').replace(/\.\w+$/, '').normalize('NFKD').replace(/\p{M}/gu, '')
  return plain.replace(/[^\w.-]+/g, '_').replace(/^[^a-zA-Z0-9]+/, '').slice(0, 100) || 'imported'
}

/** The parameters that say how to read a table, under the names that the warnings of the node use, each with an example. */
const tableSettings = { separator: 'semicolon', header_line: '4', skip_line: '2, 15', decimal: ',', text: 'zip, code', null: 'NA' }

/** The value of a setting. One that is copied from a warning has the escapes of a URL. */
function unescaped(value: string): string {
  try {
    return decodeURIComponent(value)
  } catch {
    return value
  }
}

/** Sends the records of a file to the topic, or to one that is named after the file. */
export function Import({ topic, encoding }: { topic?: string; encoding?: { subject?: string; message?: string } }) {
  const go = useGo()
  const [progress, setProgress] = useState('')
  const [error, setError] = useState<unknown>()
  const [settings, setSettings] = useState<Record<string, string>>({})
  const load = async (file: File) => {
    const name = topic ?? topicFor(file.name)
    setError(undefined)
    setProgress(`Sending ${file.name}…`)
    try {
      if (file.size > largestFile) throw new Error(`${file.name} has ${bytes(file.size)}, too much for one call. A terminal sends it in parts: leat produce ${name} -f '${file.name}'`)
      await provide(name)
      const response = await send('post', address('/broker/topics/{topic}/produce-ndjson', { topic: name }, { file: file.name, ...encoding, ...settings }), file)
      const answer = parseJson(await response.text())
      if (!response.ok) throw refusal(response.status, answer)
      const done = `${file.name} is in the topic ${name}`
      const warnings = isObject(answer) && Array.isArray(answer['warnings']) ? answer['warnings'] : []
      if (warnings.length === 0) tell(done)
      else if (warnings.every((warning) => String(warning).includes('subject='))) tellWarning([done, ...warnings].join('\n'))
      else tellWarning([`${done}, but it can be read in two ways:`, ...warnings, 'For the other way, import it into an empty topic, with that setting under “How to read a table”.'].join('\n'))
      go(link(['topics', name]))
    } catch (problem) {
      setError(problem)
    }
    setProgress('')
  }
  return (
    <>
      <label class="field">
        A file: CSV, TSV, JSON, Parquet or Avro, also compressed with gzip
        <input
          type="file"
          disabled={progress !== ''}
          onChange={(event) => {
            const file = event.currentTarget.files?.[0]
            event.currentTarget.value = '' // the same file can be chosen again
            if (file) void load(file)
          }}
        />
      </label>
      <details style={{ marginTop: '10px' }}>
        <summary>How to read a table</summary>
        <div class="row bottom">
          {Object.entries(tableSettings).map(([name, example]) => (
            <label key={name} class="field">
              {name}
              <input size={12} placeholder={`like ${example}`} onInput={(event) => setSettings({ ...settings, [name]: unescaped(event.currentTarget.value.trim()) })} />
            </label>
          ))}
        </div>
      </details>
      <p role="status">{progress}</p>
      {error !== undefined && <Problem error={error} />}
    </>
  )
}
