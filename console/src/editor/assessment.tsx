import { useEffect, useState } from 'preact/hooks'
import { call } from '../api/client'
import { askingBeforeLoss, reasonOf } from '../consent'
import { sentence } from '../ui/format'

const put = (name: string, text: string, query: { state?: 'keep'; allow_loss?: string; dry_run?: string }) =>
  call('put', '/queries/{query}', { path: { query: name }, query, body: text })

type Answer = Awaited<ReturnType<typeof put>>

/** Gives a query the spec `text`. It asks first if rows would be lost, and returns undefined if the reader declines. */
export const changeQuery = (name: string, text: string): Promise<Answer | undefined> =>
  askingBeforeLoss('Save', name, {
    run: (allow_loss) => put(name, text, { allow_loss }),
    fromNow: () => put(name, text, { state: 'keep' }),
    // A refusal names the losses only, but allow_loss also permits breaking a dependent.
    furtherDamage: async () => {
      const { warnings } = await put(name, text, { allow_loss: '1', dry_run: '1' })
      return warnings.filter((warning) => warning.includes('does not work with the new definition'))
    },
  })

const headlines: Record<string, string> = {
  edit: 'Saving keeps the state.',
  replace: 'Saving computes the state again.',
  rebuild: 'Saving computes all rows again.',
}

/** What saving the valid spec `text` would do to the query `name`. */
export function Effects({ name, text }: { name: string; text: string }) {
  const [answer, setAnswer] = useState<Answer>()
  useEffect(() => {
    let isCurrent = true
    setAnswer(undefined)
    // An error is shown when the reader saves.
    put(name, text, { dry_run: '1' })
      .then((result) => isCurrent && setAnswer(result))
      .catch(() => undefined)
    return () => void (isCurrent = false)
  }, [name, text])
  const { method = '', changes = [], loses = [], repeats = [], dependents = [], unchecked, refusal } = answer ?? {}
  if (refusal) {
    const asks = refusal.error === 'rows_lost'
    return (
      <p class={`note ${asks ? 'amber' : 'red'} effects`} aria-live="polite">
        {asks ? 'Saving asks first.' : 'Saving is refused.'} {reasonOf(refusal.message)}
      </p>
    )
  }
  if (changes.length === 0) return null
  const lines = [
    ...changes.map((change) => `${change.at} ${change.effect}.`),
    ...[...loses, ...repeats].map(sentence),
    ...dependents.filter((d) => d.state !== 'kept').map((d) => `${d.query} is computed again too.`),
    ...(unchecked ? [sentence(unchecked)] : []),
  ]
  return (
    <p class={`note ${loses.length + repeats.length > 0 ? 'amber' : ''} effects`} aria-live="polite">
      {[headlines[method], ...lines].join(' ')}
    </p>
  )
}
