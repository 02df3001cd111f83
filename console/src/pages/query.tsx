import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { address, call, curl, Refusal, type QueryStatus } from '../api/client'
import { isStale, loadHistory, record, rateOf, samplesOf } from '../api/history'
import { inlineJson, isObject, type Json, type JsonObject } from '../api/json'
import { deadOf, numberMember, payloadOf, resultPages, tailOf, textMember, type LogName, type Tail } from '../api/logs'
import { Answer } from '../answer/answer'
import { ExportButtons } from '../answer/exportbuttons'
import { shapeOf, shapeOfSql } from '../answer/shape'
import { askingBeforeLoss, despiteLosses, offersLoss, reasonOf } from '../consent'
import { useLive } from '../live'
import { hasEventTime, holdingBack, isWindowed, lagMsOf, lagOf, shownState, specOf, troublesOf, type Trouble } from '../queries'
import { link, route, setParams, useGo } from '../route'
import { isRefused, isView, loadDefinition, newestSpec } from '../sql/definition'
import { Course } from '../ui/course'
import { bytes, duration, percent, plural, rate, sentence, short } from '../ui/format'
import { Ledger } from '../ui/ledger'
import { NoRows } from '../ui/norows'
import { ask, attempt, copy, Panel, Problem, State, Tabs, tell, tellFailure, tellOutcome, Time } from '../ui/parts'
import { OperatorGraph } from '../ui/plan'
import { RowTable, type Lead } from '../ui/rows'
import { Warnings, withCalls } from '../ui/warnings'
import { Watermarks } from '../ui/watermarks'
import { writtenSpec } from '../written'

type Show = LogName | 'spec'
const shownRows = 50

export function Query({ name }: { name: string }) {
  const asked = route.value.params.get('show')
  const show: Show = asked === 'late' || asked === 'dead' || asked === 'spec' ? asked : 'results'
  const known = useRef<number | undefined>(undefined) // the query whose history is loaded
  const caveats = useRef<string[] | undefined>(undefined) // of the results and the view; they stay on other tabs
  const expired = useRef(false) // rows were written, but the results have none; it stays on other tabs too
  const live = useLive(async (signal) => {
    const query = await call('get', '/queries/{query}', { path: { query: name }, signal })
    if (isStale(name) || known.current !== query.created_ms) await loadHistory(name, signal)
    known.current = query.created_ms
    record(query)
    const tail = show === 'spec' ? undefined : await tailOf(show, query, shownRows, signal)
    if (show === 'results') {
      caveats.current = tail?.warnings
      expired.current = query.rows.out > 0 && tail?.rows.length === 0
    }
    return { query, tail, of: show }
  }, `query/${name}/${show}`)
  // The page does not wait for the plan, which needs a majority of the nodes. If it fails, the status says what is wrong.
  const plan = useLive((signal) => call('get', '/queries/{query}/plan', { path: { query: name }, signal }), `plan/${name}`).data?.nodes
  const kept = useRef<QueryStatus | undefined>(undefined)
  if (live.data) kept.current = live.data.query
  const query = kept.current
  if (!query) return live.error === undefined ? <p class="empty">Loading {name}…</p> : <Missing name={name} error={live.error} />
  const shape = query.sql ? shapeOfSql(query.sql, query.changes === true) : shapeOf(specOf(query), query.table === true)
  const marked = isWindowed(query) && query.partitions.length > 1 && query.state !== 'completed'
  const troubles = troublesOf(query)
  const untold = caveats.current?.filter((caveat) => !troubles.some((trouble) => repeats(caveat, name, trouble))) ?? []
  const rows = (
    <section class="panel">
      <Tabs<Show>
        label="Rows of the query"
        chosen={show}
        choose={(tab) => setParams({ show: tab === 'results' ? undefined : tab })}
        tabs={[
          ['results', `Newest rows`],
          ...(hasEventTime(query) || show === 'late' ? [['late', `Late rows ${short(query.rows.late)}`] as [Show, string]] : []),
          ['dead', `Dead letters ${short(deadOf(query.rows))}`],
          ['spec', isView(query) ? 'SQL' : 'Spec'],
        ]}
      >
        {show === 'spec' ? (
          <Spec query={query} />
        ) : (
          <Log key={show} log={show} query={query} tail={live.data?.of === show ? live.data.tail : undefined} />
        )}
      </Tabs>
    </section>
  )
  return (
    <>
      <div class="head">
        <h1>{name}</h1>
        <State state={shownState(query)} />
        <Actions query={query} reload={live.reload} />
      </div>
      {live.error !== undefined && <Problem error={live.error} />}
      {troubles.map((trouble, i) => (
        <TroubleNote key={i} trouble={trouble} name={name} reload={live.reload} />
      ))}
      {(query.rows.out === 0 || expired.current) && <NoRows query={query} />}
      {untold.length > 0 && (
        <div class="stack" style={{ marginBottom: '12px' }}>
          <Warnings texts={untold} />
        </div>
      )}
      <Rebuild query={query} reload={live.reload} />
      {query.catching_up && query.catching_up.left > 0 && (
        <p class="note" style={{ marginBottom: '12px' }}>
          Rows are written once the query has caught up with its tables: {plural(query.catching_up.left, 'record')} left to read.
        </p>
      )}
      <div class="stack">
        <Answer key={`${query.created_ms}/${query.version}`} query={query} shape={shape} />
        {!shape && rows}
        <div class="panel stack">
          <Ledger query={query} />
          <Figures query={query} />
        </div>
        <div class={marked ? `columns ${(plan?.length ?? 0) > 4 ? 'under' : 'wide-left'}` : ''}>
          <Panel title="Operators">{plan && <OperatorGraph plan={plan} query={query} />}</Panel>
          {marked && (
            <Panel title="Event time" aside="by partition; the slowest decides when windows close">
              <Watermarks partitions={query.partitions} windowed delays={holdingBack(query) !== undefined} />
            </Panel>
          )}
        </div>
        {shape && rows}
      </div>
    </>
  )
}

