import { useState } from 'preact/hooks'
import { call } from '../api/client'
import { useLive } from '../live'
import { plural } from '../ui/format'
import { Panel, Problem } from '../ui/parts'

type Described = { summary: string; description?: string; parameters?: { name: string; in: string }[] }
type Document = { paths: Record<string, Record<string, Described>> }
type Call = Described & { method: string; path: string }

/** The first subject whose pattern matches a path has its calls. */
const subjects: [title: string, paths: RegExp][] = [
  ['SQL and definitions', /^\/(sql|definitions)/],
  ['Queries', /^\/queries/],
  ['Topics and groups', /^\/broker/],
  ['Sources', /^\/(sources|connections)/],
  ['Schemas', /^\/(subjects|schemas|config|compatibility|mode)/],
  ['Keys', /^\/kv/],
  ['Node and cluster', /^/],
]

const subjectOf = ({ path }: Call): string => subjects.find(([, paths]) => paths.test(path))![0]

/** The calls of the node, from its OpenAPI document. A link to /docs would not carry the token. */
export function Calls() {
  const [search, setSearch] = useState('')
  const live = useLive(async (signal) => (await call('get', '/openapi.json', { signal })) as unknown as Document, 'calls', 0)
  const calls = Object.entries(live.data?.paths ?? {}).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, described]): Call => ({ ...described, method: method.toUpperCase(), path })),
  )
  const found = calls.filter(({ method, path, summary }) => `${method} ${path} ${summary}`.toLowerCase().includes(search.toLowerCase()))
  return (
    <>
      <div class="head">
        <h1>API</h1>
        <span class="quiet">{live.data && plural(calls.length, 'call')}</span>
        <div class="end">
          <input type="search" data-search placeholder="Search  /" aria-label="Search calls" value={search} onInput={(e) => setSearch(e.currentTarget.value)} />
        </div>
      </div>
      {live.error !== undefined && <Problem error={live.error} />}
      {live.data && found.length === 0 && <p class="panel empty">No call has “{search}” in it.</p>}
      {subjects.map(([title]) => (
        <Subject key={title} title={title} calls={found.filter((one) => subjectOf(one) === title)} />
      ))}
    </>
  )
}

function Subject({ title, calls }: { title: string; calls: Call[] }) {
  if (calls.length === 0) return null
  return (
    <Panel title={title} aside={plural(calls.length, 'call')}>
      <dl class="calls">
        {calls.map(({ method, path, summary, description = '', parameters = [] }) => (
          <div key={method + path}>
            <dt class="mono">
              <b>{method}</b> {path}
              <span class="quiet">
                {parameters
                  .filter((parameter) => parameter.in === 'query')
                  .map((parameter) => parameter.name)
                  .join(', ')}
              </span>
            </dt>
            <dd>{summary}</dd>
            <dd class="quiet small">{scopesIn(description)}</dd>
          </div>
        ))}
      </dl>
    </Panel>
  )
}

/** Shortens the sentence about the token that a call needs. */
const scopesIn = (description: string): string =>
  description
    .replace(/Needs a token with the scope (.*), unless the server has no tokens\./, 'Scope: $1')
    .replace(/ or (?=.* or )/g, ', ')
