package sink

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/maphash"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
)

// A retry sends the rows that a target has refused once more. Readers of the results must not see them twice, so they
// are staged in a log of their own, which another pump copies to the same target with its own progress.
//
// Invariants:
//
//  1. Rows are staged only while the pump of the results has yielded. It writes nothing more until the staged rows have
//     been written and trimmed. So an older row of a key never overtakes a newer one.
//  2. A row for a target without keys is staged in the transaction that moves the offset in retryProgress past its dead
//     letter, and so only once. The row of a key may be staged again, which changes nothing in the target.

// RetrySuffix turns the ID of a version, which is a number, into that of its staged rows and of their progress.
const RetrySuffix = "r"

// RetryTopic returns the log with the staged rows of a version.
func RetryTopic(id string) string { return output.Results.Topic(id + RetrySuffix) }

// HasStaged reports whether a version has staged rows that have not been written.
func HasStaged(logs output.Partitions, id string) (bool, error) {
	p, err := logs.Partition(RetryTopic(id), 0)
	if fault.KindOf(err) == fault.NotFound {
		return false, nil
	}
	return p.First < p.Next, err
}

// retryProgress is the document "sink/{id}/retry" in the shard of a version.
type retryProgress struct {
	Next log.Offset `json:"next"` // the dead letters of the query before this offset have been handled
}

func retryKey(id string) string { return bus.ProgressPrefix + id + "/retry" }

// LoadStaged returns the offset, among the dead letters of all versions, up to which a version has staged rows.
func LoadStaged(docs bus.DocReader, shard uint64, id string) (next log.Offset, version uint64, err error) {
	var saved retryProgress
	doc, err := docs.Doc(shard, retryKey(id))
	if err == nil && doc.Version != 0 {
		saved, err = bus.DecodeDoc[retryProgress](doc)
	}
	return saved.Next, doc.Version, err
}

// Retries tells a pump when to make way for a retry. The zero value means never.
type Retries struct {
	Staged  bool            // the pump yields before it writes anything
	IsDue   func() bool     // it yields after its next write, or when it has nothing to write
	Changed <-chan struct{} // is ready when IsDue may have changed
}

// ErrYielded is the result of a pump that has made way for a retry. Its progress is stored.
var ErrYielded = errors.New("the sink makes way for a retry")

// yieldIfDue returns ErrYielded if a retry is due. The writer must not be within a batch.
func (p *Pump) yieldIfDue(ctx context.Context) error {
	if r := &p.config.Retries; !r.Staged && (r.IsDue == nil || !r.IsDue()) {
		return nil
	}
	if err := p.writer.Rest(ctx); err != nil {
		return err
	}
	return ErrYielded
}

// Letters is a range of a dead-letter log. Base turns its offsets into those among the dead letters of all versions.
type Letters struct {
	output.Range
	Base log.Offset
}

// EachLetter calls visit for dead letters until it returns false. next is the offset after the letter. row is the
// record of the results that a sink of the given kind has refused, or nil for other letters. It is valid only during
// the call.
func EachLetter(
	ctx context.Context, logs output.Reader, letters []Letters, kind string,
	visit func(next log.Offset, row *log.Record) (more bool, err error),
) (err error) {
	var buf []byte
	more := true
	for i := 0; i < len(letters) && more && err == nil; i++ {
		l := &letters[i]
		err = output.Visit(ctx, logs, l.Topic, l.From, l.To, &buf, func(r *log.Record) (_ bool, err error) {
			more, err = visit(l.Base+r.Offset+1, refusedRow(r, kind))
			return more, err
		})
	}
	return err
}

// refusedRow reverses Config.AddLetter. It returns nil unless the letter has a refused record of the results.
func refusedRow(letter *log.Record, kind string) *log.Record {
	if _, ok := letter.Headers.Get(rowLogHeader); ok {
		return nil
	}
	var r output.Reject
	if json.Unmarshal(letter.Value, &r) != nil || r.Offset != nil || r.Operator != kind {
		return nil
	}
	row := &log.Record{Key: letter.Key, Value: r.Value}
	if key, ok := letter.Headers.Get(rowKeyHeader); ok { // an old letter has no headers
		row.Key = key
		row.Headers, _ = letter.Headers.Get(rowHeadersHeader)
	}
	return row
}