/** How far the version is that will take the place of this one, or why it will not. */
function Rebuild({ query, reload }: { query: QueryStatus; reload: () => void }) {
  const next = query['rebuild'] as QueryStatus | undefined
  if (!next) return null
  const what = isView(query) ? 'definition' : 'spec'
  if (isRefused(query)) {
    const { name } = query
    const resend = () => call('put', '/queries/{query}', { path: { query: name }, body: writtenSpec(query) })
    return (
      <p class="note red" role="alert" style={{ marginBottom: '12px' }}>
        The new {what} was refused. {withCalls(reasonOf(next.error ?? ''))} <a href={link(['queries', name, 'edit'])}>Edit it</a>{' '}
        <button type="button" class="plain" onClick={() => void attempt(resend, `${name} keeps its ${what}`, reload)}>
          Keep the old {what}
        </button>
      </p>
    )
  }
  return (
    <p class={`note ${next.error ? 'red' : ''}`} style={{ marginBottom: '12px' }}>
      {next.error ? `The new ${what} cannot take over: ${next.error}` : `The new ${what} takes over once it has caught up: ${plural(lagOf(next), 'record')} left to read. Until then this is the old one.`}
    </p>
  )
}

function Missing({ name, error }: { name: string; error: unknown }) {
  return (
    <div class="stack">
      <h1>{name}</h1>
      <Problem error={error} />
      <p>
        <a href={link(['queries'])}>All queries</a>
      </p>
    </div>
  )
}

const act = (name: string, what: 'pause' | 'resume', done: string, reload: () => void): Promise<void> =>
  attempt(() => call('post', `/queries/{query}/${what}`, { path: { query: name } }), done, reload)

/** The pause lets a query continue even if records were deleted before it read them. */
async function retry(name: string, reload: () => void): Promise<void> {
  await act(name, 'pause', 'Paused', () => undefined)
  await act(name, 'resume', `${name} goes on`, reload)
}

async function sendRefusedRows(name: string): Promise<void> {
  try {
    const { retried, warnings } = await call('post', '/queries/{query}/retry', { path: { query: name } })
    tellOutcome(retried === 0 ? 'No row has been refused since the last retry' : `${name} sends ${plural(retried, 'row')} again`, warnings)
  } catch (error) {
    tellFailure(error)
  }
}

