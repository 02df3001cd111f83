import { useState } from 'preact/hooks'
import { address, call, curl, type ListedGroup, type Topic as Described } from '../api/client'
import { despiteLosses } from '../consent'
import { useLive } from '../live'
import { link, route, setParams, useGo } from '../route'
import { may } from '../session'
import { bytes, count, duration, plural, short } from '../ui/format'
import { ask, copy, CopyCurl, Problem, submits, Tabs, tell, tellFailure, tellWarning } from '../ui/parts'
import { right, Table } from '../ui/table'
import { Import } from './import'
import { Intake, RefusedHooks, seesRefusedHooks } from './intake'
import { Neighbours } from './neighbours'
import { linesOf } from './produced'
import { isQueue, Jobs, QueueActions, QueueSettings } from './queue'
import { Records } from './records'
import { Settings } from './settings'
import { sizesOf } from './topics'
import { Holds, holdsOf } from './transactions'

type Show = 'records' | 'groups' | 'partitions' | 'settings' | 'produce'

export function Topic({ name }: { name: string }) {
  const go = useGo()
  const live = useLive((signal) => call('get', '/broker/topics/{topic}', { path: { topic: name }, signal }), `topic/${name}`, 3000)
  const topic = live.data
  if (!topic) return live.error === undefined ? <p class="empty">Loading {name}…</p> : <Problem error={live.error} />
  const tabs: [Show, string][] = []
  if (may('consume', name)) tabs.push(['records', 'Records'], ['groups', 'Groups'])
  tabs.push(['partitions', 'Partitions'], ['settings', 'Settings'])
  if (may('produce', name) && !topic.source) tabs.push(['produce', 'Produce'])
  const asked = route.value.params.get('show')
  const show = (tabs.find(([tab]) => tab === asked) ?? tabs[0]!)[0]
  const size = sizesOf(topic.detail)
  const tieredBytes = topic.detail.reduce((sum, p) => sum + p.tiered_bytes, 0)
  const remove = async () => {
    if (!(await ask(`Delete ${name}?`, `Its ${plural(size.records, 'record')} are deleted.`, 'Delete'))) return
    try {
      if (!(await despiteLosses((allow_loss) => call('delete', '/broker/topics/{topic}', { path: { topic: name }, query: { allow_loss } })))) return
      tell(`${name} deleted`)
      go(link(['topics']))
    } catch (error) {
      tellFailure(error)
    }
  }
  return (
    <>
      <div class="head">
        <h1>{name}</h1>
        <span class="quiet">
          {plural(size.records, 'record')}, {bytes(size.bytes)}
          {tieredBytes > 0 && ` on disk and ${bytes(tieredBytes)} in the object store`}
          {topic.cleanup !== 'delete' && ', compacted'}
        </span>
        <div class="end">
          {may('query', name) && (
            <a class="button main" href={link(['new'], topic.source && !topic.mirrored ? { table: name } : { topic: name })}>
              New query
            </a>
          )}
          {may('admin', name) && !topic.source && (
            <button type="button" class="danger" onClick={() => void remove()}>
              Delete
            </button>
          )}
        </div>
      </div>
      {live.error !== undefined && <Problem error={live.error} />}
      {topic.source && (
        <p class="note" style={{ marginBottom: '12px' }}>
          This topic {topic.mirrored ? 'is a copy of one in Kafka' : 'has the rows of a table'}. Only the source <a href={link(['sources', topic.source])}>{topic.source}</a> writes it, and it is deleted when {topic.mirrored ? 'it' : 'its table'} is removed from that source.
        </p>
      )}
      {topic.webhook && seesRefusedHooks() && <RefusedHooks topic={name} />}
      <Holds holds={holdsOf(topic)} reload={live.reload} />
      {may('query') && <Neighbours topic={name} />}
      <section class="panel">
        <Tabs<Show> label="Topic" tabs={tabs} chosen={show} choose={(tab) => setParams({ show: tab === tabs[0]![0] ? undefined : tab })}>
          {show === 'records' && <Records topic={topic} />}
          {show === 'groups' && <Groups topic={name} />}
          {show === 'partitions' && <Partitions topic={topic} />}
          {show === 'settings' && !topic.source && <Intake topic={topic} />}
          {show === 'settings' && <Settings topic={topic} done={live.reload} />}
          {show === 'produce' && <Produce topic={topic} />}
        </Tabs>
      </section>
    </>
  )
}

const lookedAtGroups = 20

async function groupsOf(topic: string, signal: AbortSignal) {
  const { groups } = await call('get', '/broker/topics/{topic}/groups', { path: { topic }, signal })
  // How long a group is behind: the age of the oldest record that it has not committed.
  const ages = await Promise.all(
    groups.slice(0, lookedAtGroups).map(async ({ partitions }) => {
      const worst = [...partitions].sort((a, b) => b.lag - a.lag)[0]
      if (!worst || worst.lag === 0) return 0
      const query = { partition: worst.partition, offset: (worst.committed_offset ?? -1) + 1, limit: 1 }
      const { records } = await call('get', '/broker/topics/{topic}/records', { path: { topic }, query, signal })
      return records[0] ? Math.max(0, Date.now() - records[0].time_ms) : 0
    }),
  )
  return groups.map((group, i) => ({ ...group, age: ages[i] }))
}

