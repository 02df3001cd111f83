import type { ComponentChildren } from 'preact'
import { useMemo } from 'preact/hooks'
import { Exact, inlineJson, isObject, memberOf, type Json } from '../api/json'
import { isTimestamp, shortTimes } from './format'
import { Time } from './parts'
import { Scroll } from './scroll'

const earliestTime = Date.UTC(1990)
const latestTime = Date.UTC(2100)
const timeName = /time|date|stamp|when|(^|_)(ts|at|ms|start|end|since|until)$/i
const camelTimeName = /[a-z](At|Ts|Ms|Start|End)$/

/**
 * Whether a column has times in milliseconds. Article numbers and amounts can be as large, so its
 * name has to say so, or all its values have to be whole seconds.
 */
export function hasTimes(name: string, rows: Json[]): boolean {
  const values = rows.flatMap((row) => (isObject(row) && typeof row[name] === 'number' ? [row[name]] : []))
  const named = timeName.test(name) || camelTimeName.test(name)
  return values.length > 0 && values.every((value) => Number.isInteger(value) && value >= earliestTime && value <= latestTime && (named || value % 1000 === 0))
}

/** Whether a column without a declared type has only timestamps as the node writes them. */
const hasTimestamps = (name: string, rows: Json[]): boolean =>
  rows.some((row) => isObject(row) && isTimestamp(row[name])) && rows.every((row) => !isObject(row) || isTimestamp(row[name]) || (row[name] ?? null) === null)

const longestText = 400 // of a cell

export function Value({ value, isTime }: { value: Json | undefined; isTime?: boolean | undefined }) {
  if (value === undefined) return null
  if (value === null) return <span class="null">null</span>
  if (isTime && typeof value === 'number') return <Time ms={value} raw />
  if (isNumber(value)) return <>{inlineJson(value)}</>
  const written = typeof value === 'string' ? value : inlineJson(value)
  const text = isTime ? shortTimes(written) : written
  const shown = text.length > longestText ? `${text.slice(0, longestText)}…` : text
  return text.length > 50 ? <span title={shown}>{shown}</span> : <>{text}</>
}

const isNumber = (value: Json | undefined): boolean => typeof value === 'number' || value instanceof Exact

/** The members of the rows in the order in which they first come. */
export function columnsOf(rows: Json[], most = 60): string[] {
  const names = new Set<string>()
  for (const row of rows) if (isObject(row)) for (const name of Object.keys(row)) if (names.size < most) names.add(name)
  return [...names]
}

/** Which column the rows are sorted by, and what a click on another does. */
export type Sort = { by: string; descending: boolean; choose: (column: string) => void }
export type Lead = { title: string; cell: (index: number) => ComponentChildren; right?: boolean; wrap?: boolean }

type TableProps = {
  rows: Json[]
  label: string
  lead?: Lead[]
  keyOf?: (index: number) => string | number
  pick?: (index: number) => void
  picked?: number | undefined
  sort?: Sort
  /** The columns by their members, if the rows have declared ones. Their numbers are never shown as times. */
  declared?: ReadonlyMap<string, { name: string; type: string }>
}

const roomyColumn = 220 // pixels; a few columns that are spread over a whole page are hard to read together

/** Rows as a table of their members. Rows that are no objects have one column. */
export function RowTable(props: TableProps) {
  const { rows, lead = [], pick, sort, declared } = props
  const columns = useMemo(() => (declared ? [...declared.keys()] : columnsOf(rows)), [rows, declared])
  const isTime = (name: string): boolean => (declared ? declared.get(name)!.type.startsWith('time') : hasTimes(name, rows) || hasTimestamps(name, rows))
  const times = useMemo(() => new Set(columns.filter(isTime)), [rows, columns])
  const numeric = useMemo(() => new Set(columns.filter((name) => !times.has(name) && rows.some((row) => isObject(row) && isNumber(row[name])))), [rows, columns])
  const few = lead.length === 0 && numeric.size > 0 && columns.length <= 3
  const plain = rows.some((row) => !isObject(row))
  return (
    <Scroll label={props.label} tall>
      <table style={few ? { width: `min(100%, ${columns.length * roomyColumn}px)` } : {}}>
        <thead>
          <tr>
            {lead.map(({ title, right }) => (
              <th key={title} class={right ? 'right' : ''} scope="col">
                {title}
              </th>
            ))}
            {columns.map((name) => (
              <th key={name} class={numeric.has(name) ? 'right' : ''} scope="col" aria-sort={sort?.by === name ? (sort.descending ? 'descending' : 'ascending') : undefined}>
                {sort ? (
                  <button type="button" class="plain sort" onClick={() => sort.choose(name)}>
                    {name}
                    <span aria-hidden="true">{sort.by === name ? (sort.descending ? ' ↓' : ' ↑') : ''}</span>
                  </button>
                ) : (
                  (declared?.get(name)?.name ?? name)
                )}
                {declared && <span class="type">{declared.get(name)?.type}</span>}
              </th>
            ))}
            {plain && <th scope="col">value</th>}
          </tr>
        </thead>
        <tbody>
          {rows.map((row, index) => (
            <tr
              key={props.keyOf?.(index) ?? index}
              class={pick ? 'pick' : ''}
              aria-selected={pick ? props.picked === index : undefined}
              onClick={pick && (() => pick(index))}
            >
              {lead.map(({ title, cell, right, wrap }) => (
                <td key={title} class={`cell${right ? ' right' : ''}${wrap ? ' wrap' : ''}`}>
                  {cell(index)}
                </td>
              ))}
              {columns.map((name) => {
                const value = isObject(row) ? memberOf(row, name) : undefined
                return (
                  <td key={name} class={`cell${numeric.has(name) ? ' right' : ''}${isNumber(value) ? ' digits' : ''}${typeof value === 'object' && value !== null && !(value instanceof Exact) ? ' text' : ''}`}>
                    <Value value={value} isTime={times.has(name)} />
                  </td>
                )
              })}
              {plain && <td class="cell text">{isObject(row) ? null : <Value value={row} />}</td>}
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  )
}
