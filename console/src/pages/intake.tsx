import { call, type Topic } from '../api/client'
import { useLive } from '../live'
import { may } from '../session'
import { count, plural } from '../ui/format'
import { Problem } from '../ui/parts'

const accepted = new Set(['stored', 'duplicate', 'handshake'])
const reasons: Record<string, string> = {
  invalid_signature: 'with a missing, wrong or old signature',
  invalid_json: 'with a body that is not JSON',
  invalid_envelope: 'with an invalid CloudEvent',
  invalid_row: 'with a row that does not fit the schema or lacks the key',
  body_too_large: 'with a body over 1 MiB',
}

/** The settings that say which records a topic accepts, and how they get their key. */
export function Intake({ topic }: { topic: Topic }) {
  const { webhook } = topic
  return (
    <dl class="settings intake">
      <dt>
        Schema <code>enforce_schema</code>
      </dt>
      <dd>{topic.enforce_schema ? `records have to fit ${topic.topic}-value` : 'not enforced'}</dd>
      <dt>
        Key <code>key_field</code>
      </dt>
      <dd>{topic.key_field ? `the field ${topic.key_field}` : 'as the producer sends it'}</dd>
      <dt>
        Hook <code>webhook</code>
      </dt>
      <dd>
        {webhook ? (
          <>
            <p>POST {new URL(`hooks/${topic.topic}`, document.baseURI).href}</p>
            <ul class="small">
              {Object.entries(webhook).map(([name, value]) => (
                <li key={name}>
                  {name}: <code>{[value].flat().join(', ')}</code>
                </li>
              ))}
            </ul>
          </>
        ) : (
          'none'
        )}
      </dd>
    </dl>
  )
}

/** The numbers of requests that this node has refused at the hook of a topic, by the code of the error. */
async function refusalsOf(topic: string, signal: AbortSignal): Promise<[code: string, requests: number][]> {
  const metrics = await call('get', '/metrics', { signal })
  return [...metrics.matchAll(/^leat_hook_requests_total\{(.*)\} (\S+)$/gm)].flatMap(([, labels = '', requests]) => {
    const code = /outcome="(\w+)"/.exec(labels)?.[1] ?? ''
    return labels.includes(`topic="${topic}"`) && !accepted.has(code) ? [[code, Number(requests)]] : []
  })
}

/** Metrics need a token without a prefix. */
export const seesRefusedHooks = (): boolean => may('admin', '') || may('metrics', '')

/** A warning if the hook of a topic has refused requests. */
export function RefusedHooks({ topic }: { topic: string }) {
  const live = useLive((signal) => refusalsOf(topic, signal), `hooks/${topic}`, 10_000)
  if (!live.data) return live.error === undefined ? null : <Problem error={live.error} />
  if (live.data.length === 0) return null
  const total = live.data.reduce((sum, [, requests]) => sum + requests, 0)
  return (
    <div class="note amber refused-hooks">
      <p>This node has refused {plural(total, 'webhook')} since it started:</p>
      <ul>
        {live.data.map(([code, requests]) => (
          <li key={code}>
            {count(requests)} {reasons[code] ?? 'with an error'} ({code})
          </li>
        ))}
      </ul>
    </div>
  )
}
