import { call, type Topic } from '../api/client'
import { useLive } from '../live'
import { link } from '../route'
import { may } from '../session'
import { duration, plural } from '../ui/format'
import { ask, attempt, Time } from '../ui/parts'

/**
 * A transaction of a Kafka producer, and the records of a topic that readers cannot see until it ends. `id` is empty if
 * the token does not cover it.
 */
export type Hold = { id: string; topic: string; records: number; ageMs: number; deadlineMs: number }

// Transactions that last until a checkpoint of their producer are normal. Short ones are not worth a note.
const notedAfterMs = 5000
const overdueAfterMs = 60_000

/** Adds up the partitions of each transaction and topic. */
function merged(holds: Hold[]): Hold[] {
  const all = new Map<string, Hold>()
  for (const hold of holds) {
    const key = `${hold.topic}\n${hold.id}`
    all.set(key, { ...hold, records: hold.records + (all.get(key)?.records ?? 0) })
  }
  return [...all.values()].filter(({ records }) => records > 0)
}

/** The transactions that hold back the readers of a topic. */
export function holdsOf({ topic, detail }: Topic): Hold[] {
  const holds = detail
    .flatMap((partition) => partition.held_by ?? [])
    .map((h) => ({
      id: h.transactional_id,
      topic,
      records: h.records,
      ageMs: Date.now() - h.started_ms,
      deadlineMs: h.deadline_ms,
    }))
  return merged(holds).filter(({ ageMs }) => ageMs >= notedAfterMs)
}

/** The transactions that have held back readers for long, oldest first. */
export function useOverdueHolds() {
  return useLive(
    async (signal) => {
      if (!may('admin') && !may('consume') && !may('produce')) return []
      const { transactions } = await call('get', '/transactions', { query: { limit: 100 }, signal })
      return merged(
        transactions
          .filter((t) => t.age_ms >= overdueAfterMs)
          .flatMap((t) =>
            t.partitions.map((p) => ({
              id: t.transactional_id,
              topic: p.topic,
              records: p.withheld,
              ageMs: t.age_ms,
              deadlineMs: t.deadline_ms,
            })),
          ),
      )
    },
    'transactions',
    10_000,
  )
}

const shownHolds = 3

/** Notes that explain why readers wait, each with a button that aborts its transaction. */
export function Holds({ holds, reload }: { holds: Hold[]; reload: () => void }) {
  if (holds.length === 0) return null
  const abort = async (id: string) => {
    const effect = 'Its records are discarded in all topics. Its producer gets an error, and has to be started again.'
    if (!(await ask(`Abort the transaction ${id}?`, effect, 'Abort'))) return
    await attempt(
      () => call('post', '/transactions/abort', { body: { transactional_id: id } }),
      `${id} aborted`,
      reload,
    )
  }
  return (
    <div class="holds">
      {holds.slice(0, shownHolds).map(({ id, topic, records, ageMs, deadlineMs }) => (
        <p key={`${topic}\n${id}`} class={ageMs >= overdueAfterMs ? 'note amber' : 'note'}>
          The transaction{' '}
          {id === '' ? (
            'of another producer'
          ) : (
            <b>
              <bdi>{id}</bdi>
            </b>
          )}{' '}
          has been open for {duration(ageMs)}, and holds back {plural(records, 'record')} of{' '}
          <a href={link(['topics', topic], { show: 'partitions' })}>{topic}</a>. It times out at{' '}
          <Time ms={deadlineMs} />.{' '}
          {id !== '' && may('admin', id) && (
            <button type="button" class="plain" onClick={() => void abort(id)}>
              Abort
            </button>
          )}
        </p>
      ))}
      {holds.length > shownHolds && (
        <p class="note">
          <code>leat transactions list</code> shows {plural(holds.length - shownHolds, 'other')}.
        </p>
      )}
    </div>
  )
}
