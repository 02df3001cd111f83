import { Graph as Dagre, layout } from '@dagrejs/dagre'
import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'

export type Node = { id: string; href?: string; kind?: string; children: ComponentChildren; width?: number; height?: number }
export type Edge = { from: string; to: string; moving?: boolean; side?: boolean }

type Plane = { width: number; height: number; nodes: Map<string, { left: number; top: number }>; edges: Map<string, string> }

const nodeWidth = 196
const nodeHeight = 66
export const isNarrow = () => innerWidth < 700
const keyOf = (e: Edge) => `${e.from}\n${e.to}`

/** Places nodes by what is connected only, so that new numbers move nothing. */
function arrange(shape: string, down: boolean): Plane {
  const { nodes, edges } = JSON.parse(shape) as { nodes: [string, number, number][]; edges: [string, string, boolean][] }
  const graph = new Dagre()
  graph.setGraph({ rankdir: down ? 'TB' : 'LR', nodesep: 16, ranksep: down ? 34 : nodes.length > 8 ? 32 : 40, marginx: 2, marginy: 2 })
  graph.setDefaultEdgeLabel(() => ({}))
  for (const [id, width, height] of nodes) graph.setNode(id, { width, height })
  for (const [from, to, aside] of edges) graph.setEdge(from, to, { width: 0, height: 0, weight: aside ? 1 : 20 })
  layout(graph)
  const size = graph.graph()
  const plane: Plane = { width: size.width ?? 0, height: size.height ?? 0, nodes: new Map(), edges: new Map() }
  for (const [id, width, height] of nodes) {
    const at = graph.node(id)
    plane.nodes.set(id, { left: (at.x ?? 0) - width / 2, top: (at.y ?? 0) - height / 2 })
  }
  const sizes = new Map(nodes.map(([id, width, height]) => [id, { width, height }]))
  for (const [from, to] of edges) {
    const points = graph.edge(from, to).points ?? []
    // An edge leaves and enters in the middle of a side. Between ranks it passes where the
    // layout has left room for it, which is every second point inside.
    const passes = points.slice(1, -1).filter((_point: Point, i: number) => i % 2 === 1)
    const [begin, end] = [side(graph.node(from), sizes.get(from)!, down, 1), side(graph.node(to), sizes.get(to)!, down, -1)]
    plane.edges.set(keyOf({ from, to }), curve([begin, ...passes, end], down))
  }
  return plane
}

type Point = { x: number; y: number }

function side(at: { x?: number; y?: number }, size: { width: number; height: number }, down: boolean, direction: 1 | -1): Point {
  const { x = 0, y = 0 } = at
  return down ? { x, y: y + (direction * size.height) / 2 } : { x: x + (direction * size.width) / 2, y }
}

/** A smooth line through the points that runs along the layout's direction at each. */
function curve([first, ...rest]: Point[], down: boolean): string {
  let from = first!
  let path = `M${from.x},${from.y}`
  for (const to of rest) {
    const [x, y] = [(from.x + to.x) / 2, (from.y + to.y) / 2]
    path += down ? `C${from.x},${y} ${to.x},${y} ${to.x},${to.y}` : `C${x},${from.y} ${x},${to.y} ${to.x},${to.y}`
    from = to
  }
  return path
}

const leastScale = 0.75 // smaller text is hard to read
const longWidth = 1170 // pixels; a longer graph needs the whole width of its page

/**
 * Runs from left to right. If it would be cut off, it shrinks a little, or else runs downwards if it is narrower that
 * way. With `turnsFirst`, it turns rather than shrinks.
 */
export function Graph({ nodes, edges, label, turnsFirst = false }: { nodes: Node[]; edges: Edge[]; label: string; turnsFirst?: boolean }) {
  const frame = useRef<HTMLDivElement>(null)
  const [room, setRoom] = useState(Infinity) // pixels
  useLayoutEffect(() => {
    const size = new ResizeObserver(([entry]) => setRoom(entry!.contentRect.width))
    size.observe(frame.current!)
    return () => size.disconnect()
  }, [])
  const shape = JSON.stringify({
    nodes: nodes.map((n) => [n.id, n.width ?? nodeWidth, n.height ?? nodeHeight]),
    edges: edges.map((e) => [e.from, e.to, e.side === true]),
  })
  const across = useMemo(() => arrange(shape, false), [shape])
  const turns = across.width * (turnsFirst ? 1 : leastScale) > room
  const down = useMemo(() => (turns ? arrange(shape, true) : undefined), [shape, turns])
  const plane = down && down.width < across.width ? down : across
  const zoom = Math.max(leastScale, Math.min(1, Math.floor(room) / plane.width))
  return (
    <div class={across.width > longWidth ? 'graph long' : 'graph'} ref={frame} role="group" aria-label={label} tabIndex={0}>
      <div class="plane" style={{ width: `${plane.width}px`, height: `${plane.height}px`, zoom: String(zoom) }}>
        <svg width={plane.width} height={plane.height} aria-hidden="true">
          <defs>
            <marker id="arrow" viewBox="0 0 8 8" refX="7" refY="4" markerWidth="7" markerHeight="7" markerUnits="userSpaceOnUse" orient="auto">
              <path d="M1 1L7 4L1 7" />
            </marker>
          </defs>
          {edges.map((e) => (
            <path key={keyOf(e)} d={plane.edges.get(keyOf(e))} class={`${e.moving ? 'moving' : ''}${e.side ? ' side' : ''}`} marker-end="url(#arrow)" />
          ))}
        </svg>
        {nodes.map((n) => {
          const at = plane.nodes.get(n.id)
          const style = { left: `${at?.left ?? 0}px`, top: `${at?.top ?? 0}px`, width: `${n.width ?? nodeWidth}px`, height: `${n.height ?? nodeHeight}px` }
          return n.href === undefined ? (
            <div key={n.id} class={`node ${n.kind ?? ''}`} style={style}>
              {n.children}
            </div>
          ) : (
            <a key={n.id} class={`node ${n.kind ?? ''}`} style={style} href={n.href}>
              {n.children}
            </a>
          )
        })}
      </div>
    </div>
  )
}
