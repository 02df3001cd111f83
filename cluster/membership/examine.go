package membership

import (
	"errors"
	"io/fs"

	"leat/cluster/internal/durable"
	"leat/internal/fault"
	"leat/log"
)

// divergedName is the file that marks a directory which must not be used any more. It holds the reason.
const divergedName = "diverged"

// MarkDiverged marks a directory, so that CheckDiverged refuses it.
func MarkDiverged(s *Settings, reason string) error {
	return durable.WriteFile(s.FS, s.file(divergedName), []byte(reason+"\n"))
}

// CheckDiverged refuses a directory that MarkDiverged has marked.
func CheckDiverged(s *Settings) error {
	reason, err := durable.ReadFile(s.FS, s.file(divergedName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return fault.New(fault.Corrupt, "diverged", "%s: %s", s.file(divergedName), reason)
}

// CheckRaftLog refuses a directory that has lost its raft log.
func (id *Identity) CheckRaftLog(s *Settings) error {
	if !id.HasRaftLog {
		return nil
	}
	dir := s.file("raft")
	names, err := s.FS.List(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if len(names) == 0 {
		return fault.New(fault.Corrupt, "log_truncated",
			"%s is empty or missing, and this node has had a raft log", dir).With("file", dir)
	}
	return nil
}

// Examine returns the name of the node that a data directory belongs to, "" if it is new. The error is a fault with
// which a start on this directory would fail, as far as this can be checked without one. Examine changes nothing.
func Examine(files log.FS, dir string) (node string, err error) {
	s := Settings{Dir: dir, FS: files}
	if err := CheckDiverged(&s); err != nil {
		return "", err
	}
	id, err := Existing(&s)
	if err != nil || id == nil {
		return "", err
	}
	if id.Format == singleFormat {
		return "", fault.New(fault.Conflict, "other_node", "%s belongs to a standalone node", dir)
	}
	if _, err := readPeers(&s, durable.ReadTwice); err != nil {
		return "", err
	}
	return id.RaftAddress, id.CheckRaftLog(&s)
}