// stage collects the next transaction of a retry.
type stage struct {
	*Config
	rows, letters log.Block
	next          log.Offset // see retryProgress
	version       uint64
}

// Stage stages the refused rows in letters, which end at the offset end. If the target keeps the last row of each key,
// current has the results of the version, and it stages that row instead. The pump must have yielded.
func (p *Pump) Stage(ctx context.Context, letters []Letters, end log.Offset, current *Version) (err error) {
	s := &stage{Config: &p.config}
	if s.next, s.version, err = LoadStaged(s.Docs, s.Shard, s.ID); err != nil {
		return err
	}
	if err := output.Open(ctx, s.Logs, RetryTopic(s.ID), s.Shard); err != nil {
		return err
	}
	s.Memory.Add(writeBytes)
	defer s.Memory.Release(writeBytes)
	if current != nil {
		err = s.addCurrent(ctx, letters, end, current, p.writer.Next())
	} else {
		err = EachLetter(ctx, s.Logs, letters, s.Sink.Kind, func(next log.Offset, row *log.Record) (bool, error) {
			s.next = next
			if row != nil {
				s.rows.AddWithHeaders(row.Headers, row.Key, row.Value)
			}
			return true, s.flushIfFull(ctx)
		})
		s.next = end
	}
	if err != nil {
		return err
	}
	return s.flush(ctx)
}

func (s *stage) flushIfFull(ctx context.Context) error {
	if len(s.rows.Bytes)+len(s.letters.Bytes) < BatchBytes {
		return nil
	}
	return s.flush(ctx)
}

func (s *stage) flush(ctx context.Context) error {
	txn := s.OwnTxn()
	if s.rows.Count > 0 {
		txn.Appends = append(txn.Appends, bus.Append{Topic: RetryTopic(s.ID), Block: s.rows})
	}
	if s.letters.Count > 0 {
		txn.Appends = append(txn.Appends, bus.Append{Topic: output.Dead.Topic(s.DeadLetters), Block: s.letters})
	}
	s.rows, s.letters = log.Block{}, log.Block{}
	if err := s.SaveDoc(ctx, txn, retryKey(s.ID), &s.version, retryProgress{s.next}); err != nil {
		return fmt.Errorf("stage the rows of a retry: %w", err)
	}
	return nil
}

// maxRetriedKeys is the number of keys that a retry looks up in one pass over the results. They fit in writeBytes.
const maxRetriedKeys = 1 << 16

// What addCurrent notes for a key in place of the number of its last row.
const (
	notFound  = -1
	unwritten = -2 // the pump of the results has yet to write that row
)

// addCurrent stages the last row of the keys of the first letters, and sets s.next to the end of these letters.
func (s *stage) addCurrent(
	ctx context.Context, letters []Letters, end log.Offset, v *Version, written log.Offset,
) error {
	sweep := &Sweep{logs: s.Logs, most: maxSweptKeys, current: appendLogs(nil, v, newPartKeys(&v.Sink), written)}
	seed, last := maphash.MakeSeed(), map[uint64]int64{}
	hashOf := func(row *log.Record) (hash uint64, hasKey bool) {
		key, err := sweep.current[0].decode([][]byte{row.Value}, [][]byte{row.Key}, []log.Headers{row.Headers}).Key(0)
		return maphash.Bytes(seed, key), err == nil
	}
	err := EachLetter(ctx, s.Logs, letters, s.Sink.Kind, func(next log.Offset, row *log.Record) (bool, error) {
		if row != nil {
			if hash, hasKey := hashOf(row); hasKey {
				last[hash] = notFound
			}
		}
		if len(last) == maxRetriedKeys {
			end = next
		}
		return next < end, nil
	})
	if err == nil {
		err = s.addLast(ctx, sweep, seed, last)
	}
	if err != nil {
		return err
	}
	err = EachLetter(ctx, s.Logs, letters, s.Sink.Kind, func(next log.Offset, row *log.Record) (bool, error) {
		if row == nil {
			return next < end, nil
		}
		switch hash, hasKey := hashOf(row); {
		case hasKey && last[hash] != notFound:
		case !hasKey || output.IsWithdrawal(row.Key):
			s.rows.AddWithHeaders(row.Headers, row.Key, row.Value)
		default: // a later row of its key may have been written and trimmed
			s.AddLetter(&s.letters, row, "the results no longer have a row with its key, so it may be outdated")
		}
		return next < end, s.flushIfFull(ctx)
	})
	s.next = end
	return err
}

