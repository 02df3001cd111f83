import { Exact, inlineJson, isObject, type Json, type JsonObject } from '../api/json'
import type { Shape, Together } from './shape'
import { isTimestamp, shortTimes } from '../ui/format'

/** Rows by the start of their window, then by their group. */
export type Windows = Map<number, Map<string, JsonObject>>

/** What the values on a time axis are. 'clock' and 'hour' are times of day without a date. */
export type TimeUnit = 'instant' | 'zoneless' | 'day' | 'month' | 'year' | 'clock' | 'hour'

export const numberOf = (value: Json | undefined): number | null => (typeof value === 'number' ? value : value instanceof Exact ? Number(value.text) : null)

/** The bound of a window in milliseconds. SQL writes it as a text. */
export const boundOf = (value: Json | undefined): number | null => (typeof value === 'string' && Number.isFinite(Date.parse(value)) ? Date.parse(value) : numberOf(value))

/** What people call a group. */
export const labelOf = (row: JsonObject, groups: string[]): string =>
  groups.map((name) => (isTimestamp(row[name]) ? shortTimes(row[name]) : typeof row[name] === 'string' ? row[name] : row[name] === undefined || row[name] === null ? 'none' : inlineJson(row[name]))).join(' · ') || (groups.length > 0 ? '""' : 'all rows')

/** Adds rows in the order of the results: a later row of the same window and group takes the place of the earlier one. */
export function addRows(windows: Windows, rows: Json[], shape: Shape): void {
  for (const row of rows) {
    const start = isObject(row) ? boundOf(row[shape.start]) : null
    if (start === null || !isObject(row)) continue
    const window = windows.get(start) ?? new Map<string, JsonObject>()
    if (row['withdrawn'] === true) window.delete(labelOf(row, shape.groups))
    else window.set(labelOf(row, shape.groups), row)
    if (window.size > 0) windows.set(start, window)
    else windows.delete(start)
  }
}

/** The members with numbers that are neither a group nor a time. */
export function valuesOf(rows: Iterable<JsonObject>, shape: Shape): string[] {
  const taken = new Set([...shape.groups, shape.start, shape.end])
  const names = new Set<string>()
  for (const row of rows) for (const [name, value] of Object.entries(row)) if (!taken.has(name) && numberOf(value) !== null) names.add(name)
  return [...names]
}

/** A line of the plot; its values stand beside the starts of the windows. `stored` has them as they are in the row of a window, if there is one. */
export type Line = { label: string; closed: (number | null)[]; open: (number | null)[]; before: (number | null)[]; stored: (start: number) => Json | undefined }
/** `fromZero` says that heights can be compared with each other. `towering` labels a sum of other groups that would flatten the real lines. `irregular` times have no step, so lines have no gaps. */
export type Plotted = { starts: number[]; lines: Line[]; stepMs: number; irregular: boolean; fromZero: boolean; towering: string | undefined }

export const mostLines = 7

function combine(values: number[], how: Together): number | null {
  if (values.length === 0) return null
  if (how === 'sum') return values.reduce((sum, value) => sum + value, 0)
  const sorted = values.sort((a, b) => a - b)
  return sorted[how === 'greatest' ? sorted.length - 1 : how === 'least' ? 0 : sorted.length >> 1]!
}

const restOf = { sum: 'the other #, summed', greatest: 'the greatest of the other #', least: 'the least of the other #', median: 'the median of the other #' }

/** The distance of neighbouring windows; 0 where there is only one. */
function stepOf(starts: number[]): number {
  let step = 0
  for (let i = 1; i < starts.length; i++) if (step === 0 || starts[i]! - starts[i - 1]! < step) step = starts[i]! - starts[i - 1]!
  return step
}

/** The first and the last of the steps without any row stand for all of them. Steps such as months differ a little in length. */
const emptyBetween = (from: number, to: number, stepMs: number): number[] => (to - from < 2.5 * stepMs ? [(from + to) / 2] : [from + stepMs, to - stepMs])

/**
 * The lines of a member: one for each of the largest groups, and one for all others. `most` is how many windows are
 * drawn, and `agoMs` how far back the values are that each is compared with, 0 for none.
 */
export function plotted(closed: Windows, open: Windows, shape: Shape, member: string, most: number, agoMs: number): Plotted {
  const all = [...new Set([...closed.keys(), ...open.keys()])].sort((a, b) => a - b)
  const stepMs = stepOf(all)
  const shown = all.slice(-most)
  const gaps = shown.map((start, i) => i > 0 && start - shown[i - 1]! > 1.5 * stepMs)
  const irregular = shape.start === '' && 2 * gaps.filter(Boolean).length >= shown.length
  const starts = shown.flatMap((start, i) => (gaps[i] && !shape.sessions && !irregular ? [...emptyBetween(shown[i - 1]!, start, stepMs), start] : [start]))
  const absent = shape.zero(member) && !shape.sessions ? 0 : null
  const valueAt = (windows: Windows, start: number, group: string) => numberOf(windows.get(start)?.get(group)?.[member])
  const orAbsent = (value: number | null) => value ?? absent
  const sizes = new Map<string, number>()
  for (const start of shown)
    for (const windows of [closed, open]) for (const group of windows.get(start)?.keys() ?? []) sizes.set(group, (sizes.get(group) ?? 0) + Math.abs(valueAt(windows, start, group) ?? 0))
  const ranked = [...sizes].sort((a, b) => b[1] - a[1] || (a[0] < b[0] ? -1 : 1)).map(([group]) => group)
  const own = ranked.length <= mostLines + 1 ? ranked : ranked.slice(0, mostLines)
  const rest = ranked.slice(own.length)
  const how = shape.together(member)
  const groups: [string, (windows: Windows, start: number) => number | null][] = own.map((group) => [group, (windows, start) => valueAt(windows, start, group)])
  const others = (windows: Windows, start: number) => [...(windows.get(start) ?? [])].flatMap(([group, row]) => (own.includes(group) ? [] : (numberOf(row[member]) ?? [])))
  if (rest.length > 0) groups.push([restOf[how].replace('#', String(rest.length)), (windows, start) => combine(others(windows, start), how)])
  const opened = Math.min(...open.keys())
  const known = all[0] ?? 0 // what was before has not been read
  const lines = groups.map(([label, at], i): Line => {
    const done = starts.map((start) => (start >= opened ? null : orAbsent(at(closed, start))))
    const filling = starts.map((start) => (start >= opened ? orAbsent(at(open, start)) : null))
    // The dashed part begins at the last closed window.
    const first = filling.findIndex((value) => value !== null)
    if (first > 0 && !shape.sessions) filling[first - 1] = done[first - 1] ?? null
    const stored = (start: number) => (i < own.length ? (start >= opened ? open : closed).get(start)?.get(label)?.[member] : undefined)
    return { label, stored, closed: done, open: filling, before: agoMs === 0 ? [] : starts.map((start) => (start - agoMs >= known && start - agoMs < opened ? orAbsent(at(closed, start - agoMs)) : null)) }
  })
  const peaks = lines.map((line) => Math.max(0, ...[...line.closed, ...line.open].map((value) => Math.abs(value ?? 0))))
  const towers = rest.length > 0 && how === 'sum' && peaks.at(-1)! > 1.5 * Math.max(...peaks.slice(0, -1))
  return { starts, lines, stepMs, irregular, fromZero: how === 'sum', towering: towers ? lines.at(-1)!.label : undefined }
}
