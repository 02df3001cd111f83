import type { ComponentChildren } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import { inlineJson, type Json } from '../api/json'
import { figure, plural } from '../ui/format'
import { Later } from '../ui/later'
import type { PlotProps } from './plot'
import { numberOf, type Plotted, type TimeUnit } from './windows'

const plot = () => import('./plot').then((module) => module.Plot)

type Props = {
  drawn: Plotted
  name: string
  /** The extent of the plot for screen readers, such as "30 windows". */
  over: string
  /** Describes a time in the legend. */
  when: (start: number) => ComponentChildren
  unit?: TimeUnit
  dots?: boolean
  before?: [ms: number, name: string] | undefined
}

/** The plot, and under it the values at the pointer or, without one, the newest. */
export function Lines({ drawn, name, over, when, unit = 'instant', dots = false, before }: Props) {
  const [at, setAt] = useState<number>()
  const [chosen, setChosen] = useState<ReadonlyMap<string, boolean>>(new Map()) // whether the reader wants a line drawn
  const { starts, lines, towering } = drawn
  const hidden = useMemo(
    () => new Set(lines.map((line) => line.label).filter((label) => !(chosen.get(label) ?? label !== towering))),
    [drawn, chosen],
  )
  const index = at === undefined || at >= starts.length ? starts.length - 1 : at
  const start = starts[index]!
  const toggle = (label: string) => setChosen(new Map(chosen).set(label, hidden.has(label)))
  const props: PlotProps = {
    plotted: drawn,
    hidden,
    dots,
    unit,
    point: setAt,
    label: `${name}: ${plural(lines.length, 'line')} over ${over}`,
  }
  return (
    <>
      <Later<PlotProps> load={plot} props={props} />
      <div class="legend">
        <span class="when">{when(start)}</span>
        {lines.map((line, i) => (
          <button
            key={line.label}
            type="button"
            class="plain"
            aria-pressed={!hidden.has(line.label)}
            onClick={() => toggle(line.label)}
          >
            <i class="key" style={{ background: `var(--series-${i})` }} aria-hidden="true" />
            <span class="group">{line.label}</span>{' '}
            <b>{shown(line.closed[index] ?? line.open[index], line.stored(start))}</b>
            {before !== undefined && (
              <span class="quiet">{shown(line.before[index], line.stored(start - before[0]))}</span>
            )}
          </button>
        ))}
      </div>
      {towering !== undefined && !chosen.has(towering) && (
        <p class="quiet small">
          The sum of the other groups is not drawn, because it would flatten these lines. Choose it above to draw it.
        </p>
      )}
      {before !== undefined && (
        <p class="quiet small">Dotted lines, and the second numbers: the same time {before[1]}.</p>
      )}
    </>
  )
}

/** A value of a line: with all its digits if a row has it, and rounded if it combines several groups. */
function shown(drawn: number | null | undefined, stored: Json | undefined): string {
  return typeof drawn !== 'number' ? '–' : numberOf(stored) === null ? figure(drawn) : inlineJson(stored ?? null)
}
