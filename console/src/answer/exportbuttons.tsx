import { useEffect, useRef, useState } from 'preact/hooks'
import type { Json } from '../api/json'
import { count, plural } from '../ui/format'
import { tell, tellFailure, tellWarning } from '../ui/parts'
import { download, fileOf, type FileKind } from './export'

const mostRows = 200_000 // a browser holds them all in memory

/** Saves all rows that pages() gives, however many are shown. `command` reads more than a browser can hold. `note` says what is easily mistaken about the file. */
export function ExportButtons({ name, pages, command, note, columns }: { name: string; columns?: string[]; command: string; note?: string | undefined; pages: (signal: AbortSignal) => AsyncIterable<Json[]> | Json[][] }) {
  const [read, setRead] = useState<number>()
  const stop = useRef<AbortController | undefined>(undefined)
  useEffect(() => () => stop.current?.abort(), [])
  const save = async (kind: FileKind) => {
    const own = (stop.current = new AbortController())
    const rows: Json[] = []
    setRead(0)
    try {
      for await (const page of pages(own.signal)) {
        rows.push(...page)
        setRead(rows.length)
        if (rows.length >= mostRows) break
      }
      download(name, fileOf(rows, kind, columns), kind)
      const saved = rows.length >= mostRows ? `The first ${count(rows.length)} rows are saved. The client reads all: ${command}` : `${plural(rows.length, 'row')} saved`
      if (note === undefined) tell(saved)
      else tellWarning(`${saved}. ${note}`)
    } catch (error) {
      if (!own.signal.aborted) tellFailure(error)
    }
    setRead(undefined)
  }
  if (read !== undefined) {
    return (
      <button type="button" class="plain" onClick={() => stop.current?.abort()}>
        Stop after {plural(read, 'row')}
      </button>
    )
  }
  return (
    <>
      {(['csv', 'ndjson'] as const).map((kind) => (
        <button key={kind} type="button" class="plain" title={`Save all rows as ${kind.toUpperCase()}`} onClick={() => void save(kind)}>
          {kind.toUpperCase()}
        </button>
      ))}
    </>
  )
}
