import { useMemo, useState } from 'preact/hooks'
import type { JsonObject } from '../api/json'
import { Choice } from '../ui/choice'
import { count, plural, shortTimes } from '../ui/format'
import { Panel, Time } from '../ui/parts'
import { timeOf, type Axes } from './axes'
import { Bars } from './bars'
import { Lines } from './lines'
import { tableShape, type Shape } from './shape'
import { labelOf, numberOf, plotted, type Windows } from './windows'

const mostBars = 24
const remark = (text: string) => <span class="quiet small">{text}</span>

type Props = {
  rows: JsonObject[]
  axes: Axes
  name: string
  /** Says how groups are combined, if the aggregates are known. */
  shape?: Shape | undefined
  /** The rows have no order of their own, so the longest bar comes first. */
  unordered?: boolean
  aside?: string | undefined
}

/** A panel that plots one of the numbers of some rows, as lines over time or as bars. */
export function Chart(props: Props) {
  const { rows, axes } = props
  const [chosen, choose] = useState('')
  const member = axes.values.includes(chosen) ? chosen : axes.values[0]!
  const title = (
    <Choice label="Plotted column" options={axes.values.map((v) => [v, v])} chosen={member} choose={choose} />
  )
  if (axes.time) {
    return (
      <Panel title={title} end={remark(`by ${axes.time.member}${props.aside ? `, ${props.aside}` : ''}`)}>
        <TimeLine {...props} time={axes.time} member={member} />
      </Panel>
    )
  }
  const size = (row: JsonObject) => numberOf(row[member]) ?? 0
  const ordered = props.unordered ? [...rows].sort((a, b) => size(b) - size(a)) : rows
  return (
    <Panel title={title} end={rows.length > mostBars && remark(`the first ${mostBars} of ${count(rows.length)} rows`)}>
      <Bars rows={ordered.slice(0, mostBars)} groups={axes.groups} member={member} />
    </Panel>
  )
}

function TimeLine({
  rows,
  axes,
  time,
  member,
  name,
  shape,
}: Props & { time: NonNullable<Axes['time']>; member: string }) {
  const { points, drawn, timeless } = useMemo(() => {
    const points: Windows = new Map()
    let timeless = 0
    for (const row of rows) {
      const at = timeOf(row[time.member], time.unit)
      const label = axes.groups.length > 0 ? labelOf(row, axes.groups) : member
      if (Number.isNaN(at)) timeless++
      else points.set(at, (points.get(at) ?? new Map<string, JsonObject>()).set(label, row))
    }
    return { points, timeless, drawn: plotted(points, new Map(), shape ?? tableShape, member, Infinity, 0) }
  }, [rows, axes, member])
  const when = (at: number) => {
    const [row] = points.get(at)?.values() ?? []
    return !row ? 'no rows' : time.unit === 'instant' ? <Time ms={at} /> : shortTimes(labelOf(row, [time.member]))
  }
  return (
    <>
      <Lines
        drawn={drawn}
        unit={time.unit}
        name={`${member} of ${name}`}
        over={plural(points.size, 'time')}
        when={when}
      />
      {timeless > 0 && <p class="quiet small">The plot leaves out {plural(timeless, 'row')} without a time.</p>}
    </>
  )
}
