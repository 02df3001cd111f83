import { useEffect, useRef, useState } from 'preact/hooks'
import { call } from '../api/client'
import type { Json } from '../api/json'
import { movesOf, reset, type Behind, type Move, type Target } from '../groups'
import { useLive } from '../live'
import { count, plural } from '../ui/format'
import { Problem, tell } from '../ui/parts'
import { RowTable } from '../ui/rows'

const kinds: [Target['kind'], string][] = [
  ['end', 'the end'],
  ['start', 'the start'],
  ['time', 'a time'],
  ['offset', 'an offset'],
]

const localInput = (date: Date): string => new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 16)
const sum = (moves: Move[], of: (move: Move) => number): number => moves.reduce((total, move) => total + Math.max(0, of(move)), 0)

/** Lets a group go on from another place, after showing what it will read again or leave out. */
export function Reset({ group: { topic, group, members }, close }: { group: Behind; close: () => void }) {
  const dialog = useRef<HTMLDialogElement>(null)
  const [target, setTarget] = useState<Target>({ kind: 'end', time: new Date(Date.now() - 3_600_000).toISOString(), partition: 0, offset: 0 })
  const [error, setError] = useState<unknown>()
  useEffect(() => {
    if (!dialog.current?.open) dialog.current?.showModal()
  }, [])
  const live = useLive(
    async (signal) => {
      const moves = await movesOf(topic, group, target, signal)
      const first = moves.find(({ from, to }) => to < from)
      const query = first && { partition: first.partition, offset: first.to, limit: 3 }
      const records = query ? (await call('get', '/broker/topics/{topic}/records', { path: { topic }, query, signal })).records : []
      return { moves, records }
    },
    JSON.stringify(target),
    3000,
  )
  const moves = live.data?.moves ?? []
  const [again, skipped] = [sum(moves, ({ from, to }) => from - to), sum(moves, ({ from, to }) => to - from)]
  const bound = moves.some(({ gaps }) => gaps) ? 'Up to ' : ''
  const confirm = async () => {
    setError(undefined)
    try {
      await reset(topic, group, moves)
      tell(`${group} goes on from its new place`)
      close()
    } catch (problem) {
      setError(problem)
    }
  }
  const change = (changes: Partial<Target>) => setTarget({ ...target, ...changes })
  return (
    <dialog ref={dialog} class="wide" aria-labelledby="reset" onCancel={(event) => (event.preventDefault(), close())}>
      <h2 id="reset">
        Reset {group} in {topic}
      </h2>
      <div class="row bottom">
        <span class="choice" role="group" aria-label="Go on from">
          {kinds.map(([kind, title]) => (
            <button key={kind} type="button" aria-pressed={kind === target.kind} onClick={() => change({ kind })}>
              {title}
            </button>
          ))}
        </span>
        {target.kind === 'time' && <input type="datetime-local" aria-label="Time" value={localInput(new Date(target.time))} onChange={(e) => e.currentTarget.value !== '' && change({ time: new Date(e.currentTarget.value).toISOString() })} />}
        {target.kind === 'offset' && (
          <>
            <label class="field">
              Partition
              <input type="number" min={0} value={target.partition} onChange={(e) => change({ partition: e.currentTarget.valueAsNumber || 0 })} />
            </label>
            <label class="field">
              Offset
              <input type="number" min={0} value={target.offset} onChange={(e) => change({ offset: e.currentTarget.valueAsNumber || 0 })} />
            </label>
          </>
        )}
      </div>
      <p role="status" class="preview">
        {!live.data && live.error === undefined && 'Looking…'}
        {live.data && again > 0 && <b>{bound}{plural(again, 'record')} will be read again. </b>}
        {live.data && skipped > 0 && <b>{bound}{plural(skipped, 'record')} will be left out. </b>}
        {live.data && again + skipped === 0 && 'Nothing changes.'}
        {moves.length === 1 && again + skipped > 0 && <span class="quiet">{`Offset ${count(moves[0]!.from)} becomes ${count(moves[0]!.to)}.`}</span>}
      </p>
      {live.data && live.data.records.length > 0 && (
        <>
          <p class="quiet small">The first of them:</p>
          <RowTable rows={live.data.records.map((record) => (record.reason ? (record.text ?? record.reason) : (record.value as Json)))} label="Records to be read again" />
        </>
      )}
      {members.length > 0 && <p class="note amber">{`${members.join(', ')} still ${members.length === 1 ? 'reads' : 'read'}. Stop ${members.length === 1 ? 'it' : 'them'} first: what a member commits would undo the reset.`}</p>}
      {(error ?? live.error) !== undefined && <Problem error={error ?? live.error} />}
      <div class="row">
        <button type="button" onClick={close}>
          Cancel
        </button>
        <button type="button" class="danger" disabled={!live.data || again + skipped === 0} onClick={() => void confirm()}>
          Reset the group
        </button>
      </div>
    </dialog>
  )
}
