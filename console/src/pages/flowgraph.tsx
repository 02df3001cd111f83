import type { QueryStatus } from '../api/client'
import { rateOf } from '../api/history'
import { lagOf, readsOf, shownState, sinksOf, sourcesOf, specOf, troublesOf, type Sink } from '../queries'
import { link } from '../route'
import { queriesReadBy } from '../stages'
import { plural, rate, short } from '../ui/format'
import { Graph, type Edge, type Node } from '../ui/graph'
import { Name, State } from '../ui/parts'
import { areaOf, type Area } from './areas'
import { SourceItem, sourceNode, type Feed } from './flowsources'

const topicWidth = 160
const kinds: Record<string, string> = { kv: 'keys', kafka: 'topic in Kafka' }

/** The text, followed by how fast the queries read if they do. */
function withRate(text: string, queries: QueryStatus[]): string {
  const perSecond = queries.reduce((sum, q) => sum + (rateOf(q.name)?.read ?? 0), 0)
  return perSecond > 0 ? `${text} · ${rate(perSecond)}` : text
}

/** What a query does at present: the reason where it waits. */
const doing = (q: QueryStatus): string => troublesOf(q)[0]?.brief ?? withRate(lagOf(q) > 0 ? `${short(lagOf(q))} to read` : q.state, [q])

/** The same as a list, where there is no room for a graph. */
export function FlowList({ areas, feeds }: { areas: Area[]; feeds: Feed[] }) {
  return (
    <ul class="flow-list">
      {feeds.map(({ source }) => (
        <SourceItem key={`source:${source.name}`} source={source} />
      ))}
      {areas.map((area) => {
        const [q] = area.queries as [QueryStatus]
        if (area.queries.length > 1) {
          return (
            <li key={area.name}>
              <a class="title" href={link([], { search: area.name })}>
                <State state={worstOf(area.queries)} iconOnly /> {area.name}…
              </a>
              <div class="small quiet">{summary(area.queries)}</div>
            </li>
          )
        }
        const sinks = sinksOf(q).map((sink) => sink.name)
        return (
          <li key={q.name}>
            <a class="title" href={link(['queries', q.name])}>
              <State state={shownState(q)} iconOnly /> <Name text={q.name} />
            </a>
            <div class="small">{[readsOf(q).join(', '), ...(sinks.length > 0 ? [sinks.join(', ')] : [])].join(' → ')}</div>
            <div class="small quiet">
              {short(q.rows.in)} in · {short(q.rows.out)} out · {doing(q)}
            </div>
          </li>
        )
      })}
    </ul>
  )
}

const urgency = ['failed', 'failing', 'waiting']
const worstOf = (queries: QueryStatus[]): string => urgency.find((state) => queries.some((q) => shownState(q) === state)) ?? shownState(queries[0]!)

function summary(queries: QueryStatus[]): string {
  const troubled = queries.filter((q) => troublesOf(q).length > 0).length
  const all = plural(queries.length, 'query', 'queries')
  return troubled > 0 ? `${all}, ${troubled} in trouble` : withRate(all, queries)
}

/** Sources, topics and queries, left to right. With areas, what they read and write is drawn by area too. */
export function FlowGraph({ areas, feeds }: { areas: Area[]; feeds: Feed[] }) {
  const queries = areas.flatMap((area) => area.queries)
  const grouped = areas.length < queries.length
  const named = areaOf([...feeds.flatMap((feed) => feed.tables.map((table) => table.topic)), ...queries.flatMap((q) => [...sourcesOf(specOf(q)), ...sinksOf(q).map((sink) => sink.name)])])
  const nodes = new Map<string, Node>()
  const members = new Map<string, Set<string>>() // of the places that are drawn as one
  const edges = new Map<string, Edge>()
  const place = (kind: Sink['kind'], name: string, side: string) => {
    const id = grouped ? `${side}${kind}:${named(name)}` : `${kind}:${name}`
    const names = members.get(id) ?? new Set()
    members.set(id, names.add(name))
    nodes.set(id, placeNode(id, kind, names.size > 1 ? named(name) : [...names][0]!, names.size))
    return id
  }
  // A query may write results and late rows to one topic: that is one line.
  const connect = (from: string, to: string, perSecond: number, aside: boolean) => {
    const edge = edges.get(`${from}\n${to}`) ?? { from, to, side: aside }
    edges.set(`${from}\n${to}`, { ...edge, moving: edge.moving === true || perSecond > 0, side: edge.side === true && aside })
  }
  for (const { source, tables } of feeds) {
    const id = `source:${source.name}`
    nodes.set(id, sourceNode(id, source))
    for (const table of tables) connect(id, place('topic', table.topic, 'read '), 0, table.state === 'stopped')
  }
  for (const area of areas) {
    const id = `query:${area.name}`
    nodes.set(id, area.queries.length === 1 ? queryNode(id, area.queries[0]!) : areaNode(id, area))
    for (const q of area.queries) {
      const rates = rateOf(q.name)
      for (const topic of sourcesOf(specOf(q))) connect(place('topic', topic, 'read '), id, rates?.read ?? 0, false)
      for (const name of queriesReadBy(specOf(q))) {
        const writer = areas.find((other) => other.queries.some((one) => one.name === name))
        if (writer && writer !== area) connect(`query:${writer.name}`, id, rates?.read ?? 0, false)
      }
      for (const sink of sinksOf(q)) connect(id, place(sink.kind, sink.name, 'written '), sink.log === 'results' ? (rates?.written ?? 0) : 0, sink.log !== 'results')
    }
  }
  return <Graph nodes={[...nodes.values()]} edges={[...edges.values()]} label="Topics and queries" />
}

function placeNode(id: string, kind: Sink['kind'], name: string, members: number): Node {
  const href = members > 1 ? link(['topics'], { search: name }) : kind === 'kv' ? link(['keys', name]) : link(['topics', name])
  return {
    id,
    kind: 'topic',
    height: 46,
    width: topicWidth,
    ...(kind === 'topic' || (kind === 'kv' && members === 1) ? { href } : {}),
    children: (
      <>
        <span class="title">
          <Name text={members > 1 ? `${name}…` : name} />
        </span>
        <span class="line">{members > 1 ? (kind === 'topic' ? plural(members, 'topic') : `${members} × ${kinds[kind] ?? kind}`) : (kinds[kind] ?? kind)}</span>
      </>
    ),
  }
}

function queryNode(id: string, q: QueryStatus): Node {
  const state = shownState(q)
  return {
    id,
    kind: state,
    href: link(['queries', q.name]),
    children: (
      <>
        <span class="title">
          <State state={state} iconOnly />
          <Name text={q.name} />
        </span>
        <span class="line live">
          {short(q.rows.in)} in · {short(q.rows.out)} out
        </span>
        <span class="line doing">{doing(q)}</span>
      </>
    ),
  }
}

function areaNode(id: string, { name, queries }: Area): Node {
  const state = worstOf(queries)
  const sum = (of: 'in' | 'out') => short(queries.reduce((total, q) => total + q.rows[of], 0))
  return {
    id,
    kind: `${state} area`,
    href: link([], { search: name }),
    children: (
      <>
        <span class="title">
          <State state={state} iconOnly />
          <Name text={`${name}…`} />
        </span>
        <span class="line live">
          {sum('in')} in · {sum('out')} out
        </span>
        <span class="line doing">{summary(queries)}</span>
      </>
    ),
  }
}
