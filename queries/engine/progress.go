package engine

import "leat/dataflow"

// progress says how far the operators have got with their output. The drainer and the watermarks write it. It is a part
// of its own because they commit epochs, and a commit records it in the checkpoint.
type progress struct {
	flow *flow

	draining bool          // the operators are partway through their output, so more epochs will follow immediately
	advanced dataflow.Time // the last watermark whose output is fully emitted
	mustPair bool          // a join may have rows to pair, so it needs the watermark even if that has not moved
}

// isBehind reports whether the job has pending output or unread records.
func (p *progress) isBehind() bool { return p.draining || p.flow.sources.HasUnread() }

// isFarBehind reports whether the job has pending output or a backlog.
func (p *progress) isFarBehind() bool { return p.draining || p.flow.hasBacklog() }
