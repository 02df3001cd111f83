package spec

import (
	"leat/codecs"
	"leat/internal/usertext"
)

// limits reads the limits on the size of the state.
func (p *parser) limits(root *Node) {
	memory, disk := root.Member("max_state_bytes"), root.Member("max_disk_bytes")
	p.spec.MaxStateBytes, p.spec.MaxDiskBytes = p.limit(memory), p.limit(disk)
	p.at.limit = memory
	if memory == nil {
		p.at.limit = disk
	}
}

// limit reads a size of at least 1 byte. It returns 0 if n is nil or has a problem.
func (p *parser) limit(n *Node) int64 {
	if n == nil {
		return 0
	}
	bytes, ok := p.size(n)
	if ok && bytes == 0 {
		p.Invalid(n, "%s must be at least 1 byte; leave it out to have no limit", describe(n))
	}
	return bytes
}

// size reads a number of bytes, which may be a text with a unit.
func (p *Reader) size(n *Node) (bytes int64, ok bool) {
	err := usertext.ErrSize
	switch {
	case n.Kind == codecs.Int && n.Value.Int() >= 0:
		return n.Value.Int(), true
	case n.Kind == codecs.String:
		bytes, err = usertext.ParseSize(n.Value.Str)
	}
	if err != nil {
		p.Invalid(n, "%s: %v", describe(n), err)
	}
	return bytes, err == nil
}

// limited reports whether the stage, its query or the run has a limit on the size of the state.
func (p *parser) limited() bool {
	return p.env.Limited || p.at.limit != nil ||
		p.root.At.Member("max_state_bytes") != nil || p.root.At.Member("max_disk_bytes") != nil
}
