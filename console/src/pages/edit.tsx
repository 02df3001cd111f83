import type { EditorState } from '@codemirror/state'
import { useCallback, useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { address, call, curl, isPassing, Refusal } from '../api/client'
import { inlineJson, isObject, memberOf, type Json } from '../api/json'
import { textMember } from '../api/logs'
import { changeQuery, Effects } from '../editor/assessment'
import { loadCalls } from '../editor/calls'
import type { Field, Knowledge } from '../editor/complete'
import { keepChange, storedChange } from '../editor/draft'
import { Editor } from '../editor/editor'
import { examples, starter } from '../editor/examples'
import { specLanguage } from '../editor/language'
import { loadPreview, PreviewRows, type Preview } from '../editor/preview'
import { diagnosticOf, type Problem as SpecProblem } from '../editor/problems'
import { loadFlights } from '../flights'
import { useLive } from '../live'
import { withIdleTimeout } from '../queries'
import { link, route, useGo } from '../route'
import { may } from '../session'
import { isKafka, loadSources } from '../sources'
import { count, plural } from '../ui/format'
import { ask, CopyCurl, Name, Panel, Problem, tellOutcome } from '../ui/parts'
import { columnsOf } from '../ui/rows'
import { parseSpec, writtenSpec } from '../written'

/** What the node says of a text. A spec without problems can be started, whatever its preview says. */
type Judgement = { text: string; valid: boolean; problems: SpecProblem[]; warnings: string[]; preview?: Preview | undefined; refused?: unknown }

const pauseMs = 350

/** What the node knows. The fields of a topic are asked once, or until the node finds some. */
function knowledge(): Knowledge {
  const fields = new Map<string, Promise<Field[]>>()
  const calls = loadCalls()
  const ofTopic = async (topic: string): Promise<Field[]> => {
    const answer = await call('post', '/queries/preview', { query: { records: 50, limit: 50 }, body: { name: 'fields', source: { topic } } })
    const rows = answer.rows as Json[]
    return columnsOf(rows).map((name) => {
      const row = rows.find((r) => isObject(r) && r[name] !== null && r[name] !== undefined)
      return { name, sample: isObject(row) ? inlineJson(memberOf(row, name) ?? null).slice(0, 28) : '' }
    })
  }
  return {
    calls: () => calls,
    topics: () => call('get', '/broker/topics').then((answer) => answer.topics.map((t) => t.topic), () => []),
    namespaces: () => call('get', '/kv', { query: { limit: 1000 } }).then((answer) => answer.namespaces, () => []),
    fields: async (topic) => {
      const asked = fields.get(topic) ?? ofTopic(topic).catch(() => [])
      fields.set(topic, asked)
      const found = await asked
      if (found.length === 0) fields.delete(topic) // the topic is empty yet, or the node was busy
      return found
    },
  }
}

/** All problems of a spec, or none and its warnings. */
async function validate(text: string, signal: AbortSignal): Promise<Judgement> {
  try {
    const { warnings } = await call('post', '/queries/validate', { body: text, signal })
    return { text, valid: true, problems: [], warnings }
  } catch (error) {
    const listed = error instanceof Refusal ? error.detail['problems'] : undefined
    if (!Array.isArray(listed)) throw error
    return { text, valid: false, problems: listed as unknown as SpecProblem[], warnings: [] }
  }
}

/** Checks a text after each pause of the reader, and runs a spec without problems over the last records. */
function useJudgement(text: string): Judgement | undefined {
  const [judged, setJudged] = useState<Judgement>()
  useEffect(() => {
    if (text.trim() === '') {
      setJudged(undefined)
      return
    }
    const stop = new AbortController()
    const { signal } = stop
    let tries = 0
    const check = async () => {
      let found: Judgement = { text, valid: false, problems: [], warnings: [] }
      try {
        found = await validate(text, signal)
        if (signal.aborted) return
        setJudged((before) => ({ ...found, preview: found.valid ? before?.preview : undefined }))
        if (!found.valid) return
        const preview = await loadPreview(text, signal)
        if (signal.aborted) return
        setJudged({ ...found, preview })
        if (preview.truncated && preview.rows.length === 0 && ++tries < 4) timer = setTimeout(() => void check(), 1000) // the node is busy
      } catch (error) {
        if (signal.aborted) return
        setJudged({ ...found, refused: error })
        if (isPassing(error)) timer = setTimeout(() => void check(), 1000)
      }
    }
    let timer = setTimeout(() => void check(), pauseMs)
    return () => {
      clearTimeout(timer)
      stop.abort()
    }
  }, [text])
  return judged
}

/** The editor of a new query, or of one that there is. */
export function Edit({ name }: { name?: string }) {
  const go = useGo()
  const { params } = route.value
  const topic = params.get('table') ?? params.get('topic') ?? ''
  const draftKey = `leat-draft/${name === undefined ? `new/${topic}` : `edit/${name}`}`
  const [original, setOriginal] = useState(topic === '' ? '' : starter(topic, params.has('table')))
  const [text, setText] = useState(() => (name === undefined ? storedChange(draftKey, original) : undefined) ?? original)
  const [choosing, setChoosing] = useState(name === undefined && text === '')
  const [written, setWritten] = useState(0) // counts the texts that the reader has not typed
  const [error, setError] = useState<unknown>()
  const [starting, setStarting] = useState(false)
  const known = useMemo(knowledge, [])
  const judged = useJudgement(text)
  const problems = judged?.problems ?? none
  const marks = useCallback((state: EditorState) => problems.map((problem) => diagnosticOf(state, problem)), [problems])

  const write = (next: string) => {
    setText(next)
    setWritten((n) => n + 1)
    setChoosing(false)
  }
  const loaded = useLive(async (signal) => (name === undefined ? undefined : await call('get', '/queries/{query}', { path: { query: name }, signal })), draftKey, 0)
  useEffect(() => {
    if (loaded.data === undefined) return
    const stored = writtenSpec(loaded.data)
    setOriginal(stored)
    write(params.get('fix') === 'idle_timeout' ? withIdleTimeout(stored) : (storedChange(draftKey, stored) ?? stored))
  }, [loaded.data])
  // A plain effect waits for the next frame, and does not run if the reader leaves the page before that.
  useLayoutEffect(() => {
    if (name !== undefined && loaded.data === undefined) return
    keepChange(draftKey, original, text)
  }, [text, original])

  const ready = judged?.text === text && judged.valid
  const start = async () => {
    if (!ready || starting) return
    setStarting(true)
    setError(undefined)
    try {
      const started = await launch(text, name, original)
      if (started !== undefined) {
        if (!started.rebuilding) sessionStorage.removeItem(draftKey) // after a late refusal, the reader returns to it
        const saved = started.rebuilding ? `${name} is being computed with the new spec` : `${name} has the new spec`
        const untold = started.warnings?.filter((warning) => !judged.warnings.includes(warning))
        tellOutcome(name === started.name ? saved : `${started.name} started`, untold)
        go(link(['queries', started.name]))
      }
    } catch (problem) {
      setError(problem)
    }
    setStarting(false)
  }

  const other = name === undefined ? '' : nameIn(text)
  const renamed = other !== '' && other !== name
  return (
    <>
      <div class="head">
        <h1>{name === undefined ? 'New query' : `Edit ${name}`}</h1>
        {!choosing && (
          <div class="end">
            {name === undefined && (
              <button type="button" onClick={() => setChoosing(true)}>
                Examples
              </button>
            )}
            {name !== undefined && text !== original && (
              <button type="button" onClick={() => write(original)}>
                Discard changes
              </button>
            )}
            <CopyCurl command={() => (name === undefined || renamed ? curl('post', 'queries', text) : curl('put', address('/queries/{query}', { query: name }), text))} />
            <button type="button" class="main" disabled={!ready || starting} onClick={() => void start()} title="Ctrl+Enter">
              {name === undefined || renamed ? 'Start' : 'Save'}
            </button>
          </div>
        )}
        {choosing && text !== '' && (
          <div class="end">
            <button type="button" onClick={() => setChoosing(false)}>
              Back to the spec
            </button>
          </div>
        )}
      </div>
      {(error ?? loaded.error) !== undefined && <Problem error={error ?? loaded.error} />}
      {choosing ? (
        <Choose choose={write} topics={known.topics} />
      ) : (
        <div class="columns">
          <div class="stack">
            <div class="panel editing">
              <Editor key={written} text={text} change={setText} label="Query spec" marks={marks} language={() => specLanguage(known)} submit={() => void start()} />
            </div>
            {renamed && <p class="note">{`The spec has another name. It starts the query ${other}, and ${name} stays as it is.`}</p>}
            <Findings judged={judged} />
            {name !== undefined && !renamed && ready && text !== original && <Effects name={name} text={text} />}
          </div>
          <PreviewPanel judged={judged} text={text} />
        </div>
      )}
    </>
  )
}

const none: SpecProblem[] = []

function nameIn(text: string): string {
  try {
    const spec = parseSpec(text)
    return isObject(spec) ? textMember(spec, 'name') : ''
  } catch {
    return ''
  }
}

type Launched = { name: string; warnings?: string[]; rebuilding?: boolean }

/** Starts or changes the query; undefined where the reader thought better of it. */
async function launch(text: string, edited: string | undefined, original: string): Promise<Launched | undefined> {
  if (edited === undefined || nameIn(text) !== edited) return { name: (await call('post', '/queries', { body: text })).name }
  if (text === original) return { name: edited }
  const now = writtenSpec(await call('get', '/queries/{query}', { path: { query: edited } }))
  const replaced = 'Somebody has changed the query since you opened it. Your spec takes the place of theirs.'
  if (now !== original && !(await ask(`Replace the spec of ${edited}?`, replaced, 'Replace'))) return undefined
  return changeQuery(edited, text)
}

function Findings({ judged }: { judged: Judgement | undefined }) {
  if (!judged) return null
  return (
    <div aria-live="polite">
      {judged.problems.map((problem) => (
        <p key={problem.pointer + problem.message} class="note red problem">
          <span class="mono small">
            {problem.line}:{problem.column}
          </span>{' '}
          {problem.message}
        </p>
      ))}
      {judged.warnings.map((warning) => (
        <p key={warning} class="note amber">
          {warning}
        </p>
      ))}
      {judged.refused !== undefined && <Problem error={judged.refused} />}
    </div>
  )
}

function PreviewPanel({ judged, text }: { judged: Judgement | undefined; text: string }) {
  const { preview, refused, problems = none } = judged ?? {}
  const waiting = text.trim() !== '' && (judged?.text !== text || (judged.valid && !preview && refused === undefined))
  return (
    <Panel title="Preview" aside={preview ? `of the last ${plural(preview.counts.in, 'row')}` : undefined} end={<span class="quiet small">{waiting ? 'Checking…' : ''}</span>}>
      {!preview && <p class="empty">{problems.length > 0 ? 'Rows appear when the spec has no problem.' : waiting ? 'Trying the spec with the last records.' : refused !== undefined ? 'There is no preview.' : 'Rows appear as you type.'}</p>}
      {preview && <PreviewRows preview={preview} told={judged?.warnings} />}
    </Panel>
  )
}

const shownTopics = 24

/** What to begin with: a topic, or an example by its question. */
function Choose({ choose, topics }: { choose: (text: string) => void; topics: () => Promise<string[]> }) {
  const [names, setNames] = useState<string[]>()
  const [search, setSearch] = useState('')
  const [progress, setProgress] = useState('')
  const [error, setError] = useState<unknown>()
  const alive = useRef(true)
  const sources = useLive(loadSources, 'sources', 0).data ?? []
  const isTable = (topic: string) => sources.some((source) => !isKafka(source) && source.tables.some((table) => table.topic === topic))
  useEffect(() => {
    void topics().then((found) => alive.current && setNames(found))
    return () => void (alive.current = false)
  }, [])
  const load = async () => {
    try {
      await loadFlights(setProgress)
      setNames([...new Set([...(names ?? []), 'flights', 'weather'])])
    } catch (problem) {
      setError(problem)
    }
    setProgress('')
  }
  const found = (names ?? []).filter((topic) => topic.toLowerCase().includes(search.toLowerCase()))
  const missing = names !== undefined && (may('consume') || may('produce')) && !(names.includes('flights') && names.includes('weather'))
  return (
    <div class="stack">
      <Panel
        title="Begin with a topic"
        end={
          (names?.length ?? 0) > shownTopics && (
            <input type="search" data-search placeholder="Search  /" aria-label="Search topics" value={search} onInput={(e) => setSearch(e.currentTarget.value)} />
          )
        }
      >
        <div class="row">
          {found.slice(0, shownTopics).map((topic) => (
            <button key={topic} type="button" class="chip" onClick={() => choose(starter(topic, isTable(topic)))}>
              <Name text={topic} />
            </button>
          ))}
          {found.length > shownTopics && <span class="quiet">{count(found.length - shownTopics)} more</span>}
          <button type="button" onClick={() => choose(starter(''))}>
            An empty spec
          </button>
        </div>
      </Panel>
      <Panel title="Or with a question" aside="about the departures and the weather of New York in 2013">
        {error !== undefined && <Problem error={error} />}
        {missing && (
          <p class="note row" style={{ marginBottom: '12px' }}>
            They read the topics flights and weather, which this node does not have yet.
            {may('admin') && (
              <button type="button" class="main" disabled={progress !== ''} onClick={() => void load()}>
                Load the flights
              </button>
            )}
            <span role="status">{progress}</span>
          </p>
        )}
        <ul class="examples">
          {examples.map((example) => (
            <li key={example.name}>
              <button type="button" onClick={() => choose(example.spec)}>
                <b>{example.question}</b>
                <span class="quiet small">{example.shows}</span>
              </button>
            </li>
          ))}
        </ul>
      </Panel>
    </div>
  )
}