function Actions({ query, reload }: { query: QueryStatus; reload: () => void }) {
  const go = useGo()
  const { name, state } = query
  const restart = async () => {
    if (!(await ask(`Restart ${name}?`, 'Its results and state are emptied, and all records are read again.', 'Restart'))) return
    try {
      const run = (allow_loss: string) => call('post', '/queries/{query}/restart', { path: { query: name }, query: { allow_loss } })
      const answer = await askingBeforeLoss('Restart', name, { run })
      if (answer) tellOutcome(`${name} starts over`, answer.warnings)
    } catch (error) {
      tellFailure(error)
    }
    reload()
  }
  const rebuild = async () => {
    const what = 'All records are read again with the same spec, while the query keeps running. When that has caught up, all its rows are added to the results.'
    if (!(await ask(`Rebuild ${name}?`, what, 'Rebuild', false))) return
    try {
      const run = async (allow_loss: string) => {
        const answer = await call('put', '/queries/{query}', { path: { query: name }, query: { state: 'rebuild', allow_loss }, body: writtenSpec(query) })
        const loss = answer.warnings.find(offersLoss) // with an unchanged spec, the refusal is only a warning
        if (loss !== undefined) throw new Refusal(409, 'rows_lost', loss, {})
        return answer
      }
      const answer = await askingBeforeLoss('Rebuild', name, { run })
      if (!answer) return
      tellOutcome(answer.rebuilding === false ? `${name} is not rebuilt` : `${name} is being rebuilt`, answer.warnings)
      reload()
    } catch (error) {
      tellFailure(error)
    }
  }
  const remove = async () => {
    if (!(await ask(`Delete ${name}?`, 'Its results, late rows and dead letters are deleted. What it wrote to other topics stays.', 'Delete'))) return
    try {
      if (!(await despiteLosses((allow_loss) => call('delete', '/queries/{query}', { path: { query: name }, query: { allow_loss } })))) return
      tell(`${name} deleted`)
      go(link(['queries']))
    } catch (error) {
      tellFailure(error)
    }
  }
  return (
    <div class="end">
      {state === 'running' && (
        <button type="button" onClick={() => void act(name, 'pause', `${name} paused`, reload)}>
          Pause
        </button>
      )}
      {state === 'paused' && (
        <button type="button" class="main" onClick={() => void act(name, 'resume', `${name} goes on`, reload)}>
          Resume
        </button>
      )}
      <a class="button" href={link(['queries', name, 'edit'])}>
        Edit
      </a>
      {(query.rebuild === undefined || isRefused(query)) && (
        <button type="button" onClick={() => void rebuild()}>
          Rebuild
        </button>
      )}
      <button type="button" onClick={() => void restart()}>
        Restart
      </button>
      <button type="button" class="danger" onClick={() => void remove()}>
        Delete
      </button>
    </div>
  )
}

/** Whether a warning of the node is about the same rows of a query as a trouble. */
function repeats(warning: string, name: string, { fix }: Trouble): boolean {
  const rows = fix === 'late' ? 'late rows' : fix === 'letters' ? 'rows with errors' : undefined
  return rows !== undefined && warning.includes(` "${name}" has left out ${rows} (`)
}

function TroubleNote({ trouble, name, reload }: { trouble: Trouble; name: string; reload: () => void }) {
  return (
    <div class={`note ${trouble.level}`} style={{ marginBottom: '12px' }}>
      {withCalls(sentence(trouble.text))} {withCalls(trouble.remedy ?? '')}{' '}
      {trouble.fix === 'idle_timeout' && <a href={link(['queries', name, 'edit'], { fix: 'idle_timeout' })}>Add it</a>}
      {trouble.fix === 'letters' && <a href={link(['queries', name], { show: 'dead' })}>Show them</a>}
      {trouble.fix === 'late' && <a href={link(['queries', name], { show: 'late' })}>Show them</a>}
      {trouble.fix === 'retry' && (
        <button type="button" class="plain" onClick={() => void retry(name, reload)}>
          Retry
        </button>
      )}
    </div>
  )
}

