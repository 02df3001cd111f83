package snapshot

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"

	"leat/log"
	"leat/queries/node/workload"
	"leat/queries/spec/sqltable"
)

// PendingRecordBytes is the memory that a Pending needs for a record, besides its key and its value.
const PendingRecordBytes = 112

// Pending has the records that a transaction has written to a topic, and not yet committed. Its statements read them as
// if they followed the records in the log. It must not change while a statement begins to read it. A run then keeps its
// own copy.
type Pending struct {
	// Table has the key of the records. It is set before the first call of Add.
	Table   *sqltable.Definition
	records []pendingRecord
	newest  map[string]int32 // indexes in records, by key
}

type pendingRecord struct {
	key, value string // key is "" for none, and value for a deletion
	partition  int32
	replaced   int32 // the index of the previous record with the key, or -1
}

// Add appends a copy of a record. key is nil if it has none, and value for a deletion.
func (p *Pending) Add(partition int32, key, value []byte) {
	r := pendingRecord{key: string(key), value: string(value), partition: partition, replaced: -1}
	if previous, written := p.newest[r.key]; written {
		r.replaced = previous
	}
	if p.newest == nil {
		p.newest = map[string]int32{}
	}
	if r.key != "" {
		p.newest[r.key] = int32(len(p.records))
	}
	p.records = append(p.records, r)
}

// Len returns the number of records.
func (p *Pending) Len() int { return len(p.records) }

// Record returns a copy of the record with an index, as it was given to Add.
func (p *Pending) Record(index int) (key, value []byte) {
	r := &p.records[index]
	if r.key != "" {
		key = []byte(r.key)
	}
	if r.value != "" {
		value = []byte(r.value)
	}
	return key, value
}

// Truncate removes all but the first count records.
func (p *Pending) Truncate(count int) {
	for _, r := range slices.Backward(p.records[count:]) {
		if r.replaced < 0 {
			delete(p.newest, r.key)
		} else {
			p.newest[p.records[r.replaced].key] = r.replaced
		}
	}
	p.records = slices.Delete(p.records, count, len(p.records))
	if count < cap(p.records)/4 { // their memory is no longer counted
		p.records, p.newest = slices.Clone(p.records), maps.Collect(maps.All(p.newest))
	}
}

// Row returns the value of the newest record with a key, which is "" for a deletion. p may be nil.
func (p *Pending) Row(key []byte) (value string, written bool) {
	if p == nil {
		return "", false
	}
	index, written := p.newest[string(key)]
	if !written {
		return "", false
	}
	return p.records[index].value, true
}

// keys iterates over the distinct keys. p may be nil.
func (p *Pending) keys() iter.Seq[string] { return maps.Keys(cmp.Or(p, &Pending{}).newest) }

// isRegular reports whether each record sets or deletes the row of t that has its key, as an index assumes. p may be
// nil.
func (p *Pending) isRegular(t Table) bool {
	if p == nil {
		return true
	}
	if !KeyedAlike(p.Table, t.Definition) {
		return false
	}
	reader := newKeyReader(t)
	for _, index := range p.newest {
		key, value := p.Record(int(index))
		if _, regular := reader.of(&log.Record{Key: key, Value: value}); !regular {
			return false
		}
	}
	return true
}

// addRows adds the pending rows of t that have one of some keys. It returns the keys without a pending record. ok is
// false if the table has to be scanned. p may be nil.
func (p *Pending) addRows(to *Found, t Table, keys [][]byte) (others [][]byte, ok bool) {
	if p == nil || !KeyedAlike(p.Table, t.Definition) {
		return keys, p == nil
	}
	reader := newKeyReader(t)
	for _, key := range keys {
		value, written := p.Row(key)
		if !written {
			others = append(others, key)
		} else if value != "" {
			r := log.Record{Key: key, Value: []byte(value)}
			if _, regular := reader.of(&r); !regular || len(to.Bytes) > maxLookupBytes {
				return nil, false
			}
			to.Add(r.Key, r.Value)
			to.positions = append(to.positions, uncommitted)
		}
	}
	return others, true
}

