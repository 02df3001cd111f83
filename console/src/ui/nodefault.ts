interface NodeHealth {
  reachable?: boolean
  unserved?: { reason: string }[]
}

/** What keeps a node from serving, if anything. A shard without a leader is not the fault of the node. */
export function nodeFault(node: NodeHealth): string | undefined {
  const has = (reason: string) => node.unserved?.some((shard) => shard.reason === reason) ?? false
  if (has('disk_hangs')) return 'disk hangs'
  if (node.reachable === false) return 'unreachable'
  if (has('cut_off')) return 'cut off'
  return has('catching_up') ? 'catching up' : undefined
}
