import { call, type QueryStatus } from './client'
import { parseJson, type Json, type JsonObject } from './json'

/** The logs that a query keeps, as tabs name them. */
export type LogName = 'results' | 'late' | 'dead'
export type Tail = { rows: Json[]; first: number; path: string; warnings?: string[] | undefined }

/** A log that can be read. `recomputed` has the results of the present spec alone, with offsets of its own. */
export type Log = LogName | 'recomputed'

const recomputed = { recomputed: '1' } as const
const paths = { results: '/queries/{query}/results', recomputed: '/queries/{query}/results', late: '/queries/{query}/late', dead: '/queries/{query}/dead-letters' } as const

/** The counters of dead letters: those of records, and those of the rows of groups and joins. */
export type Failures = { dead_lettered: number; failed_panes?: number }
export const deadOf = (rows: Failures): number => rows.dead_lettered + (rows.failed_panes ?? 0)

function lengthOf(log: Log, query: QueryStatus): number {
  const { rows } = query
  return log === 'dead' ? deadOf(rows) : log === 'late' ? rows.late : rows.out
}

function pageOf(log: Log, name: string, range: { offset: number; limit: number }, signal: AbortSignal) {
  const path = { query: name }
  return log === 'recomputed' ? call('get', paths[log], { path, query: { ...range, ...recomputed }, signal }) : call('get', paths[log], { path, query: range, signal })
}

export const mostRows = 1000 // of an answer
const ends = new Map<string, number>() // by log: its end when it was last read

export type Range = { rows: Json[]; next: number; warnings?: string[] | undefined }

/** Consecutive rows of a log from an offset on. There are fewer than `limit` only at its end. */
export async function rangeOf(log: Log, name: string, offset: number, limit: number, signal: AbortSignal): Promise<Range> {
  let rows: Json[] = []
  for (let next = offset; ; ) {
    const page = await pageOf(log, name, { offset: next, limit: limit - rows.length }, signal)
    rows = (page.skipped ? [] : rows).concat(page.rows as Json[])
    next = page.next_offset
    if (!page.truncated) return { rows, next, warnings: page.warnings }
  }
}

/** The newest rows of a log, newest first; `first` is the offset of the newest. */
export async function tailOf(log: Log, query: QueryStatus, limit: number, signal: AbortSignal): Promise<Tail> {
  const path = paths[log]
  const key = `${log}/${query.name}/${query.created_ms}/${query.version}`
  const read = (offset: number, most: number) => pageOf(log, query.name, { offset, limit: most }, signal)
  // The counters say about where the log ends; a start beyond it finds nothing.
  const guess = Math.max(ends.get(key) ?? 0, (log === 'results' ? (query.results_from ?? 0) : 0) + lengthOf(log, query))
  let offset = Math.max(0, guess - limit)
  let answer = await read(offset, mostRows)
  for (let back = 8 * limit; answer.rows.length === 0 && offset > 0; back *= 8) {
    offset = Math.max(0, guess - back)
    answer = await read(offset, mostRows)
  }
  let tail: Range = { rows: answer.rows as Json[], next: answer.next_offset, warnings: answer.warnings }
  if (answer.rows.length === mostRows || answer.truncated) {
    // The page has ended early, or the log is longer than the counters say: they leave out the rows of earlier specs.
    let end = answer.next_offset
    for (let step = mostRows; step > 0; ) {
      const beyond = await read(end + step - 1, 1)
      if (beyond.rows.length > 0) end = beyond.next_offset
      step = beyond.rows.length > 0 ? 2 * step : Math.floor(step / 2)
    }
    tail = await rangeOf(log, query.name, Math.max(0, end - limit), limit, signal)
  }
  ends.set(key, tail.next)
  return { rows: tail.rows.slice(-limit).reverse(), first: tail.next - 1, path, warnings: tail.warnings }
}

/** All rows of the present spec, oldest first. If they are changes, they are marked as such. */
export async function* resultPages(query: QueryStatus, signal: AbortSignal): AsyncGenerator<Json[]> {
  let first: string | undefined
  for (let offset = 0; ; ) {
    const { rows, next_offset, version } = await call('get', paths.results, { path: { query: query.name }, query: { offset, limit: mostRows, ...recomputed, ...(query.changes ? { mark: '1' as const } : {}) }, signal })
    first ??= version
    if (version !== first) throw new Error('The query was replaced during the export. Export it again.')
    if (rows.length === 0) return
    yield rows as Json[]
    offset = next_offset
  }
}

/** The present rows of a query, in an order. Any page may be short, so only `last` marks the end. */
export async function* markedViewPages(name: string, order: string, signal: AbortSignal): AsyncGenerator<{ rows: Json[]; last: boolean }> {
  for (let after: string | undefined; ; ) {
    const answer = await call('get', '/queries/{query}/view', { path: { query: name }, query: { order, limit: mostRows, ...(after === undefined ? {} : { after }) }, signal })
    yield { rows: (answer.rows ?? []) as Json[], last: !answer.next }
    if (!answer.next) return
    after = answer.next
  }
}

export async function* viewPages(name: string, order: string, signal: AbortSignal): AsyncGenerator<Json[]> {
  for await (const { rows } of markedViewPages(name, order, signal)) yield rows
}

/** Bytes as text, exactly as they are, or as hexadecimal numbers where they are no text. */
export function textOf(base64: string): { text: string; binary: boolean } {
  const bytes = Uint8Array.from(atob(base64), (c) => c.charCodeAt(0))
  try {
    return { text: new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes), binary: false }
  } catch {
    return { text: [...bytes].map((b) => b.toString(16).padStart(2, '0')).join(' '), binary: true }
  }
}

export type Payload = { value: Json; binary: boolean }

/** The bytes of a record as people can read them: JSON, else text, else hexadecimal. */
export function payloadOf(base64: string): Payload {
  const { text, binary } = textOf(base64)
  try {
    return { value: binary ? text : parseJson(text.replace(/^\uFEFF/, '')), binary }
  } catch {
    return { value: text, binary }
  }
}

export const textMember = (row: JsonObject, name: string): string => (typeof row[name] === 'string' ? row[name] : '')
export const numberMember = (row: JsonObject, name: string): number | undefined => (typeof row[name] === 'number' ? row[name] : undefined)