function Groups({ topic }: { topic: string }) {
  const live = useLive((signal) => groupsOf(topic, signal), `groups/${topic}`, 3000)
  const [edited, setEdited] = useState<{ group?: ListedGroup }>()
  if (!live.data) return live.error === undefined ? <p class="empty">Loading…</p> : <Problem error={live.error} />
  return (
    <div class="stack">
      {live.data.length === 0 ? <HowToRead topic={topic} /> : <GroupTable topic={topic} groups={live.data} edit={(group) => setEdited({ group })} reload={live.reload} />}
      {may('admin', topic) && (
        <div>
          <button type="button" onClick={() => setEdited({})}>
            New queue
          </button>
        </div>
      )}
      {edited && <QueueSettings topic={topic} group={edited.group} close={() => (setEdited(undefined), live.reload())} />}
    </div>
  )
}

function GroupTable({ topic, groups, edit, reload }: { topic: string; groups: Group[]; edit: (group: Group) => void; reload: () => void }) {
  const shared = groups.some((group) => group.members)
  const queues = groups.some(isQueue)
  return (
    <Table
      label="Groups"
      columns={[
        'Group',
        right('Records behind'),
        right('Time behind'),
        shared && 'Members and their partitions',
        queues && 'Jobs',
        queues && 'Queue',
        'Committed, by partition',
      ]}
    >
      {groups.map((group) => {
        const lag = group.partitions.reduce((sum, p) => sum + p.lag, 0)
        return (
          <tr key={group.group}>
            <td>
              <a href={link(['groups'], { search: group.group })}>{group.group}</a>
            </td>
            <td class="right">{count(lag)}</td>
            <td class="right nowrap">{group.age === undefined ? '–' : group.age === 0 ? '0 s' : duration(group.age)}</td>
            {shared && (
              <td class="small nowrap">
                <Members group={group} />
              </td>
            )}
            {queues && (
              <>
                <td class="small nowrap">
                  <Jobs group={group} />
                </td>
                <td class="small">
                  <QueueActions topic={topic} group={group} edit={() => edit(group)} reload={reload} />
                </td>
              </>
            )}
            <td class="small" style={{ minWidth: '240px' }}>{group.partitions.map((p) => `${p.partition}: ${p.committed_offset ?? 'none'}${p.lag > 0 ? ` (${short(p.lag)} left)` : ''}`).join(', ')}</td>
          </tr>
        )
      })}
    </Table>
  )
}

/** The calls of programs that read a topic; the first one makes the group. */
function HowToRead({ topic }: { topic: string }) {
  const ways = [
    ['As a queue, each record goes to one of the workers. Each says what it has done with POST /broker/ack.', '/broker/queue/{topic}/{group}', { group: 'workers' }, {}],
    ['As a group, its members share the partitions. Each says how far it is with POST /broker/commit.', '/broker/consume/{topic}/{group}', { group: 'readers' }, { member: 'a' }],
  ] as const
  return (
    <div class="stack">
      <p>No program reads this topic yet. There are two ways to share its records:</p>
      {ways.map(([text, path, values, query]) => {
        const command = curl('get', address(path, { topic, ...values }, query))
        return (
          <div key={path}>
            <p class="quiet small">{text}</p>
            <div class="row">
              <pre>{command}</pre>
              <button type="button" class="plain" onClick={() => void copy(command, 'Command')}>
                Copy
              </button>
            </div>
          </div>
        )
      })}
    </div>
  )
}

type Group = Awaited<ReturnType<typeof groupsOf>>[number]

/** Who has which partition of a shared group. */
function Members({ group: { members, partitions } }: { group: Group }) {
  if (!members) return <>–</>
  const free = partitions.filter((p) => p.member === null).map((p) => p.partition)
  return (
    <ul>
      {members.map((name) => (
        <li key={name}>
          <b>{name}</b>: {ranges(partitions.filter((p) => p.member === name).map((p) => p.partition)) || 'none, there are more members than partitions'}
        </li>
      ))}
      {free.length > 0 && <li class="state waiting">{members.length === 0 ? 'no member reads' : `nobody reads ${ranges(free)}`}</li>}
    </ul>
  )
}

/** Numbers in ascending order as 0–3, 7. */
function ranges(numbers: number[]): string {
  const runs: [number, number][] = []
  for (const n of numbers) {
    const last = runs.at(-1)
    if (last && last[1] === n - 1) last[1] = n
    else runs.push([n, n])
  }
  return runs.map(([from, to]) => (from === to ? `${from}` : `${from}–${to}`)).join(', ')
}

