import { useState } from 'preact/hooks'
import { call, type Topic } from '../api/client'
import { useLive } from '../live'
import { link, listParams } from '../route'
import { may } from '../session'
import { bytes, count } from '../ui/format'
import { Pager } from '../ui/pager'
import { Problem, submits, tell, Time } from '../ui/parts'
import { right, Table } from '../ui/table'
import { Import } from './import'

const perPage = 40
const byName = new Intl.Collator('en', { numeric: true }).compare // v9 before v10

export type Sizes = { records: number; bytes: number }
export const sizesOf = (detail: Topic['detail']): Sizes => ({
  records: detail.reduce((sum, p) => sum + p.next_offset - p.first_offset - (p.hidden ?? 0), 0),
  bytes: detail.reduce((sum, p) => sum + p.bytes, 0),
})

export function Topics() {
  const { search, page: wanted, find, turn } = listParams()
  const list = useLive(async (signal) => (await call('get', '/broker/topics', { signal })).topics, 'topics', 2000)
  const found = (list.data ?? []).filter((t) => t.topic.toLowerCase().includes(search.toLowerCase())).sort((a, b) => byName(a.topic, b.topic))
  const page = Math.min(wanted, Math.max(0, Math.ceil(found.length / perPage) - 1)) // rows may have gone
  const shown = found.slice(page * perPage, (page + 1) * perPage)
  const names = shown.map((t) => t.topic)
  // What a topic holds is asked topic by topic, and therefore seldom.
  const sizes = useLive(
    async (signal) => {
      const found = new Map<string, Sizes>()
      const ask = async (topic: string) => found.set(topic, sizesOf((await call('get', '/broker/topics/{topic}', { path: { topic }, signal })).detail))
      await Promise.allSettled(names.map(ask)) // a topic may be deleted meanwhile
      return found
    },
    `sizes/${names.join('/')}`,
    10_000,
  )
  return (
    <>
      <div class="head">
        <h1>Topics</h1>
        <span class="quiet">{list.data && count(list.data.length)}</span>
        <div class="end">
          <input type="search" data-search placeholder="Search  /" aria-label="Search topics" value={search} onInput={(e) => find(e.currentTarget.value)} />
        </div>
      </div>
      {list.error !== undefined && <Problem error={list.error} />}
      <div class="columns" style={{ marginBottom: '14px' }}>
        {may('produce') && (
          <details class="panel">
            <summary>Import a file</summary>
            <div style={{ marginTop: '10px' }}>
              <Import />
            </div>
          </details>
        )}
        {may('admin') && <Create done={list.reload} />}
      </div>
      <div class="panel">
        {shown.length === 0 ? (
          <p class="empty">{list.data ? (list.data.length > 0 ? `No topic has “${search}” in its name.` : 'There is no topic yet. A record that is sent to one makes it.') : 'Loading…'}</p>
        ) : (
          <Table label="Topics" class="middle" columns={['Topic', { title: 'Partitions', class: 'right roomy' }, right('Records'), right('Size'), { title: 'Created', class: 'roomy' }]}>
            {shown.map((t) => {
              const size = (sizes.data ?? sizes.old)?.get(t.topic)
              return (
                <tr key={t.topic}>
                  <td class="name">
                    <a href={link(['topics', t.topic])}>{t.topic}</a>
                  </td>
                  <td class="right roomy">{t.partitions}</td>
                  <td class="right">{size ? count(size.records) : '–'}</td>
                  <td class="right nowrap">{size ? bytes(size.bytes) : '–'}</td>
                  <td class="roomy">
                    <Time ms={t.created_ms} />
                  </td>
                </tr>
              )
            })}
          </Table>
        )}
        <Pager page={page} perPage={perPage} shown={Math.min(perPage, found.length - page * perPage)} last={(page + 1) * perPage >= found.length} total={found.length} turn={turn} />
      </div>
    </>
  )
}

function Create({ done }: { done: () => void }) {
  const [name, setName] = useState('')
  const [partitions, setPartitions] = useState(8)
  const [compact, setCompact] = useState(false)
  const [error, setError] = useState<unknown>()
  const create = async () => {
    setError(undefined)
    try {
      await call('post', '/broker/topics', { body: { name, partitions, ...(compact ? { compact } : {}) } })
      tell(`${name} created`)
      setName('')
      done()
    } catch (problem) {
      setError(problem)
    }
  }
  return (
    <details class="panel">
      <summary>Create a topic</summary>
      <form class="row bottom" style={{ marginTop: '10px' }} onSubmit={submits(create)}>
        <label class="field">
          Name
          <input required value={name} onInput={(e) => setName(e.currentTarget.value)} />
        </label>
        <label class="field">
          Partitions
          <input type="number" min={1} max={256} value={partitions} onInput={(e) => setPartitions(e.currentTarget.valueAsNumber)} />
        </label>
        <label class="check">
          <input type="checkbox" checked={compact} onChange={(e) => setCompact(e.currentTarget.checked)} />
          Keep only the newest record of each key
        </label>
        <button type="submit" class="main">
          Create
        </button>
      </form>
      {error !== undefined && <Problem error={error} />}
    </details>
  )
}
