package raftlog

import (
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"

	"leat/log"
)

// Name is what dragonboat records as the kind of its log store.
const Name = "leat-raftlog"

const defaultSegmentBytes = 64 << 20

// Options are the settings of a log. The zero value is ready to use.
type Options struct {
	// FS is the file system, by default that of the machine.
	FS log.FS
	// SegmentBytes is the size from which a new segment is created, by default 64 MiB. A larger batch gets a segment of
	// its own.
	SegmentBytes int64
	// ReadBytes limits the entries of one read, 0 for no limit. Raft asks for up to 64 MiB for each message to a
	// follower that is behind.
	ReadBytes uint64
	// BeforeRead is called before entries are read from the index first on, and may delay that. It may be nil.
	BeforeRead func(shardID, first uint64)
	// Uncached frees the page cache of large writes once they are synced. That suits a log without followers, which is
	// hardly ever read: the next writes reuse the memory.
	Uncached bool
	// Blocks returns the blocks of an entry, in the order of its command and without overlaps. Large ones are written to
	// payload files, see DB.Payload. With nil, or if it returns none, entries are written whole.
	Blocks func(*pb.Entry) []Block

	least sizes // if not leastSizes, so that tests need no large entries
}

// Factory opens the log for a dragonboat node host. It implements config.LogDBFactory.
type Factory struct {
	dir     string
	options Options
	db      atomic.Pointer[DB]
}

var (
	_ config.LogDBFactory = (*Factory)(nil)
	_ raftio.ILogDB       = (*DB)(nil)
)

// NewFactory returns a factory for the log in dir, which is created if it is missing. Only one process at a time may
// have it open: dragonboat's lock on the directory of the node host ensures that.
func NewFactory(dir string, o Options) *Factory { return &Factory{dir: dir, options: o} }

// Create opens the log. It does not use the directories that dragonboat passes.
func (f *Factory) Create(config.NodeHostConfig, config.LogDBCallback, []string, []string) (raftio.ILogDB, error) {
	db, err := Open(f.dir, f.options)
	if err != nil {
		return nil, err
	}
	f.db.Store(db)
	return db, nil
}

// Name returns the constant Name.
func (f *Factory) Name() string { return Name }

// DB returns the log that Create opened last, nil before that.
func (f *Factory) DB() *DB { return f.db.Load() }

// DB is the raft log of a node. Its methods may be called concurrently.
//
// What SaveRaftState, SaveSnapshots, SaveBootstrapInfo, RemoveNodeData and ImportSnapshot have saved when they return
// nil survives a power cut, except a change of the commit index alone, which raft can recompute. After a failed write
// or sync every later write fails with the same error: what is on the disk is unknown until the log is opened again.
type DB struct {
	journal   *journal
	index     *index
	indexFile *indexFile
	buffers   buffers
	terms     knownTerms
	replays   replays

	readBytes  uint64
	beforeRead func(shardID, first uint64)
	unverified []part // only VerifyNext uses it
}

// Open opens the log in dir. It reads what was written after the index file was saved and what raft is about to read,
// without an index file everything. VerifyNext verifies the rest.
//
// A torn write at the end of the log is cut off and copied to a file "*.torn" beside the segment. Damaged payloads
// are listed by Damaged. Other damage is a fault Corrupt: raft_log_corrupt with the file and the offset of the byte, or
// log_truncated if the end of the log is missing. Nothing is changed then.
func Open(dir string, o Options) (*DB, error) {
	if o.FS == nil {
		o.FS = log.OS()
	}
	if o.SegmentBytes <= 0 {
		o.SegmentBytes = defaultSegmentBytes
	}
	if o.Blocks == nil {
		o.Blocks = func(*pb.Entry) []Block { return nil }
	}
	x := newIndex()
	r := recovery{
		journal: newJournal(dir, o, x), index: x, indexFile: &indexFile{dir: dir, fs: o.FS},
	}
	if err := r.run(); err != nil {
		return nil, fmt.Errorf("open raft log: %w", errors.Join(err, r.journal.closeFiles()))
	}
	return &DB{
		journal: r.journal, index: x, indexFile: r.indexFile,
		readBytes: o.ReadBytes, beforeRead: o.BeforeRead, unverified: r.unverified,
	}, nil
}

// Name returns the constant Name.
func (db *DB) Name() string { return Name }

// BinaryFormat returns a constant, which dragonboat compares with the one that it recorded. Each file has its own
// version.
func (db *DB) BinaryFormat() uint32 { return plainVersion }

// SizeBytes returns the length of the segment files without the zeros at their ends, plus that of the payload files.
func (db *DB) SizeBytes() int64 { return db.journal.bytes.Load() + db.journal.payloads.sizeBytes() }

