import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { address, call, curl, type BrowsedRecord, type Topic } from '../api/client'
import { inlineJson, parseJson, prettyJson, type Json } from '../api/json'
import { payloadOf } from '../api/logs'
import { link } from '../route'
import { may } from '../session'
import { bytes } from '../ui/format'
import { copy, Problem, submits, tell, Time } from '../ui/parts'
import { RowTable } from '../ui/rows'

const placeOf = (record: BrowsedRecord): string => `${record.partition}/${record.offset}`

/** Why a queue has given up the job in a dead letter. */
const failureOf = (record: BrowsedRecord): string | undefined => (record.headers as Record<string, string> | undefined)?.['leat-reason']

/** What an export has of records. As in the files of `leat consume`, deletions and records that cannot be decoded are left out. */
export const valuesOf = (records: BrowsedRecord[]): Json[] => records.filter((record) => !record.deleted && !record.reason).map((record) => record.value as Json)

/** What has to be said about an export of a topic whose records replace each other. */
export const exportNote = (topic: Topic): string | undefined =>
  (topic.source && !topic.mirrored) || topic.cleanup.includes('compact') ? 'Some may have been replaced or deleted since: a query with "table" has the present rows.' : undefined

/** Records as a table of their fields. The selected record opens beside it, and the arrow keys select the next one. */
export function RecordTable({ topic, records, opened, first }: { topic: Topic; records: BrowsedRecord[]; opened?: (open: boolean) => void; first?: BrowsedRecord | undefined }) {
  const [picked, setPicked] = useState(first)
  const at = picked ? records.findIndex((record) => placeOf(record) === placeOf(picked)) : -1
  const pick = (record: BrowsedRecord | undefined) => {
    setPicked(record)
    opened?.(record !== undefined)
  }
  return (
    <div
      class={picked ? 'columns wide-left' : ''}
      onKeyDown={(event) => {
        const typing = event.target instanceof HTMLElement && event.target.closest('input, textarea, select')
        const next = records[at + (event.key === 'ArrowDown' ? 1 : -1)]
        if (event.key === 'Escape' && picked) pick(undefined)
        else if ((event.key === 'ArrowDown' || event.key === 'ArrowUp') && picked && next && !typing) pick(next)
        else return
        event.preventDefault()
      }}
    >
      <RowTable
        rows={records.map((record) => (record.deleted ? {} : record.reason ? (record.text ?? {}) : (record.value as Json)))}
        label="Records"
        keyOf={(i) => placeOf(records[i]!)}
        pick={(i) => pick(records[i])}
        picked={at < 0 ? undefined : at}
        lead={[
          {
            title: 'Record',
            cell: (i) => (
              <button type="button" class="plain offset">
                {records[i]!.partition} · {records[i]!.offset}
              </button>
            ),
          },
          { title: 'Stored', cell: (i) => <Time ms={records[i]!.time_ms} /> },
          ...(records.some((r) => r.key !== null) ? [{ title: 'Key', cell: (i: number) => <Key record={records[i]!} /> }] : []),
          ...(records.some(failureOf) ? [{ title: 'Given up because', cell: (i: number) => failureOf(records[i]!), wrap: true }] : []),
          ...(records.some((r) => r.reason && r.text === undefined) ? [{ title: 'Not readable', cell: (i: number) => <span class="state failed">{records[i]!.text === undefined && records[i]!.reason}</span> }] : []),
        ]}
      />
      {picked && <OneRecord key={placeOf(picked)} topic={topic.topic} writable={may('produce', topic.topic) && !topic.source} record={picked} close={() => pick(undefined)} />}
    </div>
  )
}

function Key({ record }: { record: BrowsedRecord }) {
  return (
    <>
      {record.key} {record.deleted && <span class="null">deleted</span>}
    </>
  )
}

const base64 = (text: string): string => btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(''))

/** JSON becomes one line, and other text stays as it was typed. */
function stored(text: string): string {
  try {
    return inlineJson(parseJson(text))
  } catch {
    return text
  }
}

type Stored = { value_b64?: string; key_b64?: string | null }