function Figures({ query }: { query: QueryStatus }) {
  const rates = rateOf(query.name)
  const lag = lagOf(query)
  return (
    <>
      <dl class="figures">
        <div>
          <dt>Reads</dt>
          <dd>{rates ? rate(rates.read) : '–'}</dd>
        </div>
        <div>
          <dt>Writes</dt>
          <dd>
            {rates ? rate(rates.written) : '–'} <small>{plural(query.rows.out, 'row')} so far</small>
          </dd>
        </div>
        <div>
          <dt>Lag</dt>
          <dd>
            {short(lag)} <small>{lag === 0 ? 'records' : `records, ${duration(lagMsOf(query))}`}</small>
          </dd>
        </div>
        <div>
          <dt>Busy</dt>
          <dd title="share of the last seconds that the query worked">{percent(query.busy ?? 0)}</dd>
        </div>
        {query.node && (
          <div>
            <dt>Node</dt>
            <dd title="the node that runs the query">{query.node}</dd>
          </div>
        )}
        <div>
          <dt>State</dt>
          <dd title="the memory that it takes if none of it is on disk">
            {bytes(query.state_bytes)} {query.state_spilled && <small>{bytes(query.state_memory_bytes)} in memory</small>}
          </dd>
        </div>
        {query.state_disk_bytes > 0 && (
          <div>
            <dt>State on disk</dt>
            <dd title="keys and values, which max_disk_bytes limits">
              {bytes(query.state_disk_bytes)} <small>{query.state_misses === 1 ? '1 miss' : `${short(query.state_misses)} misses`}</small>
            </dd>
          </div>
        )}
        <div>
          <dt>Results kept</dt>
          <dd>{bytes(query.results_bytes ?? 0)}</dd>
        </div>
      </dl>
      <div class="courses">
        <Course samples={samplesOf(query.name)} of="read" title="Rows in" />
        <Course samples={samplesOf(query.name)} of="written" title="Rows out" />
        <Course samples={samplesOf(query.name)} of="lag" title="Records to read" />
        {hasEventTime(query) && <Course samples={samplesOf(query.name)} of="late" title="Late rows" />}
        <Course samples={samplesOf(query.name)} of="failed" title="Dead letters" />
      </div>
    </>
  )
}

const emptyLogs: Record<LogName, string> = { results: 'There are no rows.', late: 'No row was late.', dead: 'Nothing has failed.' }

/** The newest rows of a log. They change only while the reader is at the top. */
function Log({ log, query, tail }: { log: LogName; query: QueryStatus; tail: Tail | undefined }) {
  const region = useRef<HTMLDivElement>(null)
  const [shown, setShown] = useState<Tail | undefined>(tail)
  useEffect(() => {
    const scrolled = (region.current?.querySelector('.scroll')?.scrollTop ?? 0) > 0
    if (tail && !scrolled) setShown(tail)
  }, [tail?.first, tail?.rows.length, log, query.created_ms])
  if (!shown) return <p class="empty">Loading…</p>
  const fresh = (tail?.first ?? 0) - shown.first
  const command = () => curl('get', address(shown.path, { query: query.name }, { offset: Math.max(0, shown.first + 1 - shown.rows.length), limit: shownRows }))
  if (shown.rows.length === 0) return <p class="empty">{emptyLogs[log]}</p>
  return (
    <div ref={region}>
      <div class="row" style={{ justifyContent: 'space-between', marginBottom: '6px' }}>
        <span class="quiet small">
          {log === 'results' && (query.changes ? 'Changes, newest first. A row replaces older ones with the same key.' : 'Newest first.')}
          {log === 'late' && 'Records whose windows had closed before they were read.'}
          {log === 'dead' && 'Records, and rows of groups or joins, that could not be decoded or processed, and rows that the sink has refused.'}
        </span>
        <span class="row">
          {fresh > 0 && (
            <button type="button" class="plain" onClick={() => setShown(tail)}>
              Show {plural(fresh, 'new row')}
            </button>
          )}
          {log === 'dead' && query.sinks?.some((sink) => sink.log === 'results') && (
            <button type="button" class="plain" onClick={() => void sendRefusedRows(query.name)}>
              Send refused rows again
            </button>
          )}
          {log === 'results' && <ExportButtons name={query.name} command={`leat query results ${query.name}${query.version ? ' --recomputed' : ''} --to FILE`} note={query.changes ? 'They are changes, marked with _op, _offset and _key.' : undefined} pages={(signal) => resultPages(query, signal)} />}
          <button type="button" class="plain" onClick={() => void copy(command(), 'Command')}>
            Copy as curl
          </button>
        </span>
      </div>
      {log === 'results' ? (
        <RowTable rows={shown.rows} label="Newest rows" keyOf={(i) => shown.first - i} />
      ) : (
        <Records rows={shown.rows} first={shown.first} log={log} />
      )}
    </div>
  )
}

