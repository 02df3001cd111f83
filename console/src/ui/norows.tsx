import { call, type QueryStatus } from '../api/client'
import { useLive } from '../live'
import { link } from '../route'
import { capital } from './format'
import { Time } from './parts'
import { withCalls } from './warnings'

/** Why a query has no rows and what helps, as the node explains it. It does not repeat what the status says. */
export function NoRows({ query }: { query: QueryStatus }) {
  const { name } = query
  const live = useLive(
    (signal) => call('get', '/queries/{query}/results', { path: { query: name }, query: { offset: query.results_from ?? 0, limit: 1 }, signal }),
    `norows/${name}/${query.created_ms}/${query.results_from ?? 0}`,
  )
  const why = live.data?.no_rows
  const told = [query.stale, ...(query.waiting ?? [])].some((cause) => cause?.message === why?.message)
  if (!why || told || query.state === 'failed') return null
  return (
    <div class="note no-rows">
      <p>
        <b>No rows.</b> {withTimes(`${capital(why.message)}.`)}
      </p>
      <p>
        {withCalls(capital(why.advice))}.{' '}
        {why.advice.includes(`PUT /queries/${name}?`) && <a class="nowrap" href={link(['queries', name, 'edit'])}>Edit the query</a>}
      </p>
    </div>
  )
}

/** The text with its times in the reader's zone, like all others on the page. */
const withTimes = (text: string) =>
  text.split(/(\d{4}-\d\d-\d\dT[\d:.]+Z)/).map((part, i) => (i % 2 === 1 ? <Time key={i} ms={Date.parse(part)} /> : part))
