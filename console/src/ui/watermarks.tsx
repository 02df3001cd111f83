import { useState } from 'preact/hooks'
import type { QueryProgress } from '../api/client'
import { holdsWindows } from '../queries'
import { count } from './format'
import { Time } from './parts'

const shownAtFirst = 8

/** How far event time has come in each partition; the one that holds the windows is marked, in amber if it delays them. */
export function Watermarks({ partitions, windowed, delays }: { partitions: QueryProgress[]; windowed: boolean; delays: boolean }) {
  const [all, setAll] = useState(false)
  const marks = partitions.flatMap((p) => (p.watermark === null ? [] : [p.watermark]))
  const least = Math.min(...marks)
  const span = Math.max(...marks) - least
  // The furthest behind first: it decides when windows close.
  const ordered = [...partitions].sort((a, b) => (a.watermark ?? -Infinity) - (b.watermark ?? -Infinity) || a.partition - b.partition)
  const topics = new Set(partitions.map((p) => p.topic)).size
  return (
    <>
      <ol class="marks">
        {(all ? ordered : ordered.slice(0, shownAtFirst)).map((p) => {
          const holds = windowed && holdsWindows(p) && partitions.length > 1
          const reach = p.watermark === null ? 0 : span === 0 ? 100 : 6 + (94 * (p.watermark - least)) / span
          const word = holds ? 'holds windows' : p.idle ? 'idle, passed over' : ''
          return (
            <li key={`${p.topic}/${p.partition}`} class={holds && delays ? 'holds' : ''} style={{ display: 'contents' }}>
              <span class="small nowrap">
                {topics > 1 ? `${p.topic}/` : ''}
                {p.partition}
              </span>
              <span class={`track${holds && delays ? ' holds' : ''}`}>{p.watermark !== null && <span class="reach" style={{ width: `${reach}%` }} />}</span>
              <span class="when">
                {p.watermark === null ? <span class="quiet">no event time yet</span> : <Time ms={p.watermark} />}
                {p.lag > 0 && ` · ${count(p.lag)} to read`}
                {word !== '' && ' · '}
                {word !== '' && <span class={holds && delays ? 'state waiting' : 'quiet'}>{word}</span>}
              </span>
            </li>
          )
        })}
      </ol>
      {ordered.length > shownAtFirst && (
        <button type="button" class="plain" onClick={() => setAll(!all)}>
          {all ? 'Show the slowest only' : `Show all ${ordered.length} partitions`}
        </button>
      )}
    </>
  )
}
