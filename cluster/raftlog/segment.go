package raftlog

import (
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"

	"leat/internal/iolock"
	"leat/log"
)

const (
	segmentSuffix = ".wal"
	tornSuffix    = ".torn"
	tempSuffix    = ".tmp"
)

// segment is one file of the log.
type segment struct {
	name     string
	sequence uint64
	base     uint64 // LSN of its first byte
	seed     uint32 // starts the checksums of its records
	file     log.File

	end    int64 // where the next batch goes; guarded by journal.mu
	zeroed int64 // the file is zeros from end to here; guarded by journal.mu
	cached int64 // the bytes before here were given to log.Advised.Uncache; guarded by syncing
	spans  int   // live spans in it; guarded by index.mu

	syncing iolock.Mutex // held during a sync
	failed  error        // the first failed sync; guarded by syncing

	// users is the number of references to the file: one for the log, as long as the segment belongs to it, and one for
	// each goroutine that reads or syncs the file. The last one to release it closes the file.
	users atomic.Int32
}

func segmentName(sequence uint64) string { return fmt.Sprintf("%020d%s", sequence, segmentSuffix) }

// parseSegmentName returns the sequence number in the base name of a segment file.
func parseSegmentName(name string) (uint64, bool) {
	digits, ok := strings.CutSuffix(name, segmentSuffix)
	if !ok || len(digits) != 20 {
		return 0, false
	}
	n, err := strconv.ParseUint(digits, 10, 64)
	return n, err == nil && n > 0
}

// acquire keeps the file open until release. It returns false if the file is closed already.
func (s *segment) acquire() bool {
	for {
		n := s.users.Load()
		if n == 0 {
			return false
		}
		if s.users.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// sync syncs the file. After a failure it always fails: the kernel reports an error only once, so another sync, even
// one at the same time, may succeed without the bytes that were lost.
func (s *segment) sync() error {
	s.syncing.Lock()
	defer s.syncing.Unlock()
	if s.failed != nil {
		return s.failed
	}
	if err := s.file.Sync(); err != nil {
		s.failed = fmt.Errorf("sync raft log %s: %w", s.name, err)
	}
	return s.failed
}

// uncacheBytes is how much of the page cache is freed at once.
const uncacheBytes = 4 << 20

// uncache frees the page cache of the bytes before a position up to which the file is synced. It keeps the last ones.
func (s *segment) uncache(synced int64) {
	s.syncing.Lock()
	defer s.syncing.Unlock()
	end := (synced/uncacheBytes - 1) * uncacheBytes
	if file, ok := s.file.(log.Advised); ok && end > s.cached {
		file.Uncache(s.cached, end-s.cached)
		s.cached = end
	}
}

func (s *segment) release() error {
	if s.users.Add(-1) > 0 {
		return nil
	}
	return s.file.Close()
}