// Payload returns where a payload file in the directory of the log has all blocks of an entry for a stream, back to
// back. It returns nil if they are in none or not durable yet, or if the file is damaged or abandoned. The file keeps
// its name until the entry is removed or replaced.
func (db *DB) Payload(shardID, replicaID, index uint64, stream Stream) *log.Payload {
	at := db.index.payload(raftio.NodeInfo{ShardID: shardID, ReplicaID: replicaID}, index, stream)
	if at == nil || !db.journal.payloads.offers(at.File) {
		return nil
	}
	return at
}

// AbandonPayload makes the log write no more pieces to a payload file.
func (db *DB) AbandonPayload(file uint64) { db.journal.payloads.abandon(file) }

// LastWasteful returns 0, unless the entries of a replica keep payload files whose obsolete pieces are larger than a
// segment. Then it returns the index up to which the entries have to be removed to free these files. The limit of
// windowShare prevents that, but old files were written without it.
func (db *DB) LastWasteful(shardID, replicaID uint64) uint64 {
	return db.index.lastWasteful(shardID, replicaID, db.journal.segmentBytes)
}

// FreePayloads removes the payload files that no entry needs. Removing entries does so too, except while another
// goroutine is freeing space.
func (db *DB) FreePayloads() error {
	if !db.journal.reclaiming.TryLock() {
		return nil
	}
	defer db.journal.reclaiming.Unlock()
	return db.journal.freePayloads()
}

// DurableIndex returns the last index of a replica that this node has synced, 0 for none. It falls when a new leader
// replaces entries.
func (db *DB) DurableIndex(shardID, replicaID uint64) uint64 {
	return db.index.durable(shardID, replicaID)
}

// EntriesWithin returns how many of the newest entries of a replica take at most so many bytes together.
func (db *DB) EntriesWithin(shardID, replicaID uint64, bytes int64) uint64 {
	return db.index.entriesWithin(shardID, replicaID, bytes)
}

// ExceedsUpTo reports whether the entries of a replica up to an index take more than so many bytes.
func (db *DB) ExceedsUpTo(shardID, replicaID, index uint64, bytes int64) bool {
	return db.index.exceedsUpTo(shardID, replicaID, index, bytes)
}

// Segments returns the number of segment files, all of which are open.
func (db *DB) Segments() int {
	db.journal.mu.Lock()
	defer db.journal.mu.Unlock()
	return len(db.journal.segments)
}

// BytesAfter returns the approximate size of a replica's entries that follow both an index and its last snapshot. It is
// 0 if there are only a few small ones.
func (db *DB) BytesAfter(shardID, replicaID, index uint64) int64 {
	return db.index.bytesAfter(shardID, replicaID, index)
}

// CommittedBytes returns the approximate size of a replica's committed entries after one index, up to another.
func (db *DB) CommittedBytes(shardID, replicaID, after, last uint64) int64 {
	if last <= after {
		return 0
	}
	bytes := db.BytesAfter(shardID, replicaID, after)
	if bytes == 0 {
		return 0
	}
	last = min(last, db.index.metadata(shardID, replicaID).state.Commit)
	return max(0, bytes-db.BytesAfter(shardID, replicaID, last))
}

// ReplayBytes returns the size of the entries after the last snapshots, which a start always reads.
func (db *DB) ReplayBytes() int64 { return db.index.bytesAfterSnapshots() }

// TailBytes returns how much was written after the index file was saved, which a start reads besides ReplayBytes.
func (db *DB) TailBytes() int64 { return int64(db.journal.lsn() - db.indexFile.reached()) }

// IndexFileBytes returns the size of the index file at its last save, 0 before the first.
func (db *DB) IndexFileBytes() int64 { return db.indexFile.bytes.Load() }

// SaveIndex saves the index file, so that the next Open reads only what is written after it. The goroutine that calls
// VerifyNext calls it.
func (db *DB) SaveIndex() error {
	var b batch
	end, err := db.journal.encodeIndex(&b)
	if err == nil {
		err = db.journal.syncTo(end.lsn())
	}
	if err == nil {
		err = db.indexFile.save(&b, end)
	}
	if err != nil {
		return fmt.Errorf("save the index of the raft log: %w", err)
	}
	return nil
}

// Close syncs what is written, saves the index file and closes the files. Later calls do nothing.
func (db *DB) Close() error {
	err := db.journal.close(func(end position) error {
		if db.indexFile.reached() == end.lsn() {
			return nil
		}
		var b batch
		err := db.index.encode(&b, end)
		if err == nil {
			err = db.indexFile.save(&b, end)
		}
		if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
			return nil // without the file the next start takes longer
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("close raft log: %w", err)
	}
	return nil
}