function Partitions({ topic }: { topic: Described }) {
  const aborted = topic.detail.some((p) => p.hidden)
  const held = topic.detail.some((p) => p.held_by)
  const tiered = topic.detail.some((p) => p.tiered_bytes > 0)
  return (
    <Table
      label="Partitions"
      columns={[
        'Partition',
        right('First offset'),
        tiered && right('First on disk'),
        right('Next offset'),
        aborted && right('Aborted offsets'),
        held && 'Held back',
        right(tiered ? 'Size on disk' : 'Size'),
        tiered && right('In the object store'),
        'Leader',
      ]}
    >
      {topic.detail.map((p) => (
        <tr key={p.partition}>
          <td>
            <a href={link(['topics', topic.topic], { partition: String(p.partition) })}>{p.partition}</a>
          </td>
          <td class="right">{count(p.first_offset)}</td>
          {tiered && <td class="right">{count(p.local_offset)}</td>}
          <td class="right">{count(p.next_offset)}</td>
          {aborted && <td class="right">{count(p.hidden ?? 0)}</td>}
          {held && <td class="cell">{p.held_by ? `${plural(p.held_by.records, 'record')}, by ${p.held_by.transactional_id || 'another producer'}` : '–'}</td>}
          <td class="right nowrap">{bytes(p.bytes)}</td>
          {tiered && <td class="right nowrap">{bytes(p.tiered_bytes)}</td>}
          <td class="nowrap">{p.leader === null ? 'none' : `node ${p.leader}`}</td>
        </tr>
      ))}
    </Table>
  )
}

function Produce({ topic }: { topic: Described }) {
  const [lines, setLines] = useState('')
  const [key, setKey] = useState('')
  const [partition, setPartition] = useState('')
  const [delay, setDelay] = useState('')
  const [error, setError] = useState<unknown>()
  const [done, setDone] = useState('')
  const [sending, setSending] = useState(false)
  const [encodes, setEncodes] = useState(true)
  const [message, setMessage] = useState('')
  const schema = topic.detail[0]?.schema
  const binary = schema && schema.type !== 'JSON' ? schema : undefined
  const encoding = binary && encodes ? { subject: binary.subject, message } : {}
  const query = { ...encoding, key: key || undefined, partition: partition === '' ? undefined : Number(partition), delay_ms: delay === '' ? undefined : Number(delay) * 1000 }
  const path = { topic: topic.topic }
  const send = async () => {
    setError(undefined)
    setDone('')
    setSending(true)
    try {
      const answer = await call('post', '/broker/topics/{topic}/produce-ndjson', { path, query: query as object, body: linesOf(lines) })
      setDone(`${plural(answer.count ?? 0, 'record')} in partition ${answer.partition}, from offset ${answer.first_offset}.`)
      setLines('')
      if (answer.warnings) tellWarning(answer.warnings.join('\n'))
    } catch (problem) {
      setError(problem)
    }
    setSending(false)
  }
  return (
    <div class="stack">
    {binary && (
      <div class="row bottom">
        <label>
          <input type="checkbox" checked={encodes} onChange={(e) => setEncodes(e.currentTarget.checked)} /> Encode the rows with the schema {binary.subject}
        </label>
        {encodes && binary.type === 'PROTOBUF' && (
          <label class="field">
            Message
            <input value={message} placeholder="the first one" onInput={(e) => setMessage(e.currentTarget.value.trim())} />
          </label>
        )}
      </div>
    )}
    <Import topic={topic.topic} encoding={encoding} />
    <form class="stack" onSubmit={submits(send)}>
      <label class="field" style={{ display: 'flex' }}>
        Or records: one JSON value, or one record a line
        <textarea rows={8} required value={lines} placeholder='{"flight":"UA1545","dep_delay":42}' onInput={(e) => setLines(e.currentTarget.value)} />
      </label>
      <div class="row bottom">
        <label class="field">
          Key
          <input value={key} onInput={(e) => setKey(e.currentTarget.value)} />
        </label>
        <label class="field">
          Partition
          <select value={partition} onChange={(e) => setPartition(e.currentTarget.value)}>
            <option value="">chosen by the node</option>
            {topic.detail.map((p) => (
              <option key={p.partition} value={String(p.partition)}>
                {p.partition}
              </option>
            ))}
          </select>
        </label>
        <label class="field">
          Delay for queues, in seconds
          <input type="number" min={0} value={delay} onInput={(e) => setDelay(e.currentTarget.value)} />
        </label>
        <button type="submit" class="main" disabled={sending}>
          Send
        </button>
        <CopyCurl command={() => curl('post', address('/broker/topics/{topic}/produce-ndjson', path, query), linesOf(lines))} />
        <span role="status">{done}</span>
      </div>
      {error !== undefined && <Problem error={error} />}
    </form>
    </div>
  )
}
