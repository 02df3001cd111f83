import type { QueryProgress, QueryStatus } from './api/client'
import { isObject, type Json, type JsonObject } from './api/json'
import { deadOf, type Failures } from './api/logs'
import { inputsOf, queriesReadBy, stagesOf } from './stages'
import { capital, count, duration, localTime, percent, plural, short } from './ui/format'

/** What needs a hand, in full and in a few words. */
export type Trouble = { level: 'red' | 'amber'; text: string; brief: string; remedy?: string; advances?: boolean; fix?: 'idle_timeout' | 'retry' | 'letters' | 'late' }

const text = (value: Json | undefined): string => (typeof value === 'string' ? value : '')

/** The spec of a query. One with SQL also gets a source with what its statement reads. */
export function specOf({ spec, sql }: QueryStatus): JsonObject {
  if (!isObject(spec)) return {}
  return sql ? { ...spec, source: [...(sql.topics ?? []).map((topic) => ({ topic })), ...(sql.queries ?? []).map((query) => ({ query }))] } : spec
}

/** The topics that a query reads. */
export const sourcesOf = (spec: JsonObject): string[] => [...new Set(inputsOf(spec).map((input) => text(input['topic'])).filter(Boolean))]

/** The topics and the other queries that a query reads. */
export const readsOf = (q: QueryStatus): string[] => [...sourcesOf(specOf(q)), ...queriesReadBy(specOf(q))]

export type Sink = { kind: string; name: string; log: string }

/** Where a query writes besides its own logs. */
export function sinksOf(q: QueryStatus): Sink[] {
  return (q.sinks ?? []).flatMap((sink) => {
    const place = Object.entries(sink).find(([member, value]) => typeof value === 'string' && member !== 'log' && member !== 'error')
    return place ? [{ kind: place[0], name: String(place[1]), log: sink.log }] : []
  })
}

/** Whether event time matters to a query. It does not if it only follows tables, or has neither times nor joins of streams: no row is late, and none waits. */
export function hasEventTime(q: QueryStatus): boolean {
  if (q.sql) return q.sql.waits === true
  const spec = specOf(q)
  const ofTables = (stage: JsonObject) => q.table === true && inputsOf(stage).every((input) => input['table'] || 'query' in input)
  const joinsStreams = ({ join }: JsonObject) => join !== undefined && (!ofTables({ join }) || [join].flat().some((one) => isObject(one) && 'window' in one))
  const timed = inputsOf(spec).some((input) => 'event_time' in input) || stagesOf(spec).some(joinsStreams)
  return (timed && !ofTables(spec)) || q.rows.late > 0 || stagesOf(spec).some((stage) => 'window' in stage || 'ttl' in stage)
}

/** Whether rows wait for event time to pass. */
export const isWindowed = (q: QueryStatus): boolean => hasEventTime(q) && stagesOf(specOf(q)).some((stage) => 'sql' in stage || 'window' in stage || 'join' in stage || 'ttl' in stage)

export const lagOf = (q: QueryStatus): number => q.partitions.reduce((sum, p) => sum + p.lag, 0)
export const lagMsOf = (q: QueryStatus): number => Math.max(0, ...q.partitions.map((p) => p.lag_ms ?? 0))

/** Whether all that could be a result has failed: every record, or every row that came out of the groups or joins. */
export const allFail = (rows: Failures & { in: number; out: number }): boolean =>
  deadOf(rows) > 0 && (rows.dead_lettered === rows.in || (rows.out === 0 && (rows.failed_panes ?? 0) > 0))

/** What a list shows: a running query that waits for something, or gets nothing done, says so. */
export function shownState(q: QueryStatus): string {
  if (q.state !== 'running') return q.state
  return allFail(q.rows) ? 'failing' : troublesOf(q).some((trouble) => !trouble.advances) ? 'waiting' : q.state
}

const named = (p: QueryProgress): string => `partition ${p.partition} of ${p.topic}`

/** Whether windows wait for records of a partition. One that follows the log time needs no new ones. */
export const holdsWindows = (p: QueryProgress): boolean => p.holds && !p.idle && (p.follows_log_time !== true || p.lag > 0)

/** The partition that holds all windows, where others are ahead of it. */
export function holdingBack(q: QueryStatus): { holds: QueryProgress; others: number; aheadMs: number } | undefined {
  if (!isWindowed(q) || q.state !== 'running') return undefined
  const holding = q.partitions.filter(holdsWindows)
  const first = holding.find((p) => p.watermark === null) ?? holding[0]
  const marks = q.partitions.flatMap((p) => (p.watermark === null ? [] : [p.watermark]))
  if (!first || marks.length === 0) return undefined
  const aheadMs = first.watermark === null ? Infinity : Math.max(...marks) - first.watermark
  return aheadMs < 60_000 ? undefined : { holds: first, others: holding.length - 1, aheadMs }
}

/** Which partition decides when the next window closes, and why it is not further; none where there is one only. */
export function windowHolder(q: QueryStatus): { name: string; why: string } | undefined {
  if (q.state !== 'running' || q.partitions.length < 2 || !hasEventTime(q)) return undefined
  const holding = q.partitions.filter(holdsWindows)
  const first = holding.find((p) => p.watermark === null) ?? holding[0]
  if (!first) return undefined
  const why = first.lag > 0 ? `${short(first.lag)} to read` : first.watermark === null ? 'no event time yet' : 'nothing newer'
  return { name: `${first.topic}/${first.partition}`, why }
}

