import type { EditorState } from '@codemirror/state'
import { useCallback } from 'preact/hooks'
import { Refusal } from '../api/client'
import { numberMember, textMember } from '../api/logs'
import { plural, sentence } from '../ui/format'
import { Problem } from '../ui/parts'
import { markAt } from './language'

/** `position` counts the characters of `text` from 1. It is less than 1 if the error has no place in that text. */
export type Failure = { error: unknown; text: string; position: number }

/** Marks a failure as long as the editor has the text that failed. */
export function useMarks(failure: Failure | undefined, text: string) {
  const marked = failure?.text === text && failure.position > 0 ? failure : undefined
  return useCallback(
    (state: EditorState) => (marked ? [markAt(state, marked.position, (marked.error as Error).message)] : []),
    [marked],
  )
}

/** The error of a statement, with its line and column, its SQLSTATE and its hint. */
export function Failed({ error, text, position }: Failure) {
  if (!(error instanceof Refusal) || !('sqlstate' in error.detail)) return <Problem error={error} />
  const lines = Array.from(text)
    .slice(0, position - 1)
    .join('')
    .split('\n')
  const completed = numberMember(error.detail, 'completed')
  return (
    <div class="note red" role="alert">
      <p>
        {position > 0 && (
          <span class="mono small">
            {lines.length}:{Array.from(lines.at(-1)!).length + 1}{' '}
          </span>
        )}
        {sentence(error.message)} <span class="mono small">({textMember(error.detail, 'sqlstate')})</span>
      </p>
      <p>{textMember(error.detail, 'hint')}</p>
      {completed !== undefined && <p>{plural(completed, 'statement')} before it took effect.</p>}
    </div>
  )
}
