import { Refusal } from './api/client'
import { textMember } from './api/logs'
import { sentence } from './ui/format'
import { ask } from './ui/parts'

/** The errors that allow_loss overrides, each with the member that lists its causes and the words before them. */
const refusals: Record<string, [member: string, lead: string]> = {
  source_has_readers: ['readers', 'These queries will fail'],
  has_dependents: ['dependents', 'These will stop working'],
  rows_lost: ['losses', 'Rows will be lost'],
}

/** Makes a deletion. If that would destroy more than it names, it asks again, and answers undefined if the user says no. */
export async function despiteLosses<T>(remove: (allowLoss: '0' | '1') => Promise<T>): Promise<T | undefined> {
  try {
    return await remove('0')
  } catch (error) {
    const refusal = error instanceof Refusal ? refusals[error.code] : undefined
    if (!(error instanceof Refusal) || refusal === undefined) throw error
    const [member, lead] = refusal
    const causes = error.detail[member]
    const text = Array.isArray(causes) ? `${lead}: ${causes.join(', ')}.` : sentence(error.message)
    return (await ask('It is still in use', text, 'Delete anyway')) ? remove('1') : undefined
  }
}

/** Whether a text of the node offers allow_loss for the call that it refuses, and not for another one. */
export const offersLoss = (text: string): boolean => /it anyway, use the parameter `allow_loss=1`/.test(text)

/** A refusal as a sentence, without the parameters for which the console has buttons. */
export const reasonOf = (message: string): string =>
  sentence(message.replace(/; to (apply the change to new records only|do it anyway), use [^]*/, ''))

/** SQL has no code of its own for a loss, and has the advice in the hint if the loss is that of a dependent. */
const adviceOf = (error: Refusal): string => `${error.message} ${textMember(error.detail, 'hint')}`

const isLoss = (error: unknown): error is Refusal =>
  error instanceof Refusal && (error.code === 'rows_lost' || (error.detail['sqlstate'] === '55000' && offersLoss(adviceOf(error))))

type Ways<T> = {
  run: (allowLoss: '0' | '1') => Promise<T>
  /** Applies the change to new records only. */
  fromNow?: () => Promise<T>
  /** What else the consent would permit. */
  furtherDamage?: () => Promise<string[]>
}

/**
 * Makes a call that computes the query `name` again. If that would lose or repeat rows, it asks, and returns undefined
 * if the reader declines.
 */
export async function askingBeforeLoss<T>(verb: string, name: string, ways: Ways<T>): Promise<T | undefined> {
  try {
    return await ways.run('0')
  } catch (error) {
    if (!isLoss(error)) throw error
    const reason = reasonOf(error.message)
    if (ways.fromNow && adviceOf(error).includes('to apply the change to new records only, use')) {
      const offer = `${reason} It can keep its rows instead, and apply the change to new records.`
      if (await ask(`Change ${name} from now on?`, offer, 'Apply from now on', false)) return ways.fromNow()
    }
    const damage = [reason, ...((await ways.furtherDamage?.()) ?? []).map(sentence)].join(' ')
    return (await ask(`${verb} ${name} anyway?`, damage, `${verb} anyway`)) ? ways.run('1') : undefined
  }
}
