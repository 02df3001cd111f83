package state

import (
	"leat/cluster/internal/wire"
	"leat/log"
)

// Note is what a client stores beside a committed offset, see bus.Commit. It is not changed once it is in a State.
type Note struct {
	Metadata string
	Negative int64 // 0 or less
}

// size returns the length of the metadata; n may be nil.
func (n *Note) size() int64 {
	if n == nil {
		return 0
	}
	return int64(len(n.Metadata))
}

// AppendNote appends the fields of a note.
func AppendNote(dst []byte, n *Note) []byte {
	return wire.AppendUint(wire.AppendBytes(dst, n.Metadata), -n.Negative)
}

// ReadNote reads what AppendNote has appended.
func ReadNote(r *wire.Reader) *Note { return &Note{Metadata: r.String(), Negative: -int64(r.Uint())} }

// Commit sets the committed offset of a group, and replaces its note. If the offset goes back, or to -1, before the
// first record, the group's queue begins anew.
type Commit struct {
	ID     GroupID
	Offset log.Offset
	Note   *Note // nil = none
}

// Append implements Op.
func (o Commit) Append(dst []byte) []byte {
	if o.Note == nil {
		return wire.AppendUint(AppendGroupID(append(dst, tagCommit), o.ID), o.Offset)
	}
	return AppendNote(wire.AppendUint(AppendGroupID(append(dst, tagNotedCommit), o.ID), o.Offset), o.Note)
}

// Apply implements Op.
func (o Commit) Apply(s *State) {
	now := groupOffset{o.ID, o.Offset, o.Note}
	had, ok := s.groups.Set(now)
	s.usage[Metadata] += now.memory()
	if ok {
		s.usage[Metadata] -= had.memory()
	}
	s.noteBytes += o.Note.size() - had.note.size()
	if o.Offset < 0 || ok && had.offset > o.Offset {
		s.queues.drop(o.ID)
	} else {
		s.queues.commit(o.ID, o.Offset)
	}
}

// AppendCommit appends the fields of a commit, with or without a note.
func AppendCommit(dst []byte, c Commit) []byte {
	dst = wire.AppendBool(wire.AppendUint(AppendGroupID(dst, c.ID), c.Offset+1), c.Note != nil)
	if c.Note != nil {
		dst = AppendNote(dst, c.Note)
	}
	return dst
}

// ReadCommit reads what AppendCommit has appended.
func ReadCommit(r *wire.Reader) Commit {
	c := Commit{ID: ReadGroupID(r), Offset: log.Offset(r.Uint()) - 1}
	if r.Bool() {
		c.Note = ReadNote(r)
	}
	return c
}

// DeleteCommit removes the committed offset, the pending offsets and the leases of a group in one partition.
type DeleteCommit struct{ ID GroupID }

// Append implements Op.
func (o DeleteCommit) Append(dst []byte) []byte { return AppendGroupID(append(dst, tagUncommit), o.ID) }

// Apply implements Op.
func (o DeleteCommit) Apply(s *State) {
	had, ok := s.groups.Delete(groupOffset{id: o.ID})
	if ok {
		s.usage[Metadata] -= had.memory()
	}
	s.noteBytes -= had.note.size()
	s.queues.drop(o.ID)
	DropPending(o).Apply(s)
}

// AppendGroupID appends the topic, partition and name of a group.
func AppendGroupID(dst []byte, id GroupID) []byte {
	return wire.AppendBytes(AppendPartitionID(dst, id.PartitionID), id.Group)
}

// ReadGroupID reads what AppendGroupID has appended.
func ReadGroupID(r *wire.Reader) GroupID {
	return GroupID{PartitionID: ReadPartitionID(r), Group: r.String()}
}
