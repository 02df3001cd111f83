import { useState } from 'preact/hooks'
import { call, curl } from '../api/client'
import { loadFlights } from '../flights'
import { useLive } from '../live'
import { sinksOf, sourcesOf, specOf } from '../queries'
import { link, listParams } from '../route'
import { may } from '../session'
import { loadSources } from '../sources'
import { count, plural } from '../ui/format'
import { isNarrow } from '../ui/graph'
import { copy, Name, Panel, Problem, submits } from '../ui/parts'
import { areasOf, mentions } from './areas'
import { Attention, Errors, Nodes } from './attention'
import { FlowGraph, FlowList } from './flowgraph'
import { feedsOf } from './flowsources'
import { Import, provide } from './import'
import { linesOf } from './produced'
import { loadQueries } from './queries'

const drawnAtOnce = 24
const fewPlaces = 8 // are found without a search
const seesTopics = (): boolean => may('consume') || may('produce')

/** What flows: topics and queries as one graph, what needs a hand, and how the nodes are. */
export function Flow() {
  const { search, find } = listParams()
  const live = useLive(async (signal) => {
    const queries = may('query') ? await loadQueries(signal) : []
    const topics = seesTopics() ? (await call('get', '/broker/topics', { signal })).topics : []
    return { queries, topics, sources: await loadSources(signal) }
  }, 'flow')
  if (!live.data) return live.error === undefined ? null : <Problem error={live.error} />
  const { queries, topics, sources } = live.data
  if (queries.length + topics.length + sources.length === 0) return <Begin done={live.reload} />
  const wanted = search.trim().toLowerCase()
  const found = wanted === '' ? queries : queries.filter((q) => mentions(q, wanted))
  const areas = areasOf(found, drawnAtOnce)
  const drawn = areas.reduce((sum, area) => sum + area.queries.length, 0)
  const feeds = feedsOf(sources, areas, wanted)
  const read = new Set([...queries.flatMap((q) => [...sourcesOf(specOf(q)), ...sinksOf(q).map((sink) => sink.name)]), ...feeds.flatMap((feed) => feed.tables.map((table) => table.topic))])
  const loose = topics.map((t) => t.topic).filter((topic) => !read.has(topic) && topic.toLowerCase().includes(wanted))
  const aside =
    drawn < found.length ? `${drawn} of ${count(found.length)} queries: those that wait, and the busiest` : areas.length < found.length ? 'queries whose names begin alike stand together' : undefined
  return (
    <>
      <div class="head">
        <h1>Flow</h1>
        <span class="quiet">
          {[...(sources.length > 0 ? [plural(sources.length, 'source')] : []), ...(may('query') ? [plural(queries.length, 'query', 'queries')] : []), ...(seesTopics() ? [plural(topics.length, 'topic')] : [])].join(', ')}
        </span>
        <div class="end">
          {(queries.length + topics.length > fewPlaces || search !== '') && <input type="search" data-search placeholder="Search  /" aria-label="Search queries and topics" value={search} onInput={(e) => find(e.currentTarget.value)} />}
          {may('query') && (
            <a class="button main" href={link(['new'])}>
              New query
            </a>
          )}
        </div>
      </div>
      {live.error !== undefined && <Problem error={live.error} />}
      <div class="columns wide-left flow">
        <Panel title={feeds.length > 0 ? 'From source to topic to query' : 'From topic to query to topic'} aside={aside}>
          {areas.length + feeds.length > 0 && (isNarrow() ? <FlowList areas={areas} feeds={feeds} /> : <FlowGraph areas={areas} feeds={feeds} />)}
          {loose.length > 0 && <Loose topics={loose} alone={queries.length === 0} search={search} />}
          {areas.length + feeds.length + loose.length === 0 && <p class="empty">No query or topic has “{search}” in its name.</p>}
        </Panel>
        <div class="stack beside">
          <Attention sources={sources} queries={queries} />
          {may('query') && <Errors queries={queries} />}
          {may('admin') && <Nodes />}
        </div>
      </div>
    </>
  )
}

const shownLoose = 24

/** Topics that no query reads or writes. */
function Loose({ topics, alone, search }: { topics: string[]; alone: boolean; search: string }) {
  return (
    <div class="loose">
      <p class="quiet small">{!may('query') ? 'Topics:' : alone ? 'No query reads these topics yet.' : 'Without a query:'}</p>
      <ul class="row">
        {topics.slice(0, shownLoose).map((topic) => (
          <li key={topic}>
            <a class="chip" href={link(['topics', topic])}>
              <Name text={topic} />
            </a>
          </li>
        ))}
        {topics.length > shownLoose && (
          <li>
            <a href={link(['topics'], { search })}>{count(topics.length - shownLoose)} more</a>
          </li>
        )}
      </ul>
    </div>
  )
}

const firstLine = '{"user":"ada","page":"/start","ms":12}'

/** An empty node shows ways to begin. */
function Begin({ done }: { done: () => void }) {
  const [progress, setProgress] = useState('')
  const [error, setError] = useState<unknown>(undefined)
  const [topic, setTopic] = useState('visits')
  const [lines, setLines] = useState(firstLine)
  const run = async (what: () => Promise<void>) => {
    setError(undefined)
    try {
      await what()
      done()
    } catch (problem) {
      setError(problem)
    }
    setProgress('')
  }
  const paste = async () => {
    setProgress('Sending…')
    await provide(topic)
    await call('post', '/broker/topics/{topic}/produce-ndjson', { path: { topic }, body: linesOf(lines) })
  }
  const command = curl('post', 'broker/topics/visits/produce', firstLine)
  if (!may('produce')) {
    return (
      <>
        <h1>Flow</h1>
        <p class="empty">This node has no topics that your token can see.</p>
      </>
    )
  }
  return (
    <>
      <div class="head">
        <h1>This node is empty. {may('admin') ? 'Four' : 'Two'} ways to begin</h1>
      </div>
      {error !== undefined && <Problem error={error} />}
      <div class="begin">
        {may('admin') && (
          <Panel title="See it with real data">
            <p>A year of departures from New York’s airports and the weather there: 58,850 records that come with Leat.</p>
            <p class="row">
              <button type="button" class="main" disabled={progress !== ''} onClick={() => void run(() => loadFlights(setProgress))}>
                Load the flights
              </button>
              <span role="status">{progress}</span>
            </p>
          </Panel>
        )}
        <Panel title="Use your own">
          <Import />
          <form class="stack" onSubmit={submits(() => run(paste))}>
            <label class="field">
              Or JSON lines, for the topic
              <input value={topic} required onInput={(event) => setTopic(event.currentTarget.value)} />
            </label>
            <textarea rows={4} aria-label="Records, one a line" value={lines} onInput={(event) => setLines(event.currentTarget.value)} />
            <button type="submit" disabled={progress !== ''}>
              Send
            </button>
          </form>
        </Panel>
        {may('admin') && (
          <Panel title="Follow a database or Kafka">
            <p>Leat copies tables of Postgres to topics and follows their changes, a whole transaction at a time. It also copies topics from an existing Kafka.</p>
            <p class="row">
              <a class="button" href={link(['new', 'source'])}>
                Choose tables or topics
              </a>
            </p>
          </Panel>
        )}
        <Panel title="Send from a terminal">
          <pre>{command}</pre>
          <p class="row">
            <button type="button" onClick={() => void copy(command, 'Command')}>
              Copy
            </button>
          </p>
          <p class="quiet small">This page shows the topic as soon as it is there.</p>
        </Panel>
      </div>
    </>
  )
}
