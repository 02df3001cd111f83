import { count } from './format'

/** `page` counts from 0, and has `shown` rows. `last` says that no page follows. */
type Props = {
  page: number
  perPage: number
  shown: number
  last: boolean
  total?: number
  turn: (page: number) => void
}

/** The buttons under a table that has several pages. */
export function Pager({ page, perPage, shown, last, total, turn }: Props) {
  if (page === 0 && last) return null
  return (
    <p class="row pages">
      <button type="button" disabled={page === 0} onClick={() => turn(page - 1)}>
        Previous
      </button>
      {count(page * perPage + 1)} to {count(page * perPage + shown)}
      {total !== undefined && ` of ${count(total)}`}
      <button type="button" disabled={last} onClick={() => turn(page + 1)}>
        Next
      </button>
    </p>
  )
}
