import { Exact, inlineJson, isObject, memberOf, type Json } from '../api/json'
import { exactTime } from '../ui/format'
import { columnsOf, hasTimes } from '../ui/rows'

export type FileKind = 'csv' | 'ndjson'

// A spreadsheet would evaluate a text like =1+1, so it gets an apostrophe in front. These rules are those of
// codecs/recordfile, which writes the files of the command and removes the apostrophe when it reads them.
const guarded = (cell: string): string => (/^'*[=+\-@\t\r]/.test(cell) ? `'${cell}` : cell)
const heading = (name: string): string => (/^@[\p{L}\p{Nd}_.-]*$/u.test(name) ? name : guarded(name)) // @timestamp calls no function

const text = (value: Json | undefined): string => (value === undefined || value === null ? '' : typeof value === 'string' ? guarded(value) : value instanceof Exact ? value.text : inlineJson(value))
const quoted = (cell: string): string => (/[",\r\n]|^\s|^\\\.$/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell)
const line = (cells: string[]): string => `${cells.map(quoted).join(',') || '""'}\r\n` // readers skip blank lines

/** The rows as the text of a file. Numbers keep all their digits. CSV is for people, so its times are not numbers, unless its columns are declared. */
export function fileOf(rows: Json[], kind: FileKind, declared?: string[]): string {
  if (kind === 'ndjson') return rows.map((row) => `${inlineJson(row)}\n`).join('')
  const columns = declared ?? columnsOf(rows, Infinity)
  const times = new Set(columns.filter((name) => !declared && hasTimes(name, rows)))
  const cell = (name: string, value: Json | undefined) => (typeof value === 'number' && times.has(name) ? exactTime(value) : text(value))
  const lines = rows.map((row) => (isObject(row) ? columns.map((name) => cell(name, memberOf(row, name))) : [text(row)]))
  return [columns.length > 0 ? columns.map(heading) : ['value'], ...lines].map(line).join('')
}

/** Hands a file to the browser's downloads. */
export function download(name: string, content: string, kind: FileKind): void {
  const link = document.createElement('a')
  link.href = URL.createObjectURL(new Blob([content], { type: kind === 'csv' ? 'text/csv' : 'application/x-ndjson' }))
  link.download = `${name}.${kind}`
  link.click()
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000)
}