/** A message of the node, with its times in the reader's zone. Times in quotes are data, and stay as they are. */
const inLocalTime = (message: string): string => message.replace(/(?<= )\d{4}-\d\d-\d\dT[\d:.]+Z/g, (time) => localTime(Date.parse(time)))

const manyLate = { rows: 100, share: 0.05 }

/** What needs a hand, and which. */
export function troublesOf(q: QueryStatus): Trouble[] {
  const found: Trouble[] = []
  if (q.state === 'failed') {
    found.push({ level: 'red', text: q.error ?? 'The query failed.', brief: 'failed', remedy: 'Its results stay. Retry goes on from the last checkpoint.', fix: 'retry' })
  }
  const { stale } = q
  if (stale) {
    const age = duration(stale.age_ms)
    const told = stale.reason === 'query_failed' && q.state === 'failed' // the first trouble has the error
    const text = told ? `The result is stale, ${age} old.` : `The result is stale, ${age} old: ${inLocalTime(stale.message)}.`
    found.push({ level: 'amber', text, brief: `stale, ${age} old`, ...(told ? {} : { remedy: `${capital(inLocalTime(stale.advice))}.` }) })
  }
  for (const { reason, message, advice } of q.waiting ?? []) {
    if (stale && (reason === 'source' || message === stale.message)) continue
    const fix = reason === 'partition' && !q.sql && advice.includes('add "idle_timeout"') ? { fix: 'idle_timeout' as const } : {}
    found.push({ level: 'amber', text: capital(message), brief: reason === 'sink' ? 'its sink waits' : reason === 'transaction' ? 'waits for a transaction' : message, remedy: `${capital(advice)}.`, ...fix })
  }
  if ((q.state === 'running' || q.state === 'completed') && allFail(q.rows)) {
    found.push({ level: 'red', text: `No row has come out, and ${count(deadOf(q.rows))} ${deadOf(q.rows) === 1 ? 'has' : 'have'} failed.`, brief: 'every row fails', remedy: 'The dead letters have the reasons.', fix: 'letters' })
  }
  const held = q.waiting?.some((wait) => wait.reason === 'partition') ? undefined : holdingBack(q)
  const brief = held ? `waits for ${held.holds.topic}/${held.holds.partition}` : ''
  if (held && held.holds.lag > 0) {
    found.push({ level: 'amber', text: `Windows wait for ${named(held.holds)}, which has ${plural(held.holds.lag, 'record')} to be read.`, brief, remedy: 'They close as it catches up.' })
  } else if (held) {
    const more = held.others > 0 ? ` and ${plural(held.others, 'other')}` : ''
    const why =
      held.holds.watermark === null
        ? `Windows wait for ${named(held.holds)}${more}: no records, so no event time.`
        : `Windows after ${localTime(held.holds.watermark)} wait for ${named(held.holds)}: it is ${duration(held.aheadMs)} behind the furthest and has no more records.`
    found.push({ level: 'amber', text: why, brief, remedy: `Add "idle_timeout" to the ${q.sql ? 'table in "tables"' : 'source'} to pass over silent partitions.`, ...(q.sql ? {} : { fix: 'idle_timeout' as const }) })
  }
  if (q.state === 'running' && q.rows.late >= manyLate.rows && q.rows.late >= manyLate.share * q.rows.in) {
    const setting = q.partitions.every((p) => p.follows_log_time) ? 'max_delay' : 'max_out_of_orderness'
    const remedy = `A larger ${q.sql ? `${setting} of the table` : `"${setting}" in the source`} lets the query wait for them.`
    found.push({ level: 'amber', text: `${count(q.rows.late)} of ${plural(q.rows.in, 'row')} were late, and are missing from the results.`, brief: `${percent(q.rows.late / q.rows.in)} of rows late`, remedy, fix: 'late', advances: true })
  }
  if (q.state_warning) {
    found.push({ level: 'amber', text: `${capital(q.state_warning)}.`, brief: 'close to a limit', remedy: 'The plan of the query shows which operator has the state.', advances: true })
  }
  return found
}

/** The text of a spec with idle_timeout in each source that lacks it. */
export const withIdleTimeout = (text: string): string =>
  text.replace(/("(?:source|left|right)"\s*:\s*)(\{|\[(?:[^[\]]|\[[^[\]]*\])*\])/g, (all: string, name: string, value: string, at: number) => {
    const rest = text.slice(at + all.length)
    const lacks = (inside: string): boolean => !/^[^{}]*"(?:idle_timeout|max_delay|query)"\s*:/.test(inside)
    if (value === '{') return lacks(rest) ? `${all}${/^\s*/.exec(rest)?.[0] ?? ''}"idle_timeout": "30s",` : all
    // The entries of a union are the objects that have a topic.
    return name + value.replace(/\{(\s*)(?=[^{}]*"topic"\s*:)/g, (open: string, space: string, from: number) => (lacks(value.slice(from + 1)) ? `{${space}"idle_timeout": "30s",${space}` : open))
  })
