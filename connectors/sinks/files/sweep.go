package files

import (
	"context"
	"maps"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/sink"
)

// A reader finds the present rows in the files of rows that change by the greatest "_offset" of each key. For that to
// hold across runs, a run begins above the offsets of all earlier ones, and its sweep writes a deletion for each row
// that it does not have.

// filesSweep is the part of progress that makes a repeated sweep write the same files.
type filesSweep struct {
	// The deletion of a row has the offset First plus the number of its record among the Records of earlier versions.
	First   log.Offset `json:"first"`
	Records int64      `json:"records"`
	Until   log.Offset `json:"until"` // the end of the results of this version that the sweep compares
}

// sweepMemory is the memory of a batch of deletions. It does not depend on "max_bytes", which an edit can change.
const sweepMemory = 32 << 20

// identify finds out how the rows are told apart, and whether a new run has to add a member for it.
func (t *writer) identify(ctx context.Context) error {
	id, err := t.Identity(ctx)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case fault.Retryable(err):
		return err
	case id == nil: // see declare
		t.identity = sink.Identity{Partial: true}
		return nil
	case t.isNew:
		t.saved.AddsKey, t.saved.HexKeys = id.Partial, id.Partial
	}
	t.identity, t.saved.Keyless = *id, id.Partial && !t.saved.AddsKey && id.InDeletions != nil
	return nil
}

// follow begins the first run of a version after those of the earlier versions that have written to its folder.
func (t *writer) follow(ctx context.Context) error {
	if t.Sweeper != nil {
		for _, v := range t.Sweeper.Discarded() {
			if err := t.Seal(ctx, &v); err != nil { // otherwise it could still take further offsets
				return err
			}
		}
	}
	for _, v := range t.Earlier() {
		old, _, err := t.progressOf(&v)
		if err != nil {
			return err
		}
		runs := append(old.Continued, old.Run)
		if t.Sink.Changes {
			t.saved.Base, t.followed = max(t.saved.Base, old.Base+old.End), append(t.followed, runs...)
		}
		if !old.hasFiles() {
			continue
		}
		t.saved.Continued, t.saved.Inherited, t.saved.Before = nil, nil, nil
		before := v.Sink.Options.(*options)
		continues := v.Sink.Changes == t.Sink.Changes && (t.Sweeper != nil || !t.Sink.Changes)
		if continues && before.extension() == t.extension() &&
			slices.Equal(before.partitionBy, t.partitionBy) && old.AddsKey == t.saved.AddsKey {
			t.saved.Continued, t.saved.Inherited, t.saved.Flawed = runs, &old.Columns, old.flawsByRun()
			t.saved.HexKeys, t.saved.Adds, t.saved.Before = old.HexKeys, !t.Sink.Changes, old.Before
			t.saved.Widens = old.Widens
		}
	}
	return nil
}

// Repeats implements sink.DifferenceWriter. The rows of earlier runs count only if their files have the same columns.
func (t *writer) Repeats(ctx context.Context, s *sink.Sweep) (sink.Omitted, error) {
	if saved := &t.saved; !saved.hasFiles() && saved.Inherited != nil {
		if err := t.declare(ctx); err != nil {
			return sink.Omitted{}, err
		}
		saved.Adds = maps.Equal(t.layout(&saved.Columns), t.layout(saved.Inherited))
	}
	return s.Repeats(ctx, func(*sink.Version) bool { return t.saved.Adds })
}

func (t *writer) progressOf(v *sink.Version) (saved progress, version uint64, err error) {
	return bus.LoadDoc[progress](t.Docs, v.Shard, sink.ProgressKey(v.ID, output.Results))
}

// Seal keeps a version from recording another batch. It may still write files of the recorded one.
func (t *writer) Seal(ctx context.Context, v *sink.Version) error {
	saved, version, err := t.progressOf(v)
	if err != nil || saved.Sealed {
		return err
	}
	saved.Sealed = true
	return t.SaveDoc(ctx, bus.Txn{Shard: v.Shard}, sink.ProgressKey(v.ID, output.Results), &version, &saved)
}

