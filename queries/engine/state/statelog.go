package state

import (
	"cmp"
	"context"
	"encoding/binary"

	"leat/dataflow"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/checkpoint"
	"leat/queries/results/output"
)

// The state log holds the state of the Stateful operators (see dataflow/state.go). Each epoch appends the entries that
// have changed. When the log has become much longer than the state, each epoch also rewrites some unchanged entries.
// Once all have been rewritten, the log is trimmed to where the rewrite began.
//
// A full snapshot is a rewrite within a single epoch, and blocks the query while it runs. It is used only
//   - if the state is so small that one epoch would rewrite it anyway,
//   - when the keyed state moves to its own log,
//   - after operators have spilled, which leaves little state in memory, and
//   - at a start that finds the log far too long, because earlier jobs ended before their rewrites did.

// These are the keys of the control records that follow the entries of an epoch. They are written in the transaction of
// its checkpoint.
const (
	// epochEnd is the last record of an epoch. Its value is the epoch number as a uvarint. Records after the last epochEnd
	// were never committed.
	epochEnd = "\xff"
	// epochBegin gives the offset at which the epoch begins: the byte 1, then a uvarint. Records between the previous
	// epoch and that offset were never committed. It is written if there are such records, and at the end of a rewrite.
	// Release 0.3 mistakes this key for keyedMark, and so refuses a log that it would otherwise misread.
	epochBegin = "\xfe\x01"
	// spilledMark is written at the end of a rewrite while operators have spilled state. Releases up to 0.5 would
	// continue without that state. The key names an operator that does not exist, so they refuse the query instead.
	spilledMark = "\xfe\x02"
)

// The log is rewritten when it is more than stateLogFactor times as large as the state.
const stateLogFactor = 4

// stateLog writes the state of a job at the end of an epoch.
//
// Invariants:
//
//  1. The entries of an epoch count only if epochEnd follows them, which is written together with the checkpoint.
//  2. The log is trimmed only in the transaction that completes a rewrite, and only up to where that began.
type stateLog struct {
	*env
	keyed *Keyed

	restored    bool  // there has been no snapshot since the restore
	needsFull   bool  // operators have spilled, so the next snapshot has to be a full one
	uncommitted int64 // bytes at the end of the log that belong to no epoch
	// inflation is the ratio of the entries' size in the log to their size in memory, as measured by the last rewrite. It
	// exceeds 1 if many entries repeat a long group key.
	inflation float64

	rewriting bool
	rewrite   stateRewrite
	memory    []byte // buffer of the last snapshot, for reuse
}

// stateRewrite is the progress of a rewrite.
type stateRewrite struct {
	from      log.Offset // the offset of the rewrite's first record; set with the first write
	logBytes  int64      // the size of the log from that offset on
	rewritten int64      // the part of logBytes that consists of unchanged entries
	live      int64      // the largest size of the state so far
}

// resume resets s after a restore. uncommitted is the size of the records after the last committed epoch in the log.
func (s *stateLog) resume(uncommitted int64) {
	*s = stateLog{env: s.env, keyed: s.keyed, restored: true, uncommitted: uncommitted}
}

// snapshot writes the changes of the state and the next part of a rewrite, and records the position of the state in
// next. Full chunks are written in separate transactions. txn holds the remainder, which has to be committed together
// with next.
func (s *stateLog) snapshot(ctx context.Context, next *checkpoint.Checkpoint) (txn bus.Txn, err error) {
	w := dataflow.StateWriter{
		ChunkBytes: s.options.ChunkBytes, Memory: s.memory,
		Ahead: func(chunk log.Block) error { return s.Logs.AppendState(ctx, output.State, chunk) },
	}
	k, migrates := s.keyed, s.keyed.migrates()
	live, changed := s.graph.ResidentBytes(), s.graph.ChangedBytes()
	var begins bool
	if !s.Transient { // a transient job stores no log, so there is nothing to rewrite
		w.Full, begins = s.decide(&s.options, next.StateLogBytes, live, changed)
		w.Full, s.needsFull = w.Full || migrates || s.needsFull, false
	}
	switch err = s.graph.Snapshot(&w); {
	case err != nil || k.store == nil:
	case s.Transient:
		k.store.ForgetChanges()
	case k.logged || migrates:
		err = s.keyed.snapshot(ctx, next, &txn, migrates)
	}
	if err != nil {
		return txn, err
	}
	rewritten, err := s.continueRewrite(&w, live)
	if err != nil {
		return txn, err
	}
	s.endEpoch(&w, next, &txn, rewritten)
	if begins && !w.Full {
		s.rewriting, s.rewrite = true, stateRewrite{live: live}
		s.graph.BeginRewrite()
	}
	return txn, nil
}

