package fsm

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"leat/cluster/state"
	"leat/log"
)

// A late command can open a partition again that was dropped or has moved to another shard. Each replica removes the
// old files at its own time, and one that was restored from a snapshot never had them. So a partition that is new to
// the state always begins empty, whatever files exist.
//
// The old files cannot be removed yet: a crash may return to a checkpoint that has the old partition, and a Snapshot
// may read it. They are set aside until a checkpoint includes the entry that has opened the new one.

// formerPartition identifies files that were set aside.
type formerPartition struct {
	id    state.PartitionID
	index uint64 // of the raft entry that has opened the partition again
}

func (d *directory) formerPartition(f formerPartition) string {
	return d.partition(f.id) + "." + strconv.FormatUint(f.index, 10)
}

func parseFormerPartition(name string) (formerPartition, bool) {
	partition, suffix, _ := strings.Cut(name, ".")
	id, ok := parsePartition(partition)
	index, err := strconv.ParseUint(suffix, 10, 64)
	return formerPartition{id, index}, ok && err == nil
}

// exists reports whether there is a file or a directory with a name.
func (d *directory) exists(name string) (bool, error) {
	_, err := d.fs.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// setAside makes sure that a partition that is not in the state has no files. The caller holds dir.mu.
func (a *applier) setAside(index uint64, id state.PartitionID) error {
	d, former := a.dir, formerPartition{id, index}
	from, to := d.partition(id), d.formerPartition(former)
	var dropped bool
	var read []*log.Snapshot
	a.publish(func() { dropped, read = a.store.takeDropped(id) })
	if slices.Contains(d.former, former) { // this entry has also opened the last one, so no checkpoint has that
		return log.Remove(d.fs, from)
	}
	if exists, err := d.exists(from); err != nil || !exists && !dropped {
		return err
	}
	// A checkpoint may also have a partition without files, which must not get those of the new one.
	if err := d.fs.MkdirAll(from); err != nil {
		return err
	}
	for _, records := range read {
		if err := records.MoveFiles(to); err != nil {
			return err
		}
	}
	moved, err := d.exists(to)
	if err == nil && !moved {
		err = d.fs.Rename(from, to)
	}
	if err != nil {
		return err
	}
	d.former = append(d.former, former)
	return d.fs.SyncDir(d.partitions())
}

// takeDropped takes a partition off the list of those whose files the next checkpoint removes, and reports whether it
// was there. It also returns the records that snapshots have of the partition. The caller holds mu.
func (s *Store) takeDropped(id state.PartitionID) (dropped bool, read []*log.Snapshot) {
	if !slices.Contains(s.dropped, id) {
		return false, nil
	}
	s.dropped = slices.DeleteFunc(s.dropped, func(other state.PartitionID) bool { return other == id })
	for open := range s.snapshots {
		for i := range open.parts {
			if open.parts[i].id == id {
				read = append(read, open.parts[i].records)
			}
		}
	}
	return true, read
}

// findFormer finds the files that were set aside. It puts those back that an entry after the applied one has set
// aside, and removes the files that took their place. Raft applies these entries again.
func (d *directory) findFormer(applied uint64) error {
	names, err := d.fs.List(d.partitions())
	if err != nil {
		return err
	}
	var all []formerPartition
	for _, name := range names {
		if f, ok := parseFormerPartition(name); ok {
			all = append(all, f)
		}
	}
	slices.SortFunc(all, func(a, b formerPartition) int { return cmp.Compare(b.index, a.index) })
	for ; len(all) > 0 && all[0].index > applied; all = all[1:] {
		if err := d.putBack(all[0]); err != nil {
			return err
		}
	}
	d.former = all
	return nil
}

func (d *directory) putBack(f formerPartition) error {
	if err := log.Remove(d.fs, d.partition(f.id)); err != nil {
		return err
	}
	if err := d.fs.Rename(d.formerPartition(f), d.partition(f.id)); err != nil {
		return err
	}
	return d.fs.SyncDir(d.partitions())
}

// removeFormer removes the files that were set aside by the entries up to the raft index of a durable checkpoint.
func (d *directory) removeFormer(checkpointed uint64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	obsolete := func(f formerPartition) bool { return f.index <= checkpointed }
	for _, f := range d.former {
		if !obsolete(f) {
			continue
		}
		if err := log.Remove(d.fs, d.formerPartition(f)); err != nil {
			return err
		}
	}
	d.former = slices.DeleteFunc(d.former, obsolete)
	return nil
}