/** Late rows and dead letters: the record, and beside it why it is here. */
function Records({ rows, first, log }: { rows: Json[]; first: number; log: 'late' | 'dead' }) {
  const records = useMemo(() => rows.map((row) => (isObject(row) ? row : {})), [rows])
  const values = useMemo(() => records.map((row) => payloadOf(textMember(row, 'value_b64')).value), [records])
  const where: Lead = {
    title: 'Record',
    cell: (i) => {
      const row = records[i]!
      const topic = textMember(row, 'topic')
      const [partition, offset] = [numberMember(row, 'partition'), numberMember(row, 'offset')]
      if (topic === '' || offset === undefined) return '–'
      return <a href={link(['topics', topic], { partition: String(partition), offset: String(offset), open: '1' })}>{`${topic}/${partition} · ${offset}`}</a>
    },
  }
  const why: Lead[] =
    log === 'dead'
      ? [
          { title: 'Step', cell: (i) => textMember(records[i]!, 'operator') },
          { title: 'Reason', cell: (i) => textMember(records[i]!, 'reason'), wrap: true },
        ]
      : [
          { title: 'Event time', cell: (i) => <When row={records[i]!} name="event_time" /> },
          { title: 'Too late by', cell: (i) => lateBy(records[i]!) },
        ]
  return <RowTable rows={values} lead={[where, ...why]} label={log === 'late' ? 'Late rows' : 'Dead letters'} keyOf={(i) => first - i} />
}

function When({ row, name }: { row: JsonObject; name: string }) {
  const ms = numberMember(row, name)
  return ms === undefined ? <>–</> : <Time ms={ms} />
}

/** How far the watermark was beyond the end of the row's window. */
function lateBy(row: JsonObject): string {
  const watermark = numberMember(row, 'watermark')
  const end = numberMember(row, 'window_end') ?? numberMember(row, 'event_time')
  return watermark === undefined || end === undefined ? '–' : duration(Math.max(0, watermark - end))
}

function Spec({ query }: { query: QueryStatus }) {
  const view = isView(query)
  const spec = newestSpec(query)
  const definition = useLive(async (signal) => (view ? await loadDefinition(query.name, signal) : undefined), inlineJson(spec), 0)
  // A token that may not see the options of a view still gets its SELECT.
  const text = view ? (definition.data ?? (definition.error === undefined ? undefined : textMember(spec, 'sql'))) : writtenSpec(query)
  if (text === undefined) return <p class="empty">Loading…</p>
  // The head of the page already says what the query waits for, and why its result is stale.
  const causes = [query.stale, ...(query.waiting ?? [])]
  const warnings = (query.warnings ?? []).filter((warning) => !causes.some((cause) => cause && warning.startsWith(cause.message)))
  return (
    <>
      <div class="row" style={{ justifyContent: 'flex-end' }}>
        <button type="button" class="plain" onClick={() => void copy(text, view ? 'Statement' : 'Spec')}>
          Copy
        </button>
        <button type="button" class="plain" onClick={() => void copy(curl('post', view ? 'sql' : 'queries', text), 'Command')}>
          Copy as curl
        </button>
      </div>
      <pre>{text}</pre>
      {warnings.length > 0 && (
        <div class="stack" style={{ marginTop: '12px' }}>
          <Warnings texts={warnings} />
        </div>
      )}
      <p class="quiet small" style={{ marginTop: '10px' }}>
        {query.created_ms !== undefined && (
          <>
            Created <Time ms={query.created_ms} />.{' '}
          </>
        )}
        It reads {plural(query.partitions.length, 'partition')}.
      </p>
    </>
  )
}
