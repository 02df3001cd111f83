import { call, type QueryStatus } from '../api/client'
import { failedInLastHour } from '../api/history'
import { deadOf } from '../api/logs'
import { isAbandoned, loadGroups, lostGround, type Behind } from '../groups'
import { useLive } from '../live'
import { shownState, troublesOf } from '../queries'
import { link } from '../route'
import { may } from '../session'
import { lookOf, troublesOfSource, type Source } from '../sources'
import { count, duration, plural } from '../ui/format'
import { nodeFault } from '../ui/nodefault'
import { Name, Panel, Problem, State } from '../ui/parts'
import { Disk } from './cluster'
import { useOverdueHolds, type Hold } from './transactions'

const shown = 8
const kinds = [
  ['source', 'sources'],
  ['topic', 'topics'],
  ['query', 'queries'],
  ['group', 'groups'],
] as const

/** Something that needs a hand, and the page that says more. */
type Need = { kind: (typeof kinds)[number][0]; name: string; href: string; state: string; level: 'red' | 'amber'; text: string }

function needOfSource(s: Source): Need[] {
  const [trouble] = troublesOfSource(s)
  return trouble ? [{ kind: 'source', name: s.name, href: link(['sources', s.name]), state: lookOf(s), level: trouble.level, text: trouble.text }] : []
}

function needOfQuery(q: QueryStatus): Need[] {
  const [trouble] = troublesOf(q)
  const state = shownState(q) === 'running' ? 'waiting' : shownState(q) // nothing in this list looks healthy
  return trouble ? [{ kind: 'query', name: q.name, href: link(['queries', q.name]), state, level: trouble.level, text: trouble.text }] : []
}

function needOfGroup(behind: Behind): Need[] {
  const lost = lostGround(behind)
  const why = isAbandoned(behind) ? 'and the group has no members' : lost > 0 ? `${count(lost)} more than ten minutes ago` : undefined
  const text = `${plural(behind.lag, 'record')} of ${behind.topic} to read, ${why}.`
  return why === undefined ? [] : [{ kind: 'group', name: behind.group, href: link(['groups'], { search: behind.group }), state: 'waiting', level: 'amber', text }]
}

/** The first hold of each topic is its oldest one. */
function needOfTopic({ id, topic, records, ageMs }: Hold, index: number, all: Hold[]): Need[] {
  const text = `The transaction ${id} has been open for ${duration(ageMs)}, and holds back ${plural(records, 'record')}.`
  return all.findIndex((hold) => hold.topic === topic) < index ? [] : [{ kind: 'topic', name: topic, href: link(['topics', topic]), state: 'waiting', level: 'amber', text }]
}

const counted = (needs: Need[]) => kinds.map(([one, many]) => ({ one, many, n: needs.filter((need) => need.kind === one).length })).filter(({ n }) => n > 0)

/** What is stuck, falls behind or is in danger; what has failed comes first. */
export function Attention({ sources, queries }: { sources: Source[]; queries: QueryStatus[] }) {
  const groups = useLive(async (signal) => (may('consume') ? loadGroups(signal) : []), 'late groups', 10_000).data ?? []
  const holds = useOverdueHolds().data ?? []
  const needs = [...sources.flatMap(needOfSource), ...holds.flatMap(needOfTopic), ...queries.flatMap(needOfQuery), ...groups.flatMap(needOfGroup)].sort((a, b) => Number(b.level === 'red') - Number(a.level === 'red'))
  if (needs.length === 0) return null
  return (
    <Panel title="Needs a hand" aside={counted(needs).map(({ one, many, n }) => plural(n, one, many)).join(', ')}>
      <ul class="attention">
        {needs.slice(0, shown).map(({ kind, name, href, state, level, text }, i) => (
          <li key={kind === 'group' ? i : href} class={level}>
            <a class="title" href={href}>
              <State state={state} iconOnly /> <Name text={name} />
            </a>
            <div class="small">{text}</div>
          </li>
        ))}
      </ul>
      {counted(needs.slice(shown)).map(({ one, many, n }) => (
        <p key={one} class="small">
          <a href={link([many])}>{plural(n, `more ${one}`, `more ${many}`)}</a>
        </p>
      ))}
    </Panel>
  )
}

/** Dead letters of the last hour, by query. */
export function Errors({ queries }: { queries: QueryStatus[] }) {
  const failing = queries.filter((q) => deadOf(q.rows) > 0).sort((a, b) => deadOf(b.rows) - deadOf(a.rows)).slice(0, 20)
  const live = useLive(
    async (signal) => {
      const counts = await Promise.all(failing.map(async (q) => ({ name: q.name, records: await failedInLastHour(q, signal) })))
      return counts.filter(({ records }) => records > 0).sort((a, b) => b.records - a.records)
    },
    `errors/${failing.map((q) => q.name).sort().join('/')}`,
    15_000,
  )
  const failed = live.data ?? live.old
  if (!failed) return null
  return (
    <Panel title="Errors of the last hour">
      {failed.length === 0 && <p class="quiet">Nothing has failed.</p>}
      <ul class="figures-list">
        {failed.slice(0, shown).map(({ name, records }) => (
          <li key={name}>
            <a href={link(['queries', name], { show: 'dead' })}>
              <Name text={name} />
            </a>
            <span class="nowrap">{plural(records, 'dead letter')}</span>
          </li>
        ))}
      </ul>
    </Panel>
  )
}

/** Which nodes answer, and the room on their disks. */
export function Nodes() {
  const live = useLive((signal) => call('get', '/cluster', { signal }), 'nodes', 5000)
  if (!live.data) return live.error === undefined ? null : <Problem error={live.error} />
  const { nodes, node_id: here } = live.data
  const down = nodes.filter((node) => node.reachable === false).length
  return (
    <Panel title={<a href={link(['cluster'])}>Nodes</a>} aside={down > 0 ? `${down} of ${nodes.length} unreachable` : nodes.length > 1 ? `all ${nodes.length} answer` : undefined}>
      <ul class="figures-list">
        {nodes.slice(0, shown).map((node) => (
          <li key={node.id}>
            <span>
              <State state={nodeFault(node) !== undefined ? 'failed' : 'running'} word="" iconOnly /> {node.id === here && nodes.length === 1 ? 'this node' : node.id}
            </span>
            {nodeFault(node) !== undefined ? <span class="state failed">{nodeFault(node)}</span> : <span><Disk free={node.disk_free_bytes} total={node.disk_bytes} reserve={node.disk_reserve_bytes ?? 0} /></span>}
          </li>
        ))}
      </ul>
    </Panel>
  )
}
