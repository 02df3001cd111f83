import { useEffect, useState } from 'preact/hooks'
import { call, Refusal } from '../api/client'
import { sentence } from '../ui/format'
import { ask } from '../ui/parts'

type Method = 'keep' | 'replace' | 'rebuild'

const put = (name: string, text: string, state: Method, options: { allow_loss?: string; dry_run?: string } = {}) =>
  call('put', '/queries/{query}', { path: { query: name }, query: { state, ...options }, body: text })

type Answer = Awaited<ReturnType<typeof put>>

/** The dry run of the way in which `changeQuery` would give the query the spec `text`. */
async function assess(name: string, text: string): Promise<{ method: Method; answer: Answer }> {
  const tryOut = async (method: Method) => ({ method, answer: await put(name, text, method, { dry_run: '1' }) })
  const edit = await tryOut('keep')
  if (edit.answer.refusal === undefined) return edit
  const replacement = await tryOut('replace')
  return replacement.answer.refusal?.error === 'not_replaceable' ? tryOut('rebuild') : replacement
}

const lossesOf = (answer: Answer): string[] => [...(answer.loses ?? []), ...(answer.repeats ?? [])].map(sentence)

const explanations = {
  replace:
    'The new spec reads the old records while the old one keeps running, and then takes over where that ends.',
  rebuild:
    'A rebuild reads all records again with the new spec, while the old one keeps running. When it has caught up, ' +
    'all its rows are added to the results.',
}

/** Edits the query if its state fits, and otherwise asks first. It returns undefined if the reader declines. */
export async function changeQuery(name: string, text: string): Promise<{ name: string; warnings?: string[] } | undefined> {
  try {
    return { name: (await put(name, text, 'keep')).name } // the editor has shown its warnings
  } catch (error) {
    if (!(error instanceof Refusal) || error.code !== 'state_incompatible') throw error
  }
  const { method, answer } = await assess(name, text)
  if (method === 'keep') return put(name, text, method)
  const verb = method === 'replace' ? 'Replace' : 'Rebuild'
  const loses = answer.refusal?.error === 'rows_lost'
  const what = ['The state of the query does not fit this spec.', explanations[method], ...lossesOf(answer)].join(' ')
  const agreed = await ask(`${verb} ${name}?`, what, loses ? `${verb} anyway` : verb, loses)
  return agreed ? put(name, text, method, loses ? { allow_loss: '1' } : {}) : undefined
}

const headlines = {
  keep: 'Saving keeps the state.',
  replace: 'Saving computes the state again.',
  rebuild: 'Saving computes all rows again.',
}

/** What saving the valid spec `text` would do to the query `name`. */
export function Effects({ name, text }: { name: string; text: string }) {
  const [found, setFound] = useState<Awaited<ReturnType<typeof assess>>>()
  useEffect(() => {
    let isCurrent = true
    setFound(undefined)
    // An error is shown when the reader saves.
    assess(name, text)
      .then((result) => isCurrent && setFound(result))
      .catch(() => undefined)
    return () => void (isCurrent = false)
  }, [name, text])
  const changes = found?.answer.changes ?? []
  if (found === undefined || changes.length === 0) return null
  const { method, answer } = found
  const lines = [
    ...changes.map((change) => `${change.at} ${change.effect}.`),
    ...lossesOf(answer),
    ...(answer.dependents ?? []).filter((d) => d.state !== 'kept').map((d) => `${d.query} is rebuilt too.`),
  ]
  return (
    <p class={method === 'keep' ? 'note effects' : 'note amber effects'} aria-live="polite">
      {[headlines[method], ...lines].join(' ')}
    </p>
  )
}