// addLast finds the last record of the keys in last, by their hashes, and stages those that the pump has passed.
func (s *stage) addLast(ctx context.Context, sweep *Sweep, seed maphash.Seed, last map[uint64]int64) error {
	if len(last) == 0 {
		return nil
	}
	if err := sweep.findLatest(ctx, sweep.current); err != nil {
		return err
	}
	err := sweep.scan(ctx, sweep.current, func(_ *sweptLog, _ log.Offset, r *SweptRow) {
		hash := maphash.Bytes(seed, r.Key)
		switch _, wanted := last[hash]; {
		case wanted && r.Written:
			last[hash] = r.Number
		case wanted:
			last[hash] = unwritten
		}
	})
	if err != nil {
		return err
	}
	set := newRowSet(sweep.current)
	for _, number := range last {
		if number >= 0 {
			set.add(number)
		}
	}
	return sweep.Each(ctx, set, func(_ *Version, rows []SweptRow) error {
		for i := range rows {
			s.rows.AddWithHeaders(rows[i].Headers, rows[i].LogKey, rows[i].Value)
		}
		return s.flushIfFull(ctx)
	})
}

// partKeys tells the keys of a sink apart without encoding them for a target.
type partKeys struct {
	*KeyReader
	buf, text []byte
}

// newPartKeys returns nil if the rows are told apart by their keys in the log.
func newPartKeys(s *Sink) RowKeys {
	if s.Key == nil {
		return nil
	}
	return &partKeys{KeyReader: NewKeyReader(s)}
}

func (k *partKeys) Key(row int) ([]byte, error) {
	k.buf = k.buf[:0]
	for part := range k.parts {
		v, err := k.Text(row, part)
		if err != nil {
			return nil, err
		}
		if v.Kind != codecs.String { // targets write 1 and "1" as the same key
			k.text = codecs.AppendJSON(k.text[:0], v)
			v = codecs.StringValue(string(k.text))
		}
		k.buf = codecs.AppendJSON(k.buf, v)
	}
	return k.buf, nil
}

// WriteStaged writes the staged rows of the version that c copies, and trims them. Rows that the target refuses again
// become dead letters.
func (c Config) WriteStaged(ctx context.Context) error {
	c = c.withDefaults()
	c.RetryOf, c.ID = c.ID, c.ID+RetrySuffix
	c.Start, c.BackfillEnd, c.Sink.Start, c.View = 0, 0, Start{Edit: c.Sink.Start.Edit}, ViewCopy{}
	c.Predecessor, c.Sweeper, c.Rounds, c.Flush, c.Tables, c.Superseded = nil, nil, nil, nil, "", false
	c.OnRefusal, c.Retries = DeadLetter, Retries{}
	own, err := c.Partition()
	if err != nil || own.First == own.Next {
		return err
	}
	c.End = own.Next
	if err := New(c).Run(ctx); err != nil {
		return err
	}
	_, err = c.Docs.Transact(ctx, bus.Txn{Shard: c.Shard, Trims: []bus.Trim{{Topic: c.LogTopic(), Before: c.End}}})
	if err != nil {
		return fmt.Errorf("trim the rows of a retry: %w", err)
	}
	return nil
}

// LoadRetried returns the document with the progress of the pump that has yielded to this one, see Config.RetryOf.
func (c *Config) LoadRetried() (bus.Doc, error) {
	doc, err := c.Docs.Doc(c.Sink.ProgressShard(c.Spaces, c.Shard), ProgressKey(c.RetryOf, output.Results))
	if err == nil && doc.Version == 0 {
		err = ErrTakenOver()
	}
	return doc, err
}
