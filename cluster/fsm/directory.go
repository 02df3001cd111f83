package fsm

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"leat/cluster/internal/durable"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log"
)

// restoringName is the name of a file that marks a directory whose contents are being replaced by a snapshot. While it
// exists, the contents must not be used.
const restoringName = "recovering"

// directory is the directory with the files of a shard:
//
//	p/TOPIC-PARTITION/        the records of a partition
//	p/TOPIC-PARTITION.INDEX/  its files from before the raft entry that has opened it again
//	state/                    the state log
//	image-INDEX               the state at a raft index
//	checkpoint                the name of the image, and how far the other files are durable
//	retired/NUMBER/           a partition from before the last restore that a backup still reads
type directory struct {
	shard uint64
	path  string
	fs    log.FS

	segmentBytes int64                            // 0 = the default of package log
	repairer     Repairer                         // may be nil
	exclusively  func(replace func() error) error // see log.Options
	unpacker     *log.Unpacker                    // likewise

	mu     sync.Mutex        // held to open a new partition, and to remove one
	former []formerPartition // the files that are set aside; guarded by mu while the Machine is open

	retirements int // the last number in retired/, 0 = it is empty; guarded by checkpointer.mu
}

func (d *directory) partitions() string { return filepath.Join(d.path, "p") }

func (d *directory) partition(id state.PartitionID) string {
	return filepath.Join(d.partitions(), strconv.FormatUint(id.Topic, 10)+"-"+strconv.Itoa(int(id.Partition)))
}

func parsePartition(name string) (state.PartitionID, bool) {
	topic, partition, ok := strings.Cut(name, "-")
	t, err1 := strconv.ParseUint(topic, 10, 64)
	p, err2 := strconv.ParseInt(partition, 10, 32)
	return state.PartitionID{Topic: t, Partition: int32(p)}, ok && err1 == nil && err2 == nil
}

func (d *directory) stateLog() string { return filepath.Join(d.path, "state") }

func (d *directory) image(index uint64) string {
	return filepath.Join(d.path, imagePrefix+strconv.FormatUint(index, 10))
}

func (d *directory) checkpoint() string { return checkpointName(d.path) }

func (d *directory) restoringMark() string { return filepath.Join(d.path, restoringName) }

// openPartition opens the files of a partition. It verifies the data after the sync point.
func (d *directory) openPartition(id state.PartitionID, synced *log.SyncPoint) (*log.Partition, error) {
	o := d.logOptions(synced)
	o.Exclusive, o.Unpacker = d.exclusively, d.unpacker
	if d.repairer != nil {
		o.Repair = func(damage log.Damage, fill func([]byte) error) error { return d.repairer.Repair(id, damage, fill) }
	}
	p, err := log.Open(d.partition(id), o)
	if err == nil && p.Restored() != "" && d.repairer != nil {
		d.repairer.Restored(p.Restored())
	}
	return p, err
}

// openStateLog opens the state log. It verifies the data after the sync point.
func (d *directory) openStateLog(synced *log.SyncPoint) (*log.Partition, error) {
	return log.Open(d.stateLog(), d.logOptions(synced))
}

func (d *directory) logOptions(synced *log.SyncPoint) log.Options {
	return log.Options{FS: d.fs, SegmentBytes: d.segmentBytes, Synced: synced, Root: filepath.Dir(d.path)}
}

// stored returns the partitions that have a directory.
func (d *directory) stored() (ids []state.PartitionID, err error) {
	names, err := d.fs.List(d.partitions())
	for _, name := range names {
		if id, ok := parsePartition(name); ok {
			ids = append(ids, id)
		}
	}
	return ids, err
}

// isEmpty reports whether there are no records and no state log.
func (d *directory) isEmpty() (bool, error) {
	for _, dir := range []string{d.stateLog(), d.partitions()} {
		names, err := d.fs.List(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
		if len(names) > 0 {
			return false, nil
		}
	}
	return true, nil
}

// firstCheckpoint writes the first checkpoint of a new shard. If the directory already has data, its checkpoint was
// lost, and the error is Corrupt.
func (d *directory) firstCheckpoint() (*checkpoint, error) {
	empty, err := d.isEmpty()
	if err != nil {
		return nil, err
	}
	if !empty {
		return nil, fault.New(fault.Corrupt, "corrupt", "%s holds data, and %s is missing", d.path, d.checkpoint())
	}
	c := new(checkpoint)
	return c, durable.WriteTwice(d.fs, d.checkpoint(), c.encode())
}

// beginRestore marks the contents as unusable, endRestore removes the mark.
func (d *directory) beginRestore() error { return durable.WriteFile(d.fs, d.restoringMark(), nil) }

func (d *directory) endRestore() error {
	if err := d.fs.Remove(d.restoringMark()); err != nil {
		return err
	}
	return d.fs.SyncDir(d.path)
}

// clearInterrupted empties the directory if a crash has interrupted a restore.
func (d *directory) clearInterrupted() error {
	f, err := d.fs.Open(d.restoringMark())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	if err := d.clear(); err != nil {
		return err
	}
	return d.fs.Remove(d.restoringMark())
}

// remove removes the directory with everything in it.
func (d *directory) remove() error {
	if err := errors.Join(d.clear(), d.removeRetired()); err != nil {
		return err
	}
	return log.Remove(d.fs, d.path) // a crash may have left the mark of a restore, or temporary files
}

// clear removes all files except the mark of a restore and the retired ones.
func (d *directory) clear() error {
	names, err := d.fs.List(d.partitions())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, name := range names {
		if err := log.Remove(d.fs, filepath.Join(d.partitions(), name)); err != nil {
			return err
		}
	}
	d.former = nil
	if err := log.Remove(d.fs, d.stateLog()); err != nil {
		return err
	}
	if names, err = d.fs.List(d.path); err != nil {
		return err
	}
	for _, name := range names {
		if !strings.HasPrefix(name, imagePrefix) {
			continue
		}
		if err := d.fs.Remove(filepath.Join(d.path, name)); err != nil {
			return err
		}
	}
	if err := durable.RemoveTwice(d.fs, d.checkpoint()); err != nil {
		return err
	}
	return d.fs.SyncDir(d.path)
}