// decide returns whether the next snapshot is a full one and, if it is not, whether a rewrite begins after it. live is
// the size of the state, and changed is the size of its unsaved changes.
func (s *stateLog) decide(o *Options, logBytes, live, changed int64) (full, begins bool) {
	encoded := int64(s.inflation * float64(live))
	longest := max(o.LogBytes, stateLogFactor*live, 2*encoded)
	logBytes += s.uncommitted
	due := s.rewriting || logBytes+changed > longest || o.RewriteBytes > 0
	overgrown := s.restored && logBytes > longest+longest/2
	full = overgrown || due && max(live, encoded) <= rewriteQuota(o, changed)
	s.restored = false
	return full, due && !s.rewriting
}

// rewriteQuota returns how many bytes of unchanged entries an epoch rewrites. changed is the size of its changes.
func rewriteQuota(o *Options, changed int64) int64 {
	return cmp.Or(o.RewriteBytes, max(rewriteFactor*changed, int64(o.ChunkBytes)))
}

// continueRewrite continues a rewrite after the changes of an epoch. It reports whether the log can be trimmed to
// stateRewrite.from, as it can after a full snapshot.
func (s *stateLog) continueRewrite(w *dataflow.StateWriter, live int64) (done bool, err error) {
	r := &s.rewrite
	changed := w.Bytes()
	switch {
	case w.Full:
		done, *r = true, stateRewrite{rewritten: w.Bytes()}
	case s.rewriting:
		done, err = s.graph.Rewrite(w, rewriteQuota(&s.options, changed))
		r.rewritten += w.Bytes() - changed
	default:
		return false, nil
	}
	if r.logBytes == 0 {
		r.from = s.Logs.StateNext
	}
	r.logBytes, r.live = r.logBytes+w.Bytes(), max(r.live, live)
	if done {
		s.rewriting, s.inflation = false, float64(r.rewritten)/float64(max(r.live, 1, r.rewritten/maxInflation))
	}
	return done, err
}

// maxInflation caps stateLog.inflation, which is unreliable if the state was nearly empty.
const maxInflation = 64

// endEpoch adds the last chunk and the control records of the epoch to txn. It adds nothing if the epoch has no entries
// and completes no rewrite.
func (s *stateLog) endEpoch(w *dataflow.StateWriter, next *checkpoint.Checkpoint, txn *bus.Txn, rewritten bool) {
	if len(w.Chunks) == 0 && !rewritten {
		return
	}
	topic := output.State.Topic(s.Logs.ID)
	next.StateLogBytes += s.uncommitted + w.Bytes()
	if rewritten {
		next.StateFrom, next.StateLogBytes = s.rewrite.from, s.rewrite.logBytes
		txn.Trims = append(txn.Trims, bus.Trim{Topic: topic, Before: s.rewrite.from})
	}
	var last log.Block
	if len(w.Chunks) > 0 {
		last = w.Chunks[0]
	}
	if rewritten && s.keyed.logged {
		last.Add([]byte(keyedMark), []byte{1})
	}
	if rewritten && s.graph.SpilledBytes() > 0 {
		last.Add([]byte(spilledMark), []byte{1})
	}
	if !w.Full && (rewritten || s.uncommitted > 0) {
		last.Add([]byte(epochBegin), binary.AppendUvarint([]byte{1}, uint64(s.Logs.StateNext)))
	}
	last.Add([]byte(epochEnd), binary.AppendUvarint(nil, next.Epoch))
	s.memory, s.uncommitted = last.Bytes, 0
	txn.Appends = append(txn.Appends, bus.Append{Topic: topic, Block: last})
}