// tail continues a frozen partition with pending records. Its reads do not overlap.
type tail struct {
	end     log.Offset // of the committed records
	pending log.Offset // the number of records after end
	// records has all records from the offset from on. A read of the log cannot be limited, so the one that passes end
	// moves its records before end here.
	records []tailRecord
	from    log.Offset
	block   log.Block
}

type tailRecord struct {
	offset     log.Offset
	timeMs     int64
	key, value string
	stored     *log.Record // takes the place of key and value if the record is committed
}

// addTails makes a run read the pending records of a table, unless a lookup has found its rows.
func (r *Reader) addTails(ctx context.Context, t *topics, table Table) error {
	p, name := table.Pending, table.Topic
	if p == nil || t.frozen[name] == nil || t.served[name] != nil || t.tails[name] != nil {
		return nil
	}
	tails := make([]tail, len(t.frozen[name].partitions))
	for i := range tails {
		at, err := t.committed(name, int32(i))
		if err != nil {
			return err
		}
		tails[i].end, tails[i].from = at.Next, at.Next
	}
	nowMs, size := r.config.Clock.Now().UnixMilli(), 0
	for i, record := range p.records {
		if t.present[name] != nil && (record.value == "" || int(p.newest[record.key]) != i) {
			continue
		}
		to := &tails[int(record.partition)%len(tails)]
		to.records = append(to.records,
			tailRecord{offset: to.end + to.pending, timeMs: nowMs, key: record.key, value: record.value})
		to.pending++
		size += PendingRecordBytes + len(record.key) + len(record.value) // a cursor can outlive the transaction
	}
	t.tails[name] = tails
	if t.account == nil {
		t.account = workload.NewAccount(ctx)
	}
	t.tailBytes += int64(size)
	return t.account.Set(t.tailBytes)
}

// read returns up to maxBytes of records from an offset on. committed reads those before t.end.
func (t *tail) read(from log.Offset, maxBytes int, buf []byte, committed readFunc) (log.Frames, error) {
	if from < t.from {
		frames, err := committed(from, maxBytes, buf)
		if err != nil || frames.Next() <= t.from {
			return frames, err
		}
		if err := t.keep(frames, from); err != nil {
			return log.Frames{}, err
		}
		buf = frames.Bytes()
	}
	first, _ := slices.BinarySearchFunc(t.records, from, func(r tailRecord, at log.Offset) int {
		return cmp.Compare(r.offset, at)
	})
	rest := t.records[first:]
	if len(rest) == 0 {
		return log.SkippedFrames(buf, max(from, t.end)), nil
	}
	if rest[0].offset > from {
		return log.SkippedFrames(buf, rest[0].offset), nil
	}
	t.block.Reset()
	for i, r := range rest {
		if r.offset != from+log.Offset(i) || r.timeMs != rest[0].timeMs || i > 0 && len(t.block.Bytes) >= maxBytes {
			break
		}
		if r.stored != nil {
			t.block.AddRecord(r.stored)
		} else if r.key == "" {
			t.block.Add(nil, []byte(r.value))
		} else {
			t.block.Add([]byte(r.key), []byte(r.value))
		}
	}
	return log.MemoryFrames(buf, from, rest[0].timeMs, t.block), nil
}

// keep copies the records of frames between an offset and t.from.
func (t *tail) keep(frames log.Frames, from log.Offset) error {
	var kept []tailRecord
	records := frames.Records(from)
	for r, ok := records.Next(); ok && r.Offset < t.from; r, ok = records.Next() {
		r.Key, r.Value = bytes.Clone(r.Key), bytes.Clone(r.Value)
		r.Headers, r.Attributes = bytes.Clone(r.Headers), bytes.Clone(r.Attributes)
		kept = append(kept, tailRecord{offset: r.Offset, timeMs: r.TimeMs, stored: new(r)})
	}
	t.records, t.from = append(kept, t.records...), from
	return records.Err()
}
