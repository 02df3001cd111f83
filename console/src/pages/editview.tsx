import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { curl, Refusal, type QueryStatus } from '../api/client'
import { numberMember } from '../api/logs'
import { keepChange, storedChange } from '../editor/draft'
import { Editor } from '../editor/editor'
import { loadPreview, PreviewRows } from '../editor/preview'
import { useLive } from '../live'
import { link, route, useGo } from '../route'
import { Catalogue } from '../sql/catalogue'
import { newestSpec } from '../sql/definition'
import { Dependents } from '../sql/dependents'
import { Failed, useMarks, type Failure } from '../sql/failure'
import { sqlLanguage } from '../sql/language'
import { loadReplacement, parseReplacement, replaceView, type Saved } from '../sql/replacement'
import { plural } from '../ui/format'
import { CopyCurl, Panel, Problem, tellFailure, tellOutcome } from '../ui/parts'

const pauseMs = 350

/** The text as it was when the reader last paused. */
function usePaused(text: string): string {
  const [paused, setPaused] = useState(text)
  useEffect(() => {
    const timer = setTimeout(() => setPaused(text), pauseMs)
    return () => clearTimeout(timer)
  }, [text])
  return paused
}

/** Edits a materialized view as the statement that replaces it. */
export function EditView({ query }: { query: QueryStatus }) {
  const { data, error } = useLive((signal) => loadReplacement(query.name, signal), query.name, 0)
  if (data !== undefined) return <Editing query={query} original={data} />
  return (
    <div class="stack">
      <h1>Edit {query.name}</h1>
      {error === undefined ? <p class="empty">Loading…</p> : <Problem error={error} />}
    </div>
  )
}

function announce(name: string, { warnings, rebuilding }: Saved): void {
  const done = rebuilding ? `${name} is saved, and the rebuilds continue` : `${name} has the new definition`
  tellOutcome(done, warnings)
}

function Editing({ query, original }: { query: QueryStatus; original: string }) {
  const go = useGo()
  const { name } = query
  const draftKey = `leat-draft/view/${name}`
  const [text, setText] = useState(() => storedChange(draftKey, original) ?? original)
  const [discards, setDiscards] = useState(0)
  const [saving, setSaving] = useState(false)
  const [failure, setFailure] = useState<Failure>()
  const known = useRef(original) // the newest definition that is not somebody else's
  const catalogue = useMemo(() => new Catalogue(), [])
  const marks = useMarks(failure, text)
  useLayoutEffect(() => keepChange(draftKey, original, text), [text])

  // Any other statement could replace or drop another view without a question.
  const replacesView = (statement: string): boolean => parseReplacement(statement)?.name === parseReplacement(original)?.name
  const paused = usePaused(text)
  const save = async (): Promise<void> => {
    if (saving || !replacesView(text)) return
    const here = route.value
    setSaving(true)
    setFailure(undefined)
    try {
      const saved = await replaceView(name, text, known.current)
      if (saved) {
        if (!saved.rebuilding) sessionStorage.removeItem(draftKey) // after a late refusal, the reader returns to it
        announce(name, saved)
        go(link(['queries', name]))
      }
    } catch (error) {
      const detail = error instanceof Refusal ? error.detail : {}
      // A definition whose rebuild has failed is stored nevertheless.
      if (detail['sqlstate'] === '55000') known.current = await loadReplacement(name).catch(() => known.current)
      if (route.value === here) setFailure({ error, text, position: numberMember(detail, 'position') ?? 0 })
      else tellFailure(error)
    }
    setSaving(false)
  }
  const discard = (): void => {
    setText(original)
    setFailure(undefined)
    setDiscards(discards + 1)
  }
  return (
    <>
      <div class="head">
        <h1>Edit {name}</h1>
        <div class="end">
          {text !== original && (
            <button type="button" disabled={saving} onClick={discard}>
              Discard changes
            </button>
          )}
          <CopyCurl command={() => curl('post', 'sql', `${text}\n`)} />
          <button type="button" class="main" disabled={saving || !replacesView(text)} title="Ctrl+Enter" onClick={() => void save()}>
            {saving ? 'Saving…' : 'Save'}
          </button>
        </div>
      </div>
      <div class="columns">
        <div class="stack">
          <div class="panel editing view">
            <Editor
              key={discards}
              label="SQL statement"
              text={text}
              change={setText}
              language={() => sqlLanguage(catalogue)}
              marks={marks}
              submit={() => void save()}
            />
          </div>
          {!replacesView(paused) && (
            <p class="note amber" role="alert">
              This page saves one CREATE OR REPLACE MATERIALIZED VIEW for {name}. Run other statements on the page{' '}
              <a href={link(['sql'])}>SQL</a>.
            </p>
          )}
          {failure && <Failed {...failure} />}
          <Dependents name={name} statement={paused !== original && replacesView(paused) ? paused : undefined} />
        </div>
        <ViewPreview query={query} statement={paused} original={original} />
      </div>
    </>
  )
}

/** The node previews specs, so the SELECT is tried within the stored spec. That is only right while the options are the same. */
function ViewPreview({ query, statement, original }: { query: QueryStatus; statement: string; original: string }) {
  const parts = parseReplacement(statement)
  const select = parts?.options === parseReplacement(original)?.options ? parts?.select : undefined
  const live = useLive(
    async (signal) => (select === undefined ? undefined : await loadPreview({ ...newestSpec(query), sql: select }, signal)),
    select ?? '',
    0,
  )
  const preview = live.data ?? live.old
  if (select === undefined) {
    return (
      <Panel title="Preview">
        <p class="empty">{parts ? 'There is no preview of a change of the options.' : 'There is no preview.'}</p>
      </Panel>
    )
  }
  return (
    <Panel title="Preview" aside={preview && `of the last ${plural(preview.counts.in, 'row')}`}>
      {live.error !== undefined && <Problem error={live.error} />}
      {live.error === undefined && !preview && <p class="empty">Trying the statement with the last records.</p>}
      {preview && (
        <div class={live.data ? '' : 'stale'}>
          <PreviewRows preview={preview} />
        </div>
      )}
    </Panel>
  )
}
