import { useEffect, useRef } from 'preact/hooks'
import { call, isPassing, type QueryStatus } from '../api/client'
import type { Json } from '../api/json'
import { useLive } from '../live'
import { route, setParams } from '../route'
import { Choice } from '../ui/choice'
import { count, plural } from '../ui/format'
import { Panel, Problem, Time } from '../ui/parts'
import { Chart } from './chart'
import { loadCharted, type Charted } from './charted'
import { LatestRows } from './latest'
import { Lines } from './lines'
import { Closed } from './load'
import type { Shape } from './shape'
import { addRows, boundOf, plotted, valuesOf, type Windows } from './windows'

const choices = [100, 500, 2000]

/** The result of a query as a plot and, if its rows replace each other, as a table of the present ones. */
export function Answer({ query, shape }: { query: QueryStatus; shape: Shape | undefined }) {
  if (!shape || shape.start === '') return <WithoutWindows query={query} shape={shape} />
  return (
    <>
      <OverTime query={query} shape={shape} />
      <LatestRows query={query} shape={shape} />
    </>
  )
}

function WithoutWindows({ query, shape }: { query: QueryStatus; shape: Shape | undefined }) {
  const seen = useRef<{ version: string; charted: Charted | undefined } | undefined>(undefined)
  const live = useLive(async (signal) => {
    const version = `${query.version}/${query.rows.out}` // the rows are read again only when they have changed
    if (seen.current?.version !== version) seen.current = { version, charted: await loadCharted(query, shape, signal) }
    return seen.current
  }, `chart/${query.name}`)
  if (!live.data && live.error === undefined) return null // the order of the table depends on the plot
  const charted = live.data?.charted
  const aside = charted?.whole === false ? `the newest ${plural(charted.rows.length, 'row')}` : undefined
  return (
    <>
      {live.error !== undefined && (charted || !isPassing(live.error)) && <Problem error={live.error} />}
      {charted && <Chart rows={charted.rows} axes={charted.axes} shape={shape} name={query.name} aside={aside} unordered />}
      {shape && <LatestRows query={query} shape={shape} time={charted?.axes.time?.member} />}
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
    `answer/${query.name}/${query.created_ms}/${query.version}/${most}/${comparing}`,
    1000,
  )
  useEffect(() => {
    read.current = -1 // more windows may be needed
  }, [most, comparing])
  const data = live.data ?? live.old
  if (!data) return live.error === undefined ? <Panel title="Windows">Loading…</Panel> : <Problem error={live.error} />
  if (data.closed.size + data.open.size === 0) return null // the top of the page says why
  const newest = [...data.closed.values()].slice(-20).concat([...data.open.values()])
  const values = valuesOf(newest.flatMap((groups) => [...groups.values()]), shape)
  if (values.length === 0) return null
  const member = values.find((name) => name === params.get('of')) ?? values[0]!
  const step = plotted(data.closed, data.open, shape, member, 2, 0).stepMs
  const before = shape.sessions ? undefined : spanBefore(step)
  const drawn = plotted(data.closed, data.open, shape, member, most, comparing && before ? before[0] : 0)
  const when = (start: number) => {
    const [row] = (data.open.get(start) ?? data.closed.get(start))?.values() ?? []
    const until = boundOf(row?.[shape.end]) ?? start
    return (
      <>
        <Time ms={start} />
        {until > start && <> to <Time ms={until} /></>}
        {data.open.has(start) && <span class="open"> still open</span>}
      </>
    )
  }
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
      <Lines drawn={drawn} dots={shape.sessions} name={`${member} of ${query.name}`} before={comparing ? before : undefined} over={plural(drawn.starts.length, 'window')} when={when} />
    </Panel>
  )
}