/** One record: its value in full, and the bytes that were stored. It can be corrected and sent again. */
function OneRecord({ topic, writable, record, close }: { topic: string; writable: boolean; record: BrowsedRecord; close: () => void }) {
  const [raw, setRaw] = useState<Stored>()
  const [draft, setDraft] = useState<string>()
  const [error, setError] = useState<unknown>()
  const aside = useFocus<HTMLElement>()
  const { partition, offset } = record
  const path = { topic, group: 'console', partition: String(partition) }
  const query = { offset, limit: 1, encoding: 'b64' as const }
  useEffect(() => {
    const stop = new AbortController()
    call('get', '/broker/consume/{topic}/{group}/{partition}', { path, query, signal: stop.signal }).then(
      (answer) => setRaw(answer.messages[0] ?? {}),
      (problem) => stop.signal.aborted || setError(problem),
    )
    return () => stop.abort()
  }, [])
  const payload = raw && payloadOf(raw.value_b64 ?? '')
  const text = payload && (typeof payload.value === 'string' && (record.reason || payload.binary) ? payload.value : prettyJson(payload.value))
  const send = async (value: string) => {
    setError(undefined)
    // The correction keeps the key, the headers and the partition, so that readers take it for the same thing.
    const envelope = { partition, value_b64: value, ...(raw?.key_b64 ? { key_b64: raw.key_b64 } : {}), ...(record.headers ? { headers: record.headers as Json } : {}) }
    try {
      const answer = await call('post', '/broker/topics/{topic}/produce-ndjson', { path: { topic }, query: { envelope: true } as object, body: inlineJson(envelope) })
      tell(`Sent: offset ${answer.first_offset ?? answer.partitions?.[0]?.first_offset} of partition ${partition}`)
      setDraft(undefined)
    } catch (problem) {
      setError(problem)
    }
  }
  return (
    <aside class="panel record" ref={aside} tabIndex={-1} aria-label={`Record ${offset} of partition ${partition}`}>
      <header>
        <h2>
          <a href={link(['topics', topic], { partition: String(partition), offset: String(offset), open: '1' })} title="A link to this record">
            {partition} · {offset}
          </a>
        </h2>
        <span class="end">
          <button type="button" onClick={close}>
            Close
          </button>
        </span>
      </header>
      <dl class="pairs">
        <dt>Stored</dt>
        <dd>
          <Time ms={record.time_ms} />
        </dd>
        <dt>Key</dt>
        <dd>{record.key ?? <span class="null">none</span>}</dd>
        <dt>Size</dt>
        <dd>{bytes(record.size)}</dd>
        {Object.entries((record.headers ?? {}) as Record<string, Json>).map(([name, value]) => (
          <>
            <dt>{name}</dt>
            <dd>{typeof value === 'string' ? value : prettyJson(value)}</dd>
          </>
        ))}
      </dl>
      {error !== undefined && <Problem error={error} />}
      {record.reason && <p class="quiet small">Queries cannot read it: {record.reason}.</p>}
      {record.deleted ? (
        <p class="note">This record deletes its key: it has no value.</p>
      ) : draft === undefined ? (
        <>
          {!record.reason && <pre>{prettyJson(record.value as Json)}</pre>}
          {payload && (payload.binary || record.reason) && (
            <>
              {payload.binary && <h3>Stored bytes</h3>}
              <pre class={payload.binary ? 'quiet' : ''}>{text}</pre>
            </>
          )}
          {payload && (
            <p class="row" style={{ marginTop: '10px' }}>
              {writable && (
                <button type="button" onClick={() => (payload.binary ? void send(raw.value_b64 ?? '') : setDraft(text ?? ''))}>
                  {payload.binary ? 'Send again' : 'Correct and send'}
                </button>
              )}
              <button type="button" class="plain" onClick={() => void copy(record.reason || payload.binary ? (text ?? '') : prettyJson(record.value as Json), 'Record')}>
                Copy
              </button>
              <button type="button" class="plain" onClick={() => void copy(curl('get', address('/broker/consume/{topic}/{group}/{partition}', path, query)), 'Command')}>
                Copy as curl
              </button>
            </p>
          )}
        </>
      ) : (
        <Correction text={draft} change={setDraft} send={() => void send(base64(stored(draft)))} cancel={() => setDraft(undefined)} />
      )}
    </aside>
  )
}

function Correction({ text, change, send, cancel }: { text: string; change: (text: string) => void; send: () => void; cancel: () => void }) {
  const field = useFocus<HTMLTextAreaElement>()
  return (
    <form
      onSubmit={submits(send)}
      onKeyDown={(event) => {
        if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) send()
        else if (event.key === 'Escape') cancel()
        else return
        event.preventDefault()
        event.stopPropagation()
      }}
    >
      <textarea ref={field} aria-label="Corrected value" rows={Math.min(24, text.split('\n').length + 1)} value={text} onInput={(event) => change(event.currentTarget.value)} />
      <p class="quiet small">A new record with the same key and headers. The old one stays.</p>
      <p class="row">
        <button type="submit" class="main" title="Ctrl + Enter">
          Send
        </button>
        <button type="button" onClick={cancel}>
          Cancel
        </button>
      </p>
    </form>
  )
}

/** Focuses an element when it appears, and restores the previous focus when it is removed. */
function useFocus<E extends HTMLElement>() {
  const element = useRef<E>(null)
  // An ordinary effect runs a frame later, and a key that is pressed until then would go to the body.
  useLayoutEffect(() => {
    const before = document.activeElement
    element.current?.focus() // it may be below the screen
    return () => before instanceof HTMLElement && before.focus()
  }, [])
  return element
}
