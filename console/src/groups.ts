import { call } from './api/client'

export type Behind = { topic: string; group: string; lag: number; last_hour: number[]; members: string[] }

/** How many groups an answer has at most, those that are furthest behind. */
export const mostGroups = 100

export async function loadGroups(signal: AbortSignal, search = ''): Promise<Behind[]> {
  return (await call('get', '/broker/groups', { query: { search } as object, signal })).groups
}

const minutes = 10

/** How much further behind a group is than ten minutes ago; 0 for one that catches up from time to time. */
export function lostGround({ lag, last_hour }: Behind): number {
  const lately = last_hour.slice(-minutes)
  const falls = lately.length === minutes && Math.min(...lately.slice(minutes / 2), lag) > Math.max(...lately.slice(0, minutes / 2))
  return falls ? lag - lately[0]! : 0
}

const farBehind = 1000 // records

/** Whether a group is far behind and nobody reads for it. Workers of a queue and readers of a partition are no members, but they make the lag fall. */
export function isAbandoned({ lag, last_hour, members }: Behind): boolean {
  const lately = [...last_hour.slice(-minutes), lag]
  return members.length === 0 && lag >= farBehind && lately.every((now, i) => i === 0 || now >= lately[i - 1]!)
}

export type Target = { kind: 'start' | 'end' | 'time' | 'offset'; time: string; partition: number; offset: number }
/** What a reset does to a partition: the offset that comes next, before and after. With `gaps`, some offsets belong to aborted transactions. */
export type Move = { partition: number; from: number; to: number; gaps: boolean }

/** What a reset to a place would change. Nothing is written. */
export async function movesOf(topic: string, group: string, target: Target, signal: AbortSignal): Promise<Move[]> {
  const path = { topic }
  const [{ detail }, committed] = await Promise.all([call('get', '/broker/topics/{topic}', { path, signal }), committedOf(topic, group, signal)])
  const parts = detail.filter((p) => target.kind !== 'offset' || p.partition === target.partition)
  return Promise.all(
    parts.map(async ({ partition, first_offset, next_offset, hidden = 0 }) => {
      const to = { start: first_offset, end: next_offset, offset: Math.min(next_offset, Math.max(first_offset, target.offset)), time: next_offset }[target.kind]
      const from = committed.get(partition) ?? first_offset
      if (target.kind !== 'time') return { partition, from, to, gaps: hidden > 0 }
      const { messages } = await call('get', '/broker/consume/{topic}/{group}/{partition}', { path: { topic, group: 'console', partition: String(partition) }, query: { from: target.time, limit: 1 } as object, signal })
      return { partition, from, to: messages[0]?.offset ?? next_offset, gaps: hidden > 0 }
    }),
  )
}

const page = (topic: string, after: string, signal: AbortSignal) =>
  call('get', '/broker/topics/{topic}/groups', { path: { topic }, query: { after } as object, signal })

/** The offset that a group reads next, by partition. */
async function committedOf(topic: string, group: string, signal: AbortSignal): Promise<Map<number, number>> {
  // Groups are sorted by name, so it comes soon after its own beginning.
  for (let after = group.slice(0, -1); ; ) {
    const answer: Awaited<ReturnType<typeof page>> = await page(topic, after, signal)
    const found = answer.groups.find((listed) => listed.group === group)
    if (found) return new Map(found.partitions.flatMap((p) => (p.committed_offset === null ? [] : [[p.partition, p.committed_offset + 1]])))
    if (answer.next_after === null) return new Map()
    after = answer.next_after
  }
}

export async function reset(topic: string, group: string, moves: Move[]): Promise<void> {
  for (const { partition, from, to } of moves) if (from !== to) await call('post', '/broker/commit', { body: { topic, group, partition, offset: to - 1, reset: true } })
}
