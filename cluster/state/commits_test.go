package state

import "testing"

// TestNoteBytes: the counted size of the metadata follows every operation that replaces or removes a commit.
func TestNoteBytes(t *testing.T) {
	t.Parallel()
	id := GroupID{PartitionID: PartitionID{Topic: 1}, Group: "g"}
	for want, ops := range map[int64][]Op{
		2: {Commit{ID: id, Note: &Note{Metadata: "ab"}}},
		0: {Commit{ID: id}, DeleteCommit{id}, DeleteGroup{1, "g"}, Drop{1}, RemovePartition{id.PartitionID}},
	} {
		for _, op := range ops {
			s := New()
			Open{id.PartitionID}.Apply(s)
			Commit{ID: id, Note: &Note{Metadata: "abcde"}}.Apply(s)
			if err := s.Replay(op.Append(nil)); err != nil || s.Groups().NoteBytes() != want {
				t.Errorf("after %T: %d bytes, want %d: %v", op, s.Groups().NoteBytes(), want, err)
			}
		}
	}
}
