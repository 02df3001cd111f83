import { useEffect, useRef, useState } from 'preact/hooks'
import { call, type ListedGroup } from '../api/client'
import { link } from '../route'
import { may } from '../session'
import { count, duration, plural } from '../ui/format'
import { ask, Problem, submits, tell, tellFailure } from '../ui/parts'

type Stored = NonNullable<ListedGroup['queue']>

const total = ({ partitions }: ListedGroup, of: 'leased' | 'delayed' | 'skipped'): number => partitions.reduce((sum, p) => sum + (p[of] ?? 0), 0)

/** Whether a group is known to be a work queue. One without settings and unfinished jobs looks like any reader. */
export const isQueue = (group: ListedGroup): boolean => group.queue !== undefined || group.partitions.some((p) => p.leased !== undefined)

/** The unfinished jobs of a queue, and those that were deleted before a worker finished them. */
export function Jobs({ group }: { group: ListedGroup }) {
  if (!isQueue(group)) return <>–</>
  const attempts = Math.max(0, ...group.partitions.map((p) => p.attempts ?? 0))
  const skipped = total(group, 'skipped')
  return (
    <ul>
      <li>
        {count(total(group, 'leased'))} leased{attempts > 1 && `, one of them ${attempts} times`}
      </li>
      <li>{count(total(group, 'delayed'))} delayed</li>
      {skipped > 0 && <li class="state failed">{count(skipped)} skipped: deleted before they were finished</li>}
    </ul>
  )
}

function summaryOf({ max_attempts, lease_ms, backoff_ms, ordered }: Stored): string {
  const pauses = backoff_ms?.length ? `, pauses of ${backoff_ms.map(duration).join(', ')}` : ''
  return `${plural(max_attempts, 'attempt')}, leases of ${duration(lease_ms)}${pauses}${ordered ? ', in order by key' : ''}`
}

async function retry(topic: string, group: string, reload: () => void): Promise<void> {
  const effect = `They return to this queue, at attempt 1. Nothing is appended to ${topic}, so its other readers do not get them again.`
  if (!(await ask(`Retry the dead letters of ${group}?`, effect, 'Retry', false))) return
  try {
    let jobs = 0
    for (let more = true; more; ) {
      const { retried, left } = await call('post', '/broker/retry', { body: { topic, group } })
      jobs += retried
      more = retried > 0 && left > 0
    }
    tell(`${plural(jobs, 'job')} returned to ${group}`)
  } catch (error) {
    tellFailure(error)
  }
  reload()
}

/** The settings of a group that is or may be a queue, and what can be done with it. */
export function QueueActions({ topic, group, edit, reload }: { topic: string; group: ListedGroup; edit: () => void; reload: () => void }) {
  if (group.members) return <>–</>
  const name = group.group
  return (
    <>
      {group.queue && <div>{summaryOf(group.queue)}</div>}
      <div class="row">
        {isQueue(group) && <a href={link(['topics', group.queue?.dead_topic ?? `${topic}.${name}.dead`])}>Dead letters</a>}
        <button type="button" class="plain" aria-label={`Retry the dead letters of ${name}`} onClick={() => void retry(topic, name, reload)}>
          Retry
        </button>
        {may('admin', topic) && (
          <button type="button" class="plain" aria-label={`Settings of the queue ${name}`} onClick={edit}>
            Settings
          </button>
        )}
      </div>
    </>
  )
}

/** A dialog that replaces all settings of a queue. Without a group, it asks for the name of a new one. */
export function QueueSettings({ topic, group, close }: { topic: string; group: ListedGroup | undefined; close: () => void }) {
  const dialog = useRef<HTMLDialogElement>(null)
  const stored = group?.queue
  const [form, setForm] = useState({
    name: group?.group ?? '',
    attempts: String(stored?.max_attempts ?? 5),
    lease: String(stored?.lease_ms ?? 30_000),
    backoff: stored?.backoff_ms?.join(', ') ?? '',
    dead: stored?.dead_topic ?? '',
  })
  const [ordered, setOrdered] = useState(stored?.ordered ?? false)
  const [error, setError] = useState<unknown>()
  useEffect(() => dialog.current?.showModal(), [])
  const input = (name: keyof typeof form) => ({
    value: form[name],
    onInput: (event: { currentTarget: HTMLInputElement }) => setForm({ ...form, [name]: event.currentTarget.value }),
  })
  const save = async () => {
    const pauses = form.backoff.match(/\d+/g)?.map(Number)
    const body = {
      max_attempts: Number(form.attempts),
      lease_ms: Number(form.lease),
      ordered,
      ...(pauses && { backoff_ms: pauses }),
      ...(form.dead !== '' && { dead_topic: form.dead }),
    }
    try {
      await call('put', '/broker/queue/{topic}/{group}', { path: { topic, group: form.name }, body })
      tell(`The settings of ${form.name} are saved`)
      close()
    } catch (problem) {
      setError(problem)
    }
  }
  return (
    <dialog ref={dialog} aria-labelledby="queue" onClose={close}>
      <h2 id="queue">{group ? `The queue ${group.group} in ${topic}` : `A new queue in ${topic}`}</h2>
      <form class="stack" onSubmit={submits(save)}>
        {!group && (
          <label class="field">
            Group
            <input required {...input('name')} />
          </label>
        )}
        <label class="field">
          Attempts before a job is a dead letter
          <input type="number" required min={1} {...input('attempts')} />
        </label>
        <label class="field">
          Lease, in milliseconds
          <input type="number" required min={1} {...input('lease')} />
        </label>
        <label class="field">
          Pauses after failures, in milliseconds; the last repeats
          <input pattern="[0-9, ]*" placeholder="none, or like 1000, 60000" {...input('backoff')} />
        </label>
        <label class="field">
          Topic for dead letters
          <input placeholder={`${topic}.${form.name || 'GROUP'}.dead`} {...input('dead')} />
        </label>
        <label>
          <input type="checkbox" checked={ordered} onChange={(event) => setOrdered(event.currentTarget.checked)} /> Run the jobs of each key in order
        </label>
        {error !== undefined && <Problem error={error} />}
        <div class="row">
          <button type="button" onClick={close}>
            Cancel
          </button>
          <button type="submit" class="main">
            Save
          </button>
        </div>
      </form>
    </dialog>
  )
}