func (*writer) Diverged() bool { return false }

// KeysOf returns the keys by which a reader of the present version tells rows apart, also for those of an earlier one.
func (t *writer) KeysOf(*sink.Version) sink.RowKeys {
	s := sink.Sink{Paths: t.identity.Paths}
	if t.identity.Partial { // without the member _key, as after an edit, readers have only the members of a deletion
		s.Paths = nil
		for _, name := range t.identity.InDeletions {
			s.Paths = append(s.Paths, codecs.MemberPath(name))
		}
	}
	if t.saved.AddsKey || t.identity.Partial && s.Paths == nil {
		return nil
	}
	for i := range s.Paths {
		s.Key = append(s.Key, sink.KeyPart{Expr: dataflow.Column(i)})
	}
	return &valueKeys{KeyReader: sink.NewKeyReader(&s), parts: len(s.Key), buf: []byte{}}
}

// valueKeys are keys that are equal if the values of their parts are.
type valueKeys struct {
	*sink.KeyReader
	parts int
	buf   []byte // never nil, because the only row of a query without groups has an empty key
}

func (k *valueKeys) Key(row int) ([]byte, error) {
	k.buf = k.buf[:0]
	for i := range k.parts {
		v, err := k.Part(row, i)
		if err != nil {
			return nil, err
		}
		k.buf = codecs.AppendKey(k.buf, v)
	}
	return k.buf, nil
}

// Sweep writes files with a deletion for each stale key. It takes their offsets before it writes the first one, so a
// deletion never outranks a later row of its key, however late its file appears.
func (t *writer) Sweep(ctx context.Context, s *sink.Sweep) (deleted int64, err error) {
	count := s.EarlierRecords()
	repeated := t.saved.Sweep != nil && t.saved.Sweep.Records == count
	if repeated {
		s.SetEnd(t.saved.Sweep.Until)
	}
	stale, err := s.Stale(ctx)
	if err != nil || stale.Count() == 0 {
		return 0, err
	}
	if !repeated { // this is recorded with the columns of the first batch
		t.saved.Sweep = &filesSweep{First: t.saved.Base + t.saved.From, Records: count, Until: s.End()}
		t.saved.Base += log.Offset(count)
	}
	if err := t.inTurn(ctx, func() (err error) {
		deleted, err = t.writeDeletions(ctx, s, stale, repeated)
		return err
	}); err != nil {
		return 0, err
	}
	return deleted, t.checkRun(ctx, true)
}

// writeDeletions writes the files of a sweep. repeated says that an earlier attempt may have begun them.
func (t *writer) writeDeletions(
	ctx context.Context, s *sink.Sweep, stale sink.RowSet, repeated bool,
) (n int64, err error) {
	if err := t.declare(ctx); err != nil {
		return 0, err
	}
	splitter, b := t.newSplitter(), newFileBatch(t.saved.From)
	splitter.only = t.identity.InDeletions
	flush := func() error {
		full := b
		b, full.nulls = newFileBatch(t.saved.From), splitter.nulls
		if err := t.settle(ctx, full); err != nil {
			return err
		}
		if err := t.record(ctx); err != nil {
			return err
		}
		if err := t.separate(ctx, full, t.store.ClaimFolders); err != nil {
			return err
		}
		if repeated {
			t.deleteUnfinished(ctx, full.files)
		}
		return t.put(ctx, t.newEncoder(nil), full.files)
	}
	err = s.Each(ctx, stale, func(_ *sink.Version, rows []sink.SweptRow) error {
		for _, r := range rows {
			if b.memory >= sweepMemory {
				if err := flush(); err != nil {
					return err
				}
			}
			offset := t.saved.Sweep.First + log.Offset(r.Number)
			folder, row := splitter.split(r.Value, r.LogKey, true, offset)
			b.add(splitter, folder, row, offset)
			n++
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	return n, flush()
}
