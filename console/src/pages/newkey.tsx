import { useState } from 'preact/hooks'
import { call } from '../api/client'
import { link, useGo } from '../route'
import { Problem, submits, tell } from '../ui/parts'

const units: Record<string, number> = { ms: 1, s: 1000, min: 60_000, m: 60_000, h: 3_600_000, d: 86_400_000 }
const durations = '(\\d+(\\.\\d+)?) ?(ms|s|min|m|h|d)'

/** Milliseconds; null for a key that is kept for ever. */
export function lifetimeOf(typed: string): number | null {
  const found = new RegExp(`^${durations}$`).exec(typed.trim())
  return found ? Math.max(1, Math.round(Number(found[1]) * units[found[3]!]!)) : null
}

/** A field for the time after which a key is deleted. */
export function Lifetime({ typed, change, now = 'never' }: { typed: string; change: (typed: string) => void; now?: string }) {
  return (
    <label class="field">
      Expires in
      <input style={{ width: '130px' }} pattern={` *(never|${durations})? *`} title="a time such as 90s, 15 min, 12h or 7d, or never" placeholder={now} value={typed} onInput={(e) => change(e.currentTarget.value)} />
    </label>
  )
}

/** A form that sets a key that there is not yet. */
export function NewKey({ namespace, done }: { namespace: string; done: () => void }) {
  const go = useGo()
  const [space, setSpace] = useState(namespace)
  const [key, setKey] = useState('')
  const [value, setValue] = useState('')
  const [lifetime, setLifetime] = useState('')
  const [error, setError] = useState<unknown>()
  const create = async () => {
    setError(undefined)
    const ttl = lifetimeOf(lifetime)
    try {
      // With cas 0 a key that exists stays as it is.
      await call('post', '/kv/{namespace}/{key}', { path: { namespace: space, key }, query: { cas: 0, ...(ttl === null ? {} : { ttl_ms: ttl }) }, body: value })
      tell(`${key} is set`)
      setKey('')
      setValue('')
      done()
      go(link(['keys', space]))
    } catch (problem) {
      setError(problem)
    }
  }
  return (
    <details class="panel" style={{ marginBottom: '14px' }}>
      <summary>Set a new key</summary>
      <form class="stack" style={{ marginTop: '10px' }} onSubmit={submits(create)}>
        <div class="row bottom">
          <label class="field">
            Namespace
            <input required value={space} onInput={(e) => setSpace(e.currentTarget.value)} />
          </label>
          <label class="field">
            Key
            <input required value={key} onInput={(e) => setKey(e.currentTarget.value)} />
          </label>
          <Lifetime typed={lifetime} change={setLifetime} />
        </div>
        <label class="field" style={{ display: 'flex' }}>
          Value
          <textarea rows={3} value={value} onInput={(e) => setValue(e.currentTarget.value)} />
        </label>
        <p class="row">
          <button type="submit" class="main">
            Set the key
          </button>
        </p>
        {error !== undefined && <Problem error={error} />}
      </form>
    </details>
  )
}
