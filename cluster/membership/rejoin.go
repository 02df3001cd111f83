package membership

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"

	"leat/cluster/internal/durable"
	"leat/internal/fault"
	"leat/log"
)

// IsFresh reports whether a data directory was made for the member of an invitation and has never been used.
func IsFresh(files log.FS, dir string, invitation *Invitation, node string) bool {
	m, err := invitation.Member(node)
	if err != nil || m.State != Joining {
		return false
	}
	id := tryRead(files, dir)
	if id == nil {
		return false
	}
	_, err = files.Lstat(filepath.Join(dir, "raft"))
	return id.Joined() && id.Cluster == invitation.Cluster && id.ReplicaID == m.ReplicaID && errors.Is(err, fs.ErrNotExist)
}

// tryRead reads the identity of a directory that may be damaged, nil if that is not possible.
func tryRead(files log.FS, dir string) *Identity {
	data, err := durable.ReadFile(files, filepath.Join(dir, identityName))
	id := new(Identity)
	if err != nil || json.Unmarshal(data, id) != nil {
		return nil
	}
	return id.fromFile()
}

// CheckRejoin refuses a data directory with which a node must not rejoin: one that a process uses, or that belongs to
// another node or cluster. It changes nothing. It accepts a directory that does not exist or has no readable identity.
// Errors: Conflict "data_dir_in_use", "other_node" and "other_cluster".
func CheckRejoin(files log.FS, dir, node string, invitation *Invitation) (err error) {
	if _, err := files.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	lock, err := Lock(files, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	return checkOwner(files, dir, node, invitation)
}

// checkOwner refuses a directory that belongs to another node.
func checkOwner(files log.FS, dir, node string, invitation *Invitation) error {
	id := tryRead(files, dir)
	switch {
	case id == nil:
		return nil
	case id.Format == singleFormat:
		return fault.New(fault.Conflict, "other_node", "%s belongs to a standalone node, not to %q", dir, node)
	case id.RaftAddress != node:
		return fault.New(fault.Conflict, "other_node", "%s belongs to node %q, not to %q", dir, id.RaftAddress, node)
	case id.Cluster != invitation.Cluster:
		return fault.New(fault.Conflict, "other_cluster", "%s belongs to a node %q of another cluster", dir, node)
	}
	return nil
}

// Rejoin prepares an empty data directory for the member that replaces a node. It moves the old content, which the
// cluster cannot use, to a subfolder and returns its name in aside, "" if there was none. It leaves a directory as it
// is if IsFresh, and refuses one that CheckRejoin refuses.
func Rejoin(files log.FS, dir, node string, invitation *Invitation) (aside string, err error) {
	s := Settings{Dir: dir, FS: files, NodeID: node, Invitation: invitation}
	if err := durable.MkdirAll(s.FS, dir); err != nil {
		return "", err
	}
	lock, err := Lock(files, dir)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	if IsFresh(files, dir, invitation, node) {
		return "", nil
	}
	if err := checkOwner(files, dir, node, invitation); err != nil {
		return "", err
	}
	id, err := newIdentity(&s)
	if err != nil {
		return "", err
	}
	if aside, err = moveAside(files, dir); err != nil {
		return aside, fmt.Errorf("move aside what is in %s: %w", dir, err)
	}
	return aside, id.Save(&s)
}

// moveAside moves the files of a data directory to a new subfolder.
func moveAside(files log.FS, dir string) (aside string, err error) {
	for i := 1; ; i++ {
		aside = filepath.Join(dir, "before-rejoin-"+strconv.Itoa(i))
		if _, err := files.Lstat(aside); errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	moved := false
	// Move the identity first: without it, the other files belong to no node.
	for _, name := range []string{identityName, peersName, ledgerName, "raft", "nodehost", "shards", divergedName} {
		if _, err := files.Lstat(filepath.Join(dir, name)); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if !moved {
			if err := durable.MkdirAll(files, aside); err != nil {
				return "", err
			}
			moved = true
		}
		if err := files.Rename(filepath.Join(dir, name), filepath.Join(aside, name)); err != nil {
			return "", err
		}
	}
	if !moved {
		return "", nil
	}
	return aside, errors.Join(files.SyncDir(aside), files.SyncDir(dir))
}
