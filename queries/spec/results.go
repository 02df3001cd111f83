package spec

import "leat/log/bus"

// results reads the retention of the query's own logs. As in a topic's policy, 0 keeps everything, and the node's
// setting applies to a missing limit.
func (p *parser) results(n *Node) {
	if n == nil {
		return
	}
	const shape = `"results" must be an object like {"ttl": "7d", "max_bytes": 1073741824}`
	if !p.Object(n, shape, "ttl", "max_bytes", "keep_latest") {
		return
	}
	if latest := n.Member("keep_latest"); latest != nil && !p.Flag(latest) {
		p.spec.DropLatest = latest
	}
	keep := &p.spec.Results
	if ttl := n.Member("ttl"); ttl != nil {
		keep.TTLMs = orNoBound(p.duration(ttl))
	}
	if size := n.Member("max_bytes"); size != nil {
		bytes, _ := p.size(size)
		keep.MaxBytes = orNoBound(bytes)
	}
}

func orNoBound(n int64) int64 {
	if n == 0 {
		return bus.NoBound
	}
	return n
}
