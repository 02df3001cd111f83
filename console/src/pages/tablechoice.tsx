import { useState } from 'preact/hooks'
import { isKafka, nounOf } from '../sources'
import { capital, count, plural, sentence, short } from '../ui/format'
import { Panel } from '../ui/parts'

export type Offer = { name: string; rows: number; problem?: string }

const listed = 200 // tables

type Props = { kind: string; offers: Offer[]; followed: (name: string) => boolean; chosen: string[]; choose: (names: string[]) => void }

/**
 * The tables of a database or the topics of Kafka, to choose from. One that cannot be followed as it is can be chosen too, because the check
 * then shows the SQL that repairs it.
 */
export function TableChoice({ kind, offers, followed, chosen, choose }: Props) {
  const [search, setSearch] = useState('')
  const noun = nounOf({ kind })
  const unit = isKafka({ kind }) ? 'record' : 'row'
  const found = offers.filter(({ name }) => name.toLowerCase().includes(search.toLowerCase()))
  const picked = new Set(chosen)
  const more = found.filter(({ name, problem }) => !problem && !followed(name) && !picked.has(name)).map(({ name }) => name)
  return (
    <Panel
      title={capital(`${noun}s`)}
      aside={`${count(chosen.length)} of ${count(offers.length)} chosen`}
      end={
        <>
          <input type="search" data-search placeholder="Search  /" aria-label={`Search ${noun}s`} value={search} onInput={(e) => setSearch(e.currentTarget.value)} />
          <button type="button" class="plain" onClick={() => choose(more.length > 0 ? [...chosen, ...more] : [])}>
            {more.length === 0 ? 'Choose none' : search === '' ? 'Choose all' : 'Choose these'}
          </button>
        </>
      }
    >
      {found.length === 0 && <p class="empty">{offers.length === 0 ? `There are no ${noun}s that the user of this connection can see.` : `No ${noun} has “${search}” in its name.`}</p>}
      <ul class="offers scroll tall">
        {found.slice(0, listed).map(({ name, rows, problem }) => (
          <li key={name}>
            <label class="check">
              <input type="checkbox" checked={picked.has(name) || followed(name)} disabled={followed(name)} onChange={(e) => choose(e.currentTarget.checked ? [...chosen, name] : chosen.filter((other) => other !== name))} />
              <span>{name}</span>
              <span class="small quiet nowrap">{followed(name) ? 'followed' : rows > 0 && `about ${short(rows)} ${unit}${rows === 1 ? '' : 's'}`}</span>
            </label>
            {problem && !followed(name) && <p class="small">{sentence(problem)}</p>}
          </li>
        ))}
      </ul>
      {found.length > listed && <p class="quiet small">{plural(found.length - listed, `more ${noun}`)}: search for them.</p>}
    </Panel>
  )
}
