import { call } from './api/client'
import type { Json, JsonObject } from './api/json'
import type { components } from './api/schema'
import { may, type Scope } from './session'
import { bytes, count, duration, plural, sentence, short } from './ui/format'

export type Source = components['schemas']['SourceStatus']
export type SourceTable = Source['tables'][number]

export const isKafka = ({ kind }: { kind: string }): boolean => kind === 'kafka'

/** What a source or a connection follows. Its plural is the member of the spec that lists them. */
export const nounOf = (s: { kind: string }): string => (isKafka(s) ? 'topic' : 'table')

/** A token needs one of these scopes to see a source. */
export const sourceScopes: Scope[] = ['admin', 'consume', 'query']

export async function loadSources(signal: AbortSignal): Promise<Source[]> {
  return sourceScopes.some((scope) => may(scope)) ? (await call('get', '/sources', { signal })).sources : []
}

/** Something about a source that needs a hand, in full and in a few words. */
export type SourceTrouble = { level: 'red' | 'amber'; text: string; brief: string }

export const stoppedOf = (s: Source): SourceTable[] => s.tables.filter((table) => table.state === 'stopped')

/** What needs a hand, the worst first. */
export function troublesOfSource(s: Source): SourceTrouble[] {
  const found: SourceTrouble[] = []
  if (s.error) found.push({ level: 'red', text: sentence(s.error), brief: 'fails and retries' })
  const stopped = stoppedOf(s)
  for (const { name, reason = '' } of stopped) found.push({ level: 'red', text: sentence(`The ${nounOf(s)} ${name} has stopped: ${reason}`), brief: `${plural(stopped.length, nounOf(s))} stopped` })
  // The node repeats the reason of each stopped table as a warning.
  const others = (s.warnings ?? []).filter((warning) => !stopped.some(({ reason }) => reason && warning.includes(reason)))
  for (const warning of others) found.push({ level: 'amber', text: sentence(warning), brief: plural(others.length, 'warning') })
  if (s.waiting) found.push({ level: 'amber', text: sentence(s.waiting), brief: isKafka(s) ? 'waits' : 'waits for the database' })
  return found
}

/** The state whose shape and colour a source has: one of those of queries. */
export function lookOf(s: Source): string {
  const [worst] = troublesOfSource(s)
  return !worst ? 'running' : worst.level === 'red' ? 'failing' : 'waiting'
}

/** The share of a copy that is done. It stays below 1, because the number of rows is an estimate. */
export const shareOf = (copied: number, estimated: number): number | undefined => (estimated > 0 ? Math.min(0.99, copied / estimated) : undefined)

/** How far the tables are that have yet to be copied. The figures of a table that waits may be those of its last copy. */
export function copyOf(s: Source): { copied: number; share: number | undefined } {
  const open = s.tables.filter((table) => table.state === 'waiting' || table.state === 'copying')
  const copied = open.reduce((sum, table) => sum + (table.state === 'copying' ? table.rows_copied : 0), 0)
  return { copied, share: shareOf(copied, open.reduce((sum, table) => sum + (table.rows_estimated ?? 0), 0)) }
}

export function tablesOf(s: Source): string {
  const following = s.tables.filter((table) => table.state === 'following').length
  return following === s.tables.length ? plural(following, nounOf(s)) : `${count(following)} of ${plural(s.tables.length, nounOf(s))}`
}

/** How many offsets the topics are behind Kafka, if that is known of any. */
function lagOffsetsOf(s: Source): number | undefined {
  const lags = s.tables.flatMap(({ lag }) => lag ?? [])
  return lags.length > 0 ? lags.reduce((sum, lag) => sum + lag) : undefined
}

export function lagOfSource(s: Source): string {
  const offsets = lagOffsetsOf(s)
  if (offsets !== undefined && s.state !== 'retrying') return plural(offsets, 'offset')
  const { database } = s
  return !database?.slot ? '–' : database.lag_ms === 0 ? bytes(database.lag_bytes) : `${bytes(database.lag_bytes)} · ${duration(database.lag_ms)}`
}

/** What a source does at present, in a few words. */
export function doingOf(s: Source): string {
  const [worst] = troublesOfSource(s)
  if (s.state === 'paused') return s.database?.slot ? `paused, retains ${bytes(s.database.retained_bytes)}` : s.state
  if (s.state === 'deleting') return 'waits to be deleted'
  if (worst) return worst.brief
  if (s.state === 'copying') return `copying: ${short(copyOf(s).copied)} rows`
  const offsets = lagOffsetsOf(s) ?? 0
  if (offsets >= 1000) return `${short(offsets)} offsets behind`
  const lagMs = s.database?.lag_ms ?? 0
  return s.state === 'following' && lagMs >= 1000 ? `${duration(lagMs)} behind` : s.state
}

const specOf = (s: Source) => s.spec as JsonObject

/** The elements of "tables" or "topics" in the spec. The status has their tables first and in the same order, and then those of "schemas". */
export const entriesOf = (s: Source) => specOf(s)[`${nounOf(s)}s`] as Json[]
export const withTables = (s: Source, tables: Json[]): JsonObject => ({ ...specOf(s), [`${nounOf(s)}s`]: tables })

/** The spec without a table. If the source follows schemas, the table is left out of these too, or it would come back with all of its columns. */
export function withoutTable(s: Source, table: SourceTable): JsonObject {
  const spec = withTables(s, entriesOf(s).filter((_entry, i) => s.tables[i]?.topic !== table.topic))
  if (!('schemas' in spec)) return spec
  const except = Array.isArray(spec['except']) ? spec['except'] : []
  return { ...spec, except: [...new Set([...except, table.name, table.renamed_to ?? table.name])] }
}

/** Whether the token has the scope admin for a source, that is for all topics that it can have. */
export const mayManage = (source: string): boolean => may('admin', `${source}.`)
