package input

import (
	"leat/log"
	"leat/queries/stored/checkpoint"
)

// Floats reports whether r has yet to read its first record, which is whichever is then the oldest.
func (r *Reader) Floats() bool { return r.floating != nil && r.Next == r.start }

// FloatsTo reports whether r may begin at first, because the records before that are not owed to the query.
func (r *Reader) FloatsTo(first log.Offset) bool { return r.Floats() && first <= *r.floating }

// FloatUntil lets a reader that floats begin at any offset up to end.
func (r *Reader) FloatUntil(end log.Offset) { r.floating = &end }

// Anchor makes it an error if records are deleted before r has read them.
func (r *Reader) Anchor() { r.floating = nil }

// BeginAt moves the start of a reader that floats toward first, as far as its Bound allows. It reports whether the
// start has moved.
func (r *Reader) BeginAt(first log.Offset) (moved bool) {
	to := min(first, r.Bound())
	if to <= r.Next {
		return false
	}
	r.FreeBuffers()
	r.skipTo(to)
	r.from, r.start, r.First = to, to, max(r.First, first)
	return true
}

// BeginsWith reports whether two readers begin with the same record, as the sides of a self-join do.
func (r *Reader) BeginsWith(other *Reader) bool {
	return r.Topic == other.Topic && r.Partition == other.Partition && r.from == other.from
}

// recordStart stores where r begins, and whether that may still change.
func (r *Reader) recordStart(at *checkpoint.PartitionProgress) {
	at.From, at.Floating = r.from, nil
	if r.floating != nil && r.processed == r.start {
		at.Floating = r.floating
	}
}
