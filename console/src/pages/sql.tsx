import type { EditorView } from '@codemirror/view'
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { curl, Refusal } from '../api/client'
import { numberMember } from '../api/logs'
import { keepDraft } from '../editor/draft'
import { Editor } from '../editor/editor'
import { link, useGo } from '../route'
import { Catalogue, type SqlTable } from '../sql/catalogue'
import { Failed, useMarks, type Failure } from '../sql/failure'
import { hasStatement, isOneSelect, sqlLanguage } from '../sql/language'
import { SqlResult } from '../sql/result'
import { runSql, type Result } from '../sql/run'
import { Tables } from '../sql/tables'
import { sentence } from '../ui/format'
import { CopyCurl, submits, tell, tellWarning } from '../ui/parts'

const draftKey = 'leat-draft/sql'

/** `runs` counts the scripts that have ended. */
type Outcome = { runs: number; result?: Result; failure?: Failure; cancelled?: boolean }

/** Runs one script at a time. Leaving the page cancels it. */
function useRunner(catalogue: Catalogue) {
  const [outcome, setOutcome] = useState<Outcome>({ runs: 0 })
  const [running, setRunning] = useState(false)
  const stop = useRef<AbortController | undefined>(undefined)
  const cancel = () => stop.current?.abort()
  useEffect(() => cancel, [])
  /** Sends `prefix`, followed by a range of the editor's text. */
  const run = async (text: string, { prefix = '', from = 0, to = text.length } = {}): Promise<Result | undefined> => {
    if (stop.current) return undefined
    const { signal } = (stop.current = new AbortController())
    setRunning(true)
    const next: Omit<Outcome, 'runs'> = {}
    try {
      const script = text.slice(from, to)
      if (!hasStatement(script)) throw new Error('There is no statement to run.')
      next.result = await runSql(prefix + script, signal)
    } catch (error) {
      const position = error instanceof Refusal ? (numberMember(error.detail, 'position') ?? 0) : 0
      const shift = Array.from(text.slice(0, from)).length - Array.from(prefix).length
      if (signal.aborted) next.cancelled = true
      else next.failure = { error, text, position: position > 0 ? position + shift : 0 }
    }
    stop.current = undefined
    catalogue.forget()
    setRunning(false)
    setOutcome(({ runs }) => ({ ...next, runs: runs + 1 }))
    return next.result
  }
  return { outcome, running, run, cancel }
}

function announceStart(name: string, created: Result): void {
  if (created.warnings.length === 0) tell(`${name} started`)
  else tellWarning([`${name} started.`, ...created.warnings.map(sentence)].join('\n'))
}

/** Runs statements once, and turns a SELECT into a continuous query. */
export function Sql() {
  const go = useGo()
  const [text, setText] = useState(() => sessionStorage.getItem(draftKey) ?? '')
  const [naming, setNaming] = useState(false)
  const [selected, setSelected] = useState(false)
  const view = useRef<EditorView | undefined>(undefined)
  const catalogue = useMemo(() => new Catalogue(), [])
  const runner = useRunner(catalogue)
  const { outcome, running, run } = runner
  useLayoutEffect(() => keepDraft(draftKey, text), [text])
  const marks = useMarks(outcome.failure, text)
  const insert = (name: string) => {
    view.current?.dispatch(view.current.state.replaceSelection(name))
    view.current?.focus()
  }
  const show = (table: SqlTable) => {
    const select = `SELECT * FROM ${table.sql} LIMIT 100`
    view.current?.dispatch({
      changes: { from: 0, to: text.length, insert: select },
      selection: { anchor: select.length },
    })
    view.current?.focus()
    void run(select)
  }
  const submit = () => {
    const range = view.current?.state.selection.main
    void run(text, range?.empty ? {} : range)
  }
  const start = async (name: string) => {
    const created = await run(text, { prefix: `CREATE MATERIALIZED VIEW "${name.replaceAll('"', '""')}" AS ` })
    if (!created) return
    announceStart(name, created)
    go(link(['queries', name]))
  }
  return (
    <>
      <div class="head">
        <h1>SQL</h1>
      </div>
      <div class="columns side sql">
        <Tables catalogue={catalogue} version={outcome.runs} insert={insert} show={show} running={running} />
        <div class="stack">
          <div class="panel editing">
            <Editor
              label="SQL statement"
              text={text}
              change={setText}
              language={() => sqlLanguage(catalogue)}
              marks={marks}
              submit={submit}
              select={setSelected}
              view={view}
            />
          </div>
          <Actions {...{ text, runner, selected, submit, naming }} toggleNaming={() => setNaming(!naming)} />
          {naming && <Naming text={text} running={running} start={start} />}
          <div class={running ? 'stack stale' : 'stack'}>
            <Ended key={outcome.runs} outcome={outcome} />
          </div>
        </div>
      </div>
    </>
  )
}

type ActionProps = {
  text: string
  runner: ReturnType<typeof useRunner>
  selected: boolean
  submit: () => void
  naming: boolean
  toggleNaming: () => void
}

function Actions({ text, runner: { running, cancel }, selected, submit, naming, toggleNaming }: ActionProps) {
  const empty = text.trim() === ''
  return (
    <div class="row">
      <button type="button" class="main" disabled={empty || running} title="Ctrl+Enter" onClick={submit}>
        {selected ? 'Run selection' : 'Run'}
      </button>
      <button type="button" disabled={empty} aria-expanded={naming} onClick={toggleNaming}>
        Make continuous
      </button>
      {!empty && <CopyCurl command={() => curl('post', 'sql', `${text}\n`)} />}
      {running && (
        <button type="button" onClick={cancel}>
          Cancel
        </button>
      )}
      <span class="quiet" role="status">
        {running && 'Running…'}
      </span>
    </div>
  )
}

/** Asks for the name of the continuous query. */
function Naming({ text, running, start }: { text: string; running: boolean; start: (name: string) => Promise<void> }) {
  const [name, setName] = useState('')
  const field = useRef<HTMLInputElement>(null)
  useLayoutEffect(() => field.current?.focus(), [])
  if (!isOneSelect(text)) return <p class="note amber">Only a single SELECT can become a continuous query.</p>
  return (
    <form class="panel stack" onSubmit={submits(() => start(name.trim()))}>
      <p>A continuous query keeps this result up to date as its tables change. In SQL, it is a materialized view.</p>
      <div class="row bottom">
        <label class="field">
          Name
          <input ref={field} required value={name} onInput={(event) => setName(event.currentTarget.value)} />
        </label>
        <button type="submit" class="main" disabled={running}>
          Start
        </button>
      </div>
    </form>
  )
}

function Ended({ outcome: { result, failure, cancelled } }: { outcome: Outcome }) {
  if (result) return <SqlResult result={result} />
  if (failure) return <Failed {...failure} />
  if (cancelled)
    return (
      <p class="note" role="alert">
        Cancelled. A statement that writes may still have taken effect.
      </p>
    )
  return (
    <p class="empty">
      Write a statement in the SQL of Postgres, and run it with Ctrl+Enter. Tab completes a name.
      <br />
      Numbers that are grouped by a time or a name are also plotted.
    </p>
  )
}
