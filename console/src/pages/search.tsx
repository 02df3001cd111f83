import { useEffect, useRef, useState } from 'preact/hooks'
import { ExportButtons } from '../answer/exportbuttons'
import { address, call, curl, type BrowsedRecord, type Topic } from '../api/client'
import { route, setParams } from '../route'
import { count, localTime, plural } from '../ui/format'
import { CopyCurl, Problem } from '../ui/parts'
import { Warnings } from '../ui/warnings'
import { exportNote, RecordTable, valuesOf } from './record'
import { sizesOf } from './topics'

const path = '/broker/topics/{topic}/search'
const pauseAfter = 500 // found records; a page with more is slow

type Progress = { records: BrowsedRecord[]; scanned: number; oldest: number; state: 'searching' | 'stopped' | 'done'; error?: unknown }

/** Searches a topic from its newest record backwards, until the reader stops it. */
export function Found({ topic, text, filter }: { topic: Topic; text: string; filter: string }) {
  const partition = route.value.params.get('partition')
  const parts = topic.detail.filter((p) => partition === null || p.partition === Number(partition))
  const [progress, setProgress] = useState<Progress>({ records: [], scanned: 0, oldest: 0, state: 'searching' })
  const [turn, setTurn] = useState(0)
  const [warnings, setWarnings] = useState<string[]>()
  // Where each partition goes on: the one that is least far back in time comes next.
  const left = useRef(new Map(parts.map((p) => [p.partition, { before: undefined as number | undefined, oldest: Infinity }])))
  const total = sizesOf(parts).records
  useEffect(() => {
    const stop = new AbortController()
    const run = async () => {
      let { records, scanned, oldest } = progress
      const most = records.length + pauseAfter
      while (left.current.size > 0 && records.length < most) {
        const [number, at] = [...left.current].reduce((a, b) => (b[1].oldest > a[1].oldest ? b : a))
        const query = { partition: number, before: at.before, text, filter, limit: 100 }
        const found = await call('get', path, { path: { topic: topic.topic }, query: query as object, signal: stop.signal })
        if (found.next_before === null) left.current.delete(number)
        else left.current.set(number, { before: found.next_before, oldest: found.oldest_ms })
        records = [...records, ...found.records].sort((a, b) => b.time_ms - a.time_ms || a.partition - b.partition || b.offset - a.offset)
        scanned += found.scanned
        setWarnings((first) => first ?? found.warnings)
        oldest = found.oldest_ms || oldest
        setProgress({ records, scanned, oldest, state: left.current.size === 0 ? 'done' : records.length < most ? 'searching' : 'stopped' })
      }
    }
    run().catch((error: unknown) => setProgress((now) => ({ ...now, state: 'stopped', ...(stop.signal.aborted ? {} : { error }) })))
    halt.current = () => stop.abort()
    return () => stop.abort()
  }, [turn])
  const halt = useRef(() => undefined as void)
  const { records, scanned, oldest, state, error } = progress
  const searched = state === 'done' ? `in all ${plural(total, 'record')}` : `in ${count(scanned)} of ${plural(total, 'record')}${oldest > 0 ? `, back to ${localTime(oldest)}` : ''}`
  return (
    <>
      <div class="row" style={{ justifyContent: 'space-between', margin: '10px 0 6px' }}>
        <span role="status" class="small">
          <b>{count(records.length)} found</b> <span class="quiet">{searched}</span>
        </span>
        <span class="row">
          {filter !== '' && text === '' && (
            <button type="button" class="plain" onClick={() => setParams({ text: filter, filter: undefined })}>
              Search for these words as text
            </button>
          )}
          {state === 'searching' && (
            <button type="button" onClick={() => halt.current()}>
              Stop
            </button>
          )}
          {state === 'stopped' && (
            <button type="button" onClick={() => (setProgress({ records, scanned, oldest, state: 'searching' }), setTurn(turn + 1))}>
              Go on
            </button>
          )}
          {state !== 'searching' && records.length > 0 && <ExportButtons name={topic.topic} command={`leat consume ${topic.topic} --to FILE`} note={exportNote(topic)} pages={() => [valuesOf(records)]} />}
          <CopyCurl command={() => curl('get', address(path, { topic: topic.topic }, { partition: parts[0]?.partition, text, filter }))} />
        </span>
      </div>
      <progress max={Math.max(1, total)} value={state === 'done' ? total : scanned} aria-label="Searched" />
      {error !== undefined && <Problem error={error} />}
      <Warnings texts={warnings} />
      {records.length === 0 && state === 'done' && <p class="empty">Nothing found.</p>}
      {records.length > 0 && <RecordTable topic={topic} records={records} />}
    </>
  )
}
