package proposal

import (
	"leat/cluster/internal/wire"
	"leat/cluster/state"
	"leat/log"
)

// NotedReset sets the committed offset of a group, forward or back, together with a note.
type NotedReset struct {
	Fence  *Fence       // nil = unconditional
	Commit state.Commit // its Note is not nil
}

// Encode appends the command to a proposal.
func (c *NotedReset) Encode(dst []byte) []byte {
	start := len(dst)
	dst = wire.AppendBool(begin(dst, KindNotedReset), c.Fence != nil)
	if c.Fence != nil {
		dst = wire.AppendUint(wire.AppendBytes(dst, c.Fence.Key), c.Fence.Version)
	}
	dst = wire.AppendUint(state.AppendGroupID(dst, c.Commit.ID), c.Commit.Offset+1)
	return end(state.AppendNote(dst, c.Commit.Note), start)
}

// DecodeNotedReset reads the body of a KindNotedReset.
func DecodeNotedReset(r *wire.Reader) (c NotedReset) {
	if r.Bool() {
		c.Fence = new(DecodeFence(r))
	}
	c.Commit = state.Commit{ID: state.ReadGroupID(r), Offset: log.Offset(r.Uint()) - 1, Note: state.ReadNote(r)}
	return c
}

// EncodeDeleteCommit appends a command that deletes the committed offset of a group in one partition.
func EncodeDeleteCommit(dst []byte, id state.GroupID) []byte {
	start := len(dst)
	return end(state.AppendGroupID(begin(dst, KindDeleteCommit), id), start)
}
