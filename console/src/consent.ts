import { Refusal } from './api/client'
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
