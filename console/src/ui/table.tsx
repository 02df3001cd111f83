import type { ComponentChildren } from 'preact'
import { Scroll } from './scroll'

/** The heading of a column: its title, a title with CSS classes, or false for a column that is left out. */
type Column = string | { title: ComponentChildren; class?: string } | false

/** A column of numbers, which are aligned to the right. */
export const right = (title: string): Column => ({ title, class: 'right' })

/** A table in a region that scrolls, also with the keyboard. The children are its rows. */
export function Table(props: { label: string; columns: Column[]; tall?: boolean; class?: string; children: ComponentChildren }) {
  const columns = props.columns.filter((c) => c !== false).map((c) => (typeof c === 'string' ? { title: c } : c))
  return (
    <Scroll label={props.label} tall={props.tall}>
      <table class={props.class}>
        <thead>
          <tr>
            {columns.map((c, i) => (
              <th key={i} scope="col" class={c.class}>{c.title}</th>
            ))}
          </tr>
        </thead>
        <tbody>{props.children}</tbody>
      </table>
    </Scroll>
  )
}
