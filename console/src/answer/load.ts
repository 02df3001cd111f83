import type { QueryStatus } from '../api/client'
import { rangeOf, tailOf } from '../api/logs'
import type { Shape } from './shape'
import { addRows, type Windows } from './windows'

const perPage = 1000
const mostRows = 30_000

/** The closed windows of a query, as far as they have been read. */
export class Closed {
  readonly windows: Windows = new Map()
  private first = 0 // offset of the oldest row that was read
  private next = -1 // offset of the next one to come

  constructor(private readonly shape: Shape) {}

  /** Reads what has come, and earlier rows until there are enough windows. */
  async read(query: QueryStatus, windows: number, signal: AbortSignal): Promise<void> {
    if (this.next < 0) {
      const tail = await tailOf('recomputed', query, perPage, signal)
      addRows(this.windows, [...tail.rows].reverse(), this.shape)
      this.next = tail.first + 1
      this.first = this.next - tail.rows.length
    }
    const page = (offset: number, limit: number) => rangeOf('recomputed', query.name, offset, limit, signal)
    for (let more = true; more; ) {
      const { rows, next } = await page(this.next, perPage)
      addRows(this.windows, rows, this.shape)
      this.next = Math.max(this.next, next)
      more = rows.length === perPage
    }
    while (this.windows.size < windows && this.first > 0 && this.next - this.first < mostRows) {
      const offset = Math.max(0, this.first - perPage)
      const { rows, next } = await page(offset, this.first - offset)
      if (rows.length === 0 || next > this.first) break // older rows have been deleted
      const older: Windows = new Map()
      addRows(older, rows, this.shape)
      for (const [start, groups] of older) this.windows.set(start, new Map([...groups, ...(this.windows.get(start) ?? [])]))
      this.first = offset
    }
  }
}
