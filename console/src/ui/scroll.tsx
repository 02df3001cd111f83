import type { ComponentChildren } from 'preact'
import { useEffect, useLayoutEffect, useRef } from 'preact/hooks'

const phone = matchMedia('(max-width: 640px)')

/** A column that takes more of the region than this can hardly be scrolled into it, so it is never hidden. */
const widestShare = 0.8

/**
 * Hides the visible part of a column of numbers that an edge of the region cuts, because 12 of 1234 reads as another
 * number. A phone has no scroll bar, so `data-more` names the sides on which the table continues.
 */
function hideCutNumbers(region: HTMLElement): void {
  const table = region.querySelector('table')!
  if (!phone.matches) {
    table.style.clipPath = ''
    delete region.dataset['more']
    return
  }
  const frame = region.getBoundingClientRect()
  const [start, end] = [frame.left, frame.left + region.clientWidth]
  const whole = table.getBoundingClientRect()
  let [left, right] = [0, 0]
  for (const heading of table.querySelectorAll('thead th.right')) {
    const column = heading.getBoundingClientRect()
    const { paddingLeft, paddingRight } = getComputedStyle(heading)
    const cuts = (edge: number): boolean =>
      column.left + parseFloat(paddingLeft) < edge - 1 && edge + 1 < column.right - parseFloat(paddingRight)
    if (column.width > widestShare * region.clientWidth) continue
    if (cuts(start)) left = column.right - whole.left
    if (cuts(end)) right = whole.right - column.left
  }
  table.style.clipPath = left + right > 0 ? `inset(0 ${right}px 0 ${left}px)` : ''
  region.dataset['more'] = `${whole.left < start - 1 ? 'left' : ''} ${whole.right > end + 1 ? 'right' : ''}`
}

/** A region in which a table scrolls, also with the keyboard. Its columns of numbers have the class `right`. */
export function Scroll({ label, tall, children }: { label: string; tall?: boolean | undefined; children: ComponentChildren }) {
  const region = useRef<HTMLDivElement>(null)
  const adjust = (): void => {
    if (region.current) hideCutNumbers(region.current)
  }
  useLayoutEffect(adjust)
  useEffect(() => {
    const sizes = new ResizeObserver(adjust)
    sizes.observe(region.current!)
    return () => sizes.disconnect()
  }, [])
  return (
    <div ref={region} class={tall ? 'scroll tall' : 'scroll'} tabIndex={0} role="region" aria-label={label} onScroll={adjust}>
      {children}
    </div>
  )
}
