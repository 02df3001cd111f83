import type { QueryStatus } from '../api/client'
import { isObject, type Json, type JsonObject } from '../api/json'

/** How the values of several groups become one line. */
export type Together = 'sum' | 'greatest' | 'least' | 'median'

/** What the members of the rows are, of a query whose rows replace each other. */
export type Shape = {
  /** The member with the start of the window, and that with its end; '' where rows have none. */
  start: string
  end: string
  groups: string[]
  /** Empty if the rows are those of a table. */
  aggregates: string[]
  /** Windows begin whenever a group does. */
  sessions: boolean
  together: (member: string) => Together
  /** A window without a row of a group has nothing to count, so the number is 0. */
  zero: (member: string) => boolean
}

const expression = (value: Json | undefined): string => (typeof value === 'string' ? value.trim() : '')

/** The aggregates by their names, as far as they are a single function. */
function functionsOf(aggregate: Json | undefined): Map<string, string> {
  const named = isObject(aggregate) ? Object.entries(aggregate).map(([name, text]) => [name, /^(\w+)\([^()]*\)$/.exec(expression(text))?.[1] ?? ''] as const) : []
  const listed = Array.isArray(aggregate) ? aggregate.flatMap((one) => (isObject(one) ? [[expression(one['as']), expression(one['fn'])] as const] : [])) : []
  return new Map([...named, ...listed])
}

const together: Record<string, Together> = { count: 'sum', count_if: 'sum', sum: 'sum', max: 'greatest', max_all: 'greatest', min: 'least', min_all: 'least' }

/** The shape of rows whose groups and aggregates are not known. */
export const tableShape: Shape = { start: '', end: '', groups: [], aggregates: [], sessions: false, together: () => 'median', zero: () => false }

/** Undefined for a query that gives rows one after the other: it has neither groups nor a table. */
export function shapeOf(spec: JsonObject, isTable: boolean): Shape | undefined {
  if (!('aggregate' in spec || 'group_by' in spec)) return isTable ? tableShape : undefined
  const { select } = spec
  // With "select" a member has another name, or is left out.
  const nameOf = (inner: string): string => (isObject(select) ? (Object.entries(select).find(([, text]) => expression(text) === inner)?.[0] ?? '') : inner)
  const by = (Array.isArray(spec['group_by']) ? spec['group_by'] : []).flatMap((group) => (isObject(group) ? Object.keys(group) : [expression(group)]))
  const functions = functionsOf(spec['aggregate'])
  const windowed = 'window' in spec
  const whole = !('having' in spec || 'top' in spec) // otherwise rows may be left out
  const functionOf = (member: string): string => functions.get((isObject(select) ? /^(?:round\()?(\w+)/.exec(expression(select[member]))?.[1] : member) ?? '') ?? ''
  return {
    start: windowed ? nameOf('window_start') : '',
    end: windowed ? nameOf('window_end') : '',
    groups: by.map(nameOf).filter(Boolean),
    aggregates: isObject(select) ? Object.keys(select).filter((name) => functionOf(name) !== '') : [...functions.keys()],
    sessions: isObject(spec['window']) && 'session' in spec['window'],
    together: (member) => together[functionOf(member)] ?? 'median',
    zero: (member) => whole && /^count(_if)?$/.test(functionOf(member)),
  }
}

/** Like shapeOf, for a query with SQL. The node says what each column is. */
export function shapeOfSql({ columns, window }: NonNullable<QueryStatus['sql']>, changes: boolean): Shape | undefined {
  if (!columns.some(({ role }) => role)) return shapeOf({}, changes)
  const having = (role: string): string[] => columns.filter((column) => column.role === role).map(({ name }) => name)
  return {
    start: having('window_start')[0] ?? '',
    end: having('window_end')[0] ?? '',
    groups: having('group'),
    aggregates: columns.filter(({ role = '' }) => !/^(group|window_)/.test(role)).map(({ name }) => name),
    sessions: window === 'session',
    together: (member) => together[columns.find(({ name }) => name === member)?.role ?? ''] ?? 'median',
    zero: () => false, // HAVING may have left the row out
  }
}
