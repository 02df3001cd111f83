import { call, Refusal, type QueryStatus } from '../api/client'
import { useLive } from '../live'
import { shownState } from '../queries'
import { link } from '../route'
import { may } from '../session'
import { sentence } from '../ui/format'
import { Name, Panel, Problem, State } from '../ui/parts'
import { Warnings } from '../ui/warnings'

type Objection = { message: string; sqlstate?: string }

/** What saving would do. `rebuilt` includes the view itself, and is undefined if the node would refuse the change. */
type Trial = { rebuilt?: string[]; breaks: string[]; losses: string[] }

/** Asks the node what a statement would rebuild. It returns undefined if the statement itself has an error. */
async function tryOut(name: string, statement: string, signal: AbortSignal, losses: string[] = []): Promise<Trial | undefined> {
  const query = { dry_run: '1', prefix: name, ...(losses.length > 0 && { allow_loss: '1' }) }
  try {
    const body = { files: [{ path: 'view.sql', text: statement }] }
    const { changes } = await call('post', '/definitions', { query, body, signal })
    return { rebuilt: changes.filter(({ action }) => action === 'rebuild').map((change) => change.name), breaks: [], losses }
  } catch (error) {
    if (!(error instanceof Refusal) || error.code !== 'invalid_definitions') throw error
    const objections = error.detail['problems'] as Objection[]
    const having = (sqlstate: string): string[] => objections.filter((o) => o.sqlstate === sqlstate).map((o) => o.message)
    if (having('2BP01').length > 0) return { breaks: having('2BP01'), losses }
    return losses.length === 0 && having('55000').length > 0 ? tryOut(name, statement, signal, having('55000')) : undefined
  }
}

/** The queries that read `name`, directly or through others, the nearest first. */
function readersOf(name: string, queries: Map<string, QueryStatus>): string[] {
  const found = new Set([name])
  for (const writer of found) for (const reader of queries.get(writer)?.readers ?? []) found.add(reader)
  return [...found].slice(1)
}

function summary(name: string, rebuilt: string[] | undefined, dependents: string[]): string {
  if (rebuilt?.length === 0) return 'Saving rebuilds nothing.'
  if (rebuilt) return dependents.length > 0 ? `Saving rebuilds ${name}, and then:` : `Saving rebuilds only ${name}.`
  if (dependents.length === 0) return `No other query reads ${name}.`
  return `A change that rebuilds ${name} also rebuilds the queries that depend on it:`
}

/**
 * The queries that a change of a view rebuilds. `statement` is the change, if there is one. Only a token with the scope
 * admin may try it out; for others, and if the trial fails, the panel lists all queries that depend on the view.
 */
export function Dependents({ name, statement }: { name: string; statement: string | undefined }) {
  const listed = useLive((signal) => call('get', '/queries', { signal }), 'dependents', 5000)
  const tried = useLive(
    async (signal) => (statement !== undefined && may('admin', name) ? await tryOut(name, statement, signal) : undefined),
    statement ?? '',
    0,
  )
  const trial = tried.data
  const queries = new Map(listed.data?.queries.map((query) => [query.name, query]))
  const dependents = trial?.rebuilt?.filter((other) => other !== name) ?? readersOf(name, queries)
  return (
    <Panel title="Rebuilds">
      <div class="stack dependents" aria-live="polite">
        {listed.error !== undefined && <Problem error={listed.error} />}
        {trial?.breaks.map((message) => (
          <p key={message} class="note red">
            {sentence(message)}
          </p>
        ))}
        <Warnings texts={trial?.losses} />
        {listed.data && <p>{summary(name, trial?.rebuilt, dependents)}</p>}
        {dependents.length > 0 && (
          <ul class="row neighbours" aria-label="Dependents">
            {dependents.map((other) => (
              <li key={other}>
                <Dependent name={other} query={queries.get(other)} />
              </li>
            ))}
          </ul>
        )}
      </div>
    </Panel>
  )
}

function Dependent({ name, query }: { name: string; query: QueryStatus | undefined }) {
  return (
    <a class="chip" href={link(['queries', name])}>
      {query && <State state={shownState(query)} iconOnly />} <Name text={name} />
    </a>
  )
}
