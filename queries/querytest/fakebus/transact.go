package fakebus

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

// Outcome is the simulated outcome of a transaction.
type Outcome uint8

// The outcomes. After the unknown ones the caller gets a Timeout. After a kill it gets ErrKilled,
// which ends a job.
const (
	Pass           Outcome = iota
	LostUnknown            // never applied
	AppliedUnknown         // applied
	DelayedUnknown         // applied, or refused, right before or right after the next transaction
	Refused                // Unavailable: not applied
	KillBefore             // not applied
	KillAfter              // applied
	KillDelayed            // applied later, as DelayedUnknown
)

// ErrKilled simulates the end of the process.
var ErrKilled = errors.New("killed")

var errUnknown = fault.New(fault.Timeout, "unknown_outcome", "the outcome is unknown")

// Transact implements bus.Documents.
func (b *Bus) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	if err := ctx.Err(); err != nil {
		return bus.TxnResult{}, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	outcome := Pass
	if b.judge != nil {
		outcome = b.judge(b.calls, t)
	}
	b.calls++
	b.biggest = max(b.biggest, sizeOf(t))
	switch outcome {
	case LostUnknown:
		return bus.TxnResult{}, errUnknown
	case Refused:
		return bus.TxnResult{}, fault.New(fault.Unavailable, "no_quorum", "no quorum")
	case KillBefore:
		return bus.TxnResult{}, ErrKilled
	case DelayedUnknown, KillDelayed:
		b.delayed = append(b.delayed, clone(t))
		if outcome == KillDelayed {
			return bus.TxnResult{}, ErrKilled
		}
		return bus.TxnResult{}, errUnknown
	}
	if b.calls%2 == 0 {
		b.applyDelayed()
	}
	result, err := b.apply(t)
	b.applyDelayed()
	switch {
	case err != nil:
		return bus.TxnResult{}, err
	case outcome == AppliedUnknown:
		return bus.TxnResult{}, errUnknown
	case outcome == KillAfter:
		return bus.TxnResult{}, ErrKilled
	}
	return result, nil
}

func (b *Bus) applyDelayed() {
	for _, t := range b.delayed {
		_, _ = b.apply(t) // the caller has already got its result
	}
	b.delayed = nil
}

func sizeOf(t bus.Txn) int {
	size := 0
	for _, a := range t.Appends {
		size += len(a.Block.Bytes)
	}
	for _, d := range t.Puts {
		size += len(d.Key) + len(d.Value)
	}
	return size
}

// clone detaches a transaction from the caller's buffers.
func clone(t bus.Txn) bus.Txn {
	t.Appends = cloneAppends(t.Appends)
	if t.Copy != nil {
		c := *t.Copy
		c.Appends = cloneAppends(c.Appends)
		t.Copy = &c
	}
	return t
}

func cloneAppends(all []bus.Append) []bus.Append {
	all = slices.Clone(all)
	for i := range all {
		all[i].Block.Bytes = slices.Clone(all[i].Block.Bytes)
	}
	return all
}

// copied returns the appends that a copy stands for.
func (b *Bus) copied(c *bus.Copy) ([]bus.Append, error) {
	source := b.topics[c.Topic]
	if source == nil {
		return nil, unknownTopic(c.Topic)
	}
	var values [][]byte
	for from := c.From; from < c.To; {
		frames, err := source.parts[0].Read(from, 1<<20, nil)
		if err != nil {
			return nil, err
		}
		records := frames.Records(from)
		for r, ok := records.Next(); ok; r, ok = records.Next() {
			values = append(values, r.Value)
		}
		from = frames.Next()
	}
	all := slices.Clone(c.Appends)
	for i := range all {
		var block log.Block
		if err := block.Resolve(all[i].Block, values); err != nil {
			return nil, err
		}
		all[i].Block = block
	}
	return all, nil
}

func (b *Bus) apply(t bus.Txn) (bus.TxnResult, error) {
	if f := t.Fence; f != nil && b.docs[docKey{t.Shard, f.Key}].Version != f.Version {
		return bus.TxnResult{}, fault.New(fault.Conflict, "fenced", "document %q has changed", f.Key)
	}
	if f := t.Follows; f != nil && !bytes.Equal(b.docs[docKey{t.Shard, f.Key}].Value, f.Value) {
		return bus.TxnResult{}, fault.New(fault.Conflict, "fenced", "%q was changed by another writer", f.Key)
	}
	if t.Copy != nil {
		copied, err := b.copied(t.Copy)
		if err != nil {
			return bus.TxnResult{}, err
		}
		t.Appends = append(slices.Clip(t.Appends), copied...)
	}
	for _, a := range t.Appends {
		if topic := b.topics[a.Topic]; topic == nil || topic.shard != t.Shard {
			return bus.TxnResult{}, unknownTopic(a.Topic)
		}
	}
	for _, trim := range t.Trims {
		if b.topics[trim.Topic] == nil {
			return bus.TxnResult{}, unknownTopic(trim.Topic)
		}
	}
	var result bus.TxnResult
	for _, a := range t.Appends {
		base, err := b.append(a)
		if err != nil {
			return bus.TxnResult{}, err
		}
		result.Bases = append(result.Bases, base)
	}
	for _, d := range t.Puts {
		result.Versions = append(result.Versions, b.put(t.Shard, d))
	}
	for _, key := range t.Deletes {
		result.Deleted = append(result.Deleted, b.docs[docKey{t.Shard, key}].Version != 0)
		delete(b.docs, docKey{t.Shard, key})
	}
	for _, trim := range t.Trims {
		part := b.topics[trim.Topic].parts[trim.Partition]
		first := part.First()
		part.Trim(trim.Before)
		result.Trimmed = append(result.Trimmed, int64(part.First()-first))
	}
	if t.Reassign != nil {
		for _, name := range t.Reassign.Topics {
			if topic := b.topics[name]; topic != nil {
				topic.shard = t.Reassign.To
			}
		}
	}
	if b.applied != nil {
		b.applied(t)
	}
	if ch := b.changed[t.Shard]; ch != nil && len(t.Puts)+len(t.Deletes) > 0 {
		close(ch)
		delete(b.changed, t.Shard)
	}
	return result, nil
}

// put stores a document, and returns its version.
func (b *Bus) put(shard uint64, d bus.Doc) uint64 {
	key, created := docKey{shard, d.Key}, b.nowMs
	if old, ok := b.docs[key]; ok {
		created = old.CreatedMs
	}
	b.version++
	b.docs[key] = bus.Doc{
		Key: d.Key, Value: slices.Clone(d.Value), Version: b.version, CreatedMs: created, UpdatedMs: b.nowMs, TTLMs: d.TTLMs,
	}
	return b.version
}
