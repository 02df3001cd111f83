import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { call, type QueryStatus } from '../api/client'
import { inlineJson, type Json, type JsonObject } from '../api/json'
import { useLive } from '../live'
import { route, setParams } from '../route'
import { count, figure, plural } from '../ui/format'
import { Later } from '../ui/later'
import { NoRows } from '../ui/norows'
import { Panel, Problem, Time } from '../ui/parts'
import { LatestRows } from './latest'
import { Closed } from './load'
import type { PlotProps } from './plot'
import type { Shape } from './shape'
import { addRows, boundOf, numberOf, plotted, valuesOf, type Plotted, type Windows } from './windows'

const plot = () => import('./plot').then((module) => module.Plot)
const choices = [100, 500, 2000]

/** What a query with groups says: its windows over time, or its groups side by side, and the newest row of each group. */
export function Answer({ query, shape }: { query: QueryStatus; shape: Shape }) {
  return (
    <>
      {shape.start !== '' && <OverTime query={query} shape={shape} />}
      <LatestRows query={query} shape={shape} />
    </>
  )
}

const dayMs = 86_400_000

/** The usual span to compare with, for windows of this length. */
function spanBefore(stepMs: number): [ms: number, name: string] | undefined {
  if (stepMs === 0 || stepMs >= 7 * dayMs) return undefined
  return stepMs < dayMs ? [dayMs, 'the day before'] : [7 * dayMs, 'the week before']
}

function OverTime({ query, shape }: { query: QueryStatus; shape: Shape }) {
  const { params } = route.value
  const most = choices.find((choice) => String(choice) === params.get('windows')) ?? choices[0]!
  const comparing = params.has('compare')
  const closed = useRef<Closed | undefined>(undefined)
  const read = useRef(-1)
  const live = useLive(
    async (signal) => {
      // The results are read again only when there are more.
      if (!closed.current || read.current !== query.rows.out) {
        const began = query.rows.out
        closed.current ??= new Closed(shape)
        await closed.current.read(query, most + (comparing ? most : 0), signal)
        read.current = began
      }
      const open: Windows = new Map()
      let refused: unknown
      if (query.state !== 'completed') {
        const answer = await call('get', '/queries/{query}/open', { path: { query: query.name }, query: { limit: 1000 }, signal }).catch((error: unknown) => void (refused = error))
        if (answer) addRows(open, answer.rows as Json[], shape)
      }
      return { closed: closed.current.windows, open, refused }
    },
    `answer/${query.name}/${query.created_ms}/${query.results_from ?? 0}/${most}/${comparing}`,
    1000,
  )
  useEffect(() => {
    read.current = -1 // more windows may be needed
  }, [most, comparing])
  const data = live.data ?? live.old
  if (!data) return live.error === undefined ? <Panel title="Windows">Loading…</Panel> : <Problem error={live.error} />
  if (data.closed.size + data.open.size === 0) return <NoRows query={query} panel />
  const newest = [...data.closed.values()].slice(-20).concat([...data.open.values()])
  const values = valuesOf(newest.flatMap((groups) => [...groups.values()]), shape)
  if (values.length === 0) return null
  const member = values.find((name) => name === params.get('of')) ?? values[0]!
  const step = plotted(data.closed, data.open, shape, member, 2, 0).stepMs
  const before = shape.sessions ? undefined : spanBefore(step)
  const drawn = plotted(data.closed, data.open, shape, member, most, comparing && before ? before[0] : 0)
  return (
    <Panel
      title={<Choice label="Aggregate" options={values.map((name) => [name, name])} chosen={member} choose={(of) => setParams({ of })} />}
      end={
        <>
          {before && (
            <button type="button" aria-pressed={comparing} onClick={() => setParams({ compare: comparing ? undefined : '1' })}>
              Compare with {before[1]}
            </button>
          )}
          <Choice label="Windows" options={choices.map((choice) => [String(choice), count(choice)])} chosen={String(most)} choose={(windows) => setParams({ windows })} after="windows" />
        </>
      }
    >
      {live.error !== undefined && <Problem error={live.error} />}
      <Drawn drawn={drawn} dots={shape.sessions} name={`${member} of ${query.name}`} before={comparing ? before : undefined} closed={data.closed} open={data.open} end={shape.end} />
      {query.rows.out === 0 && <NoRows query={query} />}
    </Panel>
  )
}

/** A few choices side by side, of which one counts. */
function Choice(props: { label: string; options: [string, string][]; chosen: string; choose: (value: string) => void; after?: string }) {
  return (
    <span class="choice" role="group" aria-label={props.label}>
      {props.options.map(([value, text]) => (
        <button key={value} type="button" aria-pressed={value === props.chosen} onClick={() => props.choose(value)}>
          {text}
        </button>
      ))}
      {props.after !== undefined && <span class="quiet small">{props.after}</span>}
    </span>
  )
}

/** The plot, and under it the values of the window at the pointer or, without one, the newest. */
function Drawn({ drawn, dots, name, before, closed, open, end }: { drawn: Plotted; dots: boolean; name: string; before: [ms: number, name: string] | undefined; closed: Windows; open: Windows; end: string }) {
  const [at, setAt] = useState<number>()
  const [chosen, setChosen] = useState<ReadonlyMap<string, boolean>>(new Map()) // whether the reader wants a line drawn
  const { starts, lines, towering } = drawn
  const hidden = useMemo(() => new Set(lines.map((line) => line.label).filter((label) => !(chosen.get(label) ?? label !== towering))), [drawn, chosen])
  const index = at === undefined || at >= starts.length ? starts.length - 1 : at
  const start = starts[index]!
  const row = [...(open.get(start) ?? closed.get(start) ?? new Map<string, JsonObject>()).values()][0]
  const until = boundOf(row?.[end]) ?? start
  const toggle = (label: string) => setChosen(new Map(chosen).set(label, hidden.has(label)))
  const props: PlotProps = { plotted: drawn, hidden, dots, point: setAt, label: `${name}: ${plural(lines.length, 'line')} over ${plural(starts.length, 'window')}` }
  return (
    <>
      <Later<PlotProps> load={plot} props={props} />
      <div class="legend">
        <span class="when">
          <Time ms={start} />
          {until > start && (
            <>
              {' to '}
              <Time ms={until} />
            </>
          )}
          {open.has(start) && <span class="open"> still open</span>}
        </span>
        {lines.map((line, i) => (
          <button key={line.label} type="button" class="plain" aria-pressed={!hidden.has(line.label)} onClick={() => toggle(line.label)}>
            <i class="key" style={{ background: `var(--series-${i})` }} aria-hidden="true" />
            <span class="group">{line.label}</span> <b>{shown(line.closed[index] ?? line.open[index], line.stored(start))}</b>
            {before !== undefined && <span class="quiet">{shown(line.before[index], line.stored(start - before[0]))}</span>}
          </button>
        ))}
      </div>
      {towering !== undefined && !chosen.has(towering) && <p class="quiet small">The sum of the other groups is not drawn, because it would flatten these lines. Choose it above to draw it.</p>}
      {before !== undefined && <p class="quiet small">Dotted lines, and the second numbers: the same time {before[1]}.</p>}
    </>
  )
}

/** A value of a line: with all its digits if a row has it, and rounded if it combines several groups. */
function shown(drawn: number | null | undefined, stored: Json | undefined): string {
  return drawn == null ? '–' : numberOf(stored) === null ? figure(drawn) : inlineJson(stored ?? null)
}
