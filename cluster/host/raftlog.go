// Package host adapts the log, messages, transport and snapshots of this program to dragonboat, whose NodeHost runs the
// replicas of a node.
package host

import (
	"path/filepath"
	"sync/atomic"

	dbconfig "github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"

	"leat/cluster/raftlog"
	"leat/log"
)

const (
	// IndexBytes is the number of bytes written to the raft log after which its index is saved again. Reading that much
	// at a start takes a millisecond.
	IndexBytes = 1 << 20
	// indexFactor makes that interval longer for a large index, as while entries are kept for an absent member. Saving the
	// index then adds at most an eighth to the writes.
	indexFactor = 8
	// verifyBytes is how much of the raft log is verified with each checkpoint. A start relies on the index and does
	// not verify the whole log.
	verifyBytes = 16 << 20
	// readBytes is the maximum size of the entries in one message to a node that is behind. The node answers each
	// message after it has synced the entries, and neither side does anything else for the shard meanwhile.
	readBytes = 1 << 20
)

// RaftLog provides the raft log of package raftlog to dragonboat, and keeps a reference to it for the node.
type RaftLog struct {
	dir     string
	options raftlog.Options
	factory *raftlog.Factory
	db      atomic.Pointer[raftlog.DB]
}

// NewRaftLog returns the raft log below a data directory. It is not open yet. followers says whether other nodes
// fetch entries from it.
func NewRaftLog(dataDir string, files log.FS, segmentBytes int64, followers bool) *RaftLog {
	s := &RaftLog{dir: filepath.Join(dataDir, "raft")}
	s.options = raftlog.Options{
		FS: files, SegmentBytes: segmentBytes, ReadBytes: readBytes, Uncached: !followers, Blocks: blocksOf,
	}
	s.factory = raftlog.NewFactory(s.dir, s.options)
	return s
}

// PaceReads sets raftlog.Options.BeforeRead. Call it before the log is opened.
func (s *RaftLog) PaceReads(pace func(shard, first uint64)) {
	s.options.BeforeRead = pace
	s.factory = raftlog.NewFactory(s.dir, s.options)
}

// DB returns the log, nil before dragonboat has opened it.
func (s *RaftLog) DB() *raftlog.DB { return s.db.Load() }

// Open opens the raft log while dragonboat is not running.
func (s *RaftLog) Open() (*raftlog.DB, error) { return raftlog.Open(s.dir, s.options) }

// Name returns the name of the raft log's format.
func (s *RaftLog) Name() string { return s.factory.Name() }

// Create opens the raft log.
func (s *RaftLog) Create(
	c dbconfig.NodeHostConfig, info dbconfig.LogDBCallback, dirs, wals []string,
) (raftio.ILogDB, error) {
	opened, err := s.factory.Create(c, info, dirs, wals)
	if err != nil {
		return nil, err
	}
	if db, ok := opened.(*raftlog.DB); ok {
		s.db.Store(db)
	}
	return opened, nil
}

// SizeBytes returns the size of the log, 0 before it is open.
func (s *RaftLog) SizeBytes() int64 {
	if db := s.db.Load(); db != nil {
		return db.SizeBytes()
	}
	return 0
}

// Tend saves the index if enough has been written since the last time, so that starts remain fast. It also removes
// unused payload files, and verifies a part of the log that the last start did not read.
func (s *RaftLog) Tend() error {
	db := s.db.Load()
	if db.TailBytes() > max(IndexBytes, indexFactor*db.IndexFileBytes()) {
		if err := db.SaveIndex(); err != nil {
			return err
		}
	}
	if err := db.FreePayloads(); err != nil {
		return err
	}
	_, err := db.VerifyNext(verifyBytes)
	return err
}
