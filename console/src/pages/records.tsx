import { useRef, useState } from 'preact/hooks'
import { ExportButtons } from '../answer/exportbuttons'
import { address, call, curl, type BrowsedRecord, type Topic } from '../api/client'
import type { Json } from '../api/json'
import { useLive } from '../live'
import { route, setParams } from '../route'
import { count, plural, short } from '../ui/format'
import { CopyCurl, Problem } from '../ui/parts'
import { Warnings } from '../ui/warnings'
import { exportNote, RecordTable, valuesOf } from './record'
import { Found } from './search'
import { Seek } from './seek'

const shownRecords = 100

export function Records({ topic }: { topic: Topic }) {
  const { params } = route.value
  const [text, filter, from, offset] = ['text', 'filter', 'from', 'offset'].map((name) => params.get(name) ?? undefined)
  const searching = text !== undefined || (filter !== undefined && from === undefined && offset === undefined)
  return (
    <>
      <Seek key={`${text} ${filter} ${from}`} topic={topic} />
      {searching ? <Found key={`${text} ${filter} ${params.get('partition')}`} topic={topic} text={text ?? ''} filter={filter ?? ''} /> : <Listed topic={topic} />}
    </>
  )
}

/** How many records of `now` are newer than all of `then`, also those between them that neither has. Only these are estimated from offsets, which may have gaps. */
function newSince(then: BrowsedRecord[], now: BrowsedRecord[]): number {
  const last = (records: BrowsedRecord[]) => {
    const ends = new Map<number, number>()
    for (const { partition, offset } of records) ends.set(partition, Math.max(offset, ends.get(partition) ?? -1))
    return ends
  }
  const before = last(then)
  const listed = now.filter(({ partition, offset }) => offset > (before.get(partition) ?? -1)).length
  if (listed < shownRecords) return listed
  return [...last(now)].reduce((sum, [partition, end]) => sum + (before.has(partition) ? Math.max(0, end - before.get(partition)!) : now.filter((r) => r.partition === partition).length), 0)
}

/** The values that a topic or one of its partitions has now, partition by partition and oldest first. */
async function* valuePages({ topic, detail }: Topic, only: number | undefined, signal: AbortSignal): AsyncGenerator<Json[]> {
  for (const { partition, first_offset: first, next_offset: end } of detail.filter((p) => only === undefined || p.partition === only)) {
    for (let offset = first; offset < end; ) {
      const { records } = await call('get', '/broker/topics/{topic}/records', { path: { topic }, query: { partition, offset, limit: 1000 }, signal })
      if (records.length === 0) break
      yield valuesOf(records)
      offset = records.at(-1)!.offset + 1
    }
  }
}

/** The newest records, or those from an offset or a time on. The newest hold still while the reader points at them. */
function Listed({ topic }: { topic: Topic }) {
  const { params } = route.value
  const [partition, offset, from, filter] = ['partition', 'offset', 'from', 'filter'].map((name) => params.get(name) ?? undefined)
  const newest = offset === undefined && from === undefined
  const query = { limit: shownRecords, partition: partition === undefined ? undefined : Number(partition), offset: offset === undefined ? undefined : Number(offset), from, filter }
  const path = { topic: topic.topic }
  const key = address('/broker/topics/{topic}/records', path, query)
  const live = useLive((signal) => call('get', '/broker/topics/{topic}/records', { path, query: query as object, signal }), key, newest ? 1000 : 0)
  const [pointed, setPointed] = useState(false)
  const [opened, setOpened] = useState(false)
  const [turn, setTurn] = useState(0) // draws the list anew
  const held = useRef<{ key: string; records: BrowsedRecord[] } | undefined>(undefined)
  const latest = live.data?.records ?? live.old?.records ?? []
  // While a list loads, the previous one is still shown. That one is neither held nor opened.
  if (!(pointed || opened) || held.current?.key !== key) held.current = { key: live.data ? key : '', records: latest }
  const kept = held.current.records
  const fresh = newest ? newSince(kept, latest) : 0
  const records = newest ? [...kept].reverse() : kept
  const next = records.at(-1)
  const missing = live.data !== undefined && offset !== undefined && filter === undefined && records.length > 0 && records[0]!.offset > Number(offset)
  const end = topic.detail.find((p) => p.partition === query.partition)?.next_offset ?? 0
  return (
    <div onPointerEnter={() => setPointed(true)} onPointerLeave={() => setPointed(false)}>
      <div class="row" style={{ justifyContent: 'space-between', margin: '10px 0 6px' }}>
        <span class="quiet small" role="status">
          {!live.data && live.error === undefined && 'Looking…'}
          {live.data && `${newest ? 'Newest first' : 'Oldest first'}, read as ${live.data.format}`}
          {filter !== undefined && live.data && `; ${plural(records.length, 'record')} of the ${count(live.data.scanned)} looked at`}
        </span>
        <span class="row">
          {fresh > 0 && (
            <button type="button" class="plain" onClick={() => ((held.current = { key, records: latest }), setTurn(turn + 1))}>
              {short(fresh)} new
            </button>
          )}
          {!newest && next && next.offset + 1 < end && (
            <button type="button" onClick={() => setParams({ from: undefined, open: undefined, offset: String(next.offset + 1) })}>
              Next {shownRecords}
            </button>
          )}
          {newest && filter === undefined && records.length > 0 && <ExportButtons name={topic.topic} command={`leat consume ${topic.topic} --to FILE`} note={exportNote(topic)} pages={(signal) => valuePages(topic, query.partition, signal)} />}
          <CopyCurl command={() => curl('get', key)} />
        </span>
      </div>
      {live.error !== undefined && <Problem error={live.error} />}
      {missing && params.has('open') && <p class="note">There is no record at offset {offset}. It has been deleted, or its transaction was aborted.</p>}
      <Warnings texts={live.data?.warnings} />
      {live.data && records.length === 0 && <p class="empty">{filter !== undefined ? 'No record passes the filter.' : newest ? `The topic has no ${topic.detail.some((p) => p.hidden || p.held_by) ? 'committed ' : ''}records yet.` : 'There are no records from there on.'}</p>}
      {records.length > 0 && <RecordTable key={held.current.key} topic={topic} records={records} opened={setOpened} first={live.data && params.has('open') && !missing ? records[0] : undefined} />}
    </div>
  )
}
