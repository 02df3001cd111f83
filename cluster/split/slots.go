package split

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"

	"leat/cluster/proposal"
	"leat/cluster/reads"
	"leat/cluster/state"
	"leat/log/bus"
)

// slots copies the namespaces of slots from one shard to the new one.
type slots struct {
	*fill
	from    uint64
	numbers []int

	attempt uint64
	begun   bool
	copied  uint64 // once begun, the new shard has the changes up to this version of the old one
}

// run copies the documents. Clients use the old shard until nearly all changes are copied. Then the slots are fenced
// there, and reads and writes wait until the caller has changed the table of slots.
func (m *slots) run(ctx context.Context) error {
	m.attempt = rand.Uint64N(math.MaxInt64) + 1
	if err := m.set(ctx, m.to, state.Slot{MoveState: state.Importing, Attempt: m.attempt}); err != nil {
		return err
	}
	if err := m.clear(ctx, m.to, m.numbers, m.attempt); err != nil {
		return err
	}
	if err := m.set(ctx, m.from, state.Slot{MoveState: state.Copying}); err != nil {
		return err
	}
	if err := m.follow(ctx, m.copyAll); err != nil {
		return err
	}
	if err := m.set(ctx, m.from, state.Slot{MoveState: state.Fenced}); err != nil {
		return err
	}
	last, err := m.read(ctx, reads.NoDocs, "")
	if err != nil {
		return err
	}
	if _, err := m.copyAll(ctx, nil); err != nil {
		return err
	}
	progress, err := reads.Do(ctx, m.Shards.Contents(m.from), reads.Docs{Prefix: bus.ProgressPrefix, Limit: math.MaxInt})
	if err != nil {
		return err
	}
	clock := state.Clock{TimeMs: last.LogTimeMs}.Append(nil) // so that no key lives longer
	for _, ops := range append(putOps(m.progressOf(progress, m.numbers)), clock) {
		if err := m.importDocs(ctx, ops, false); err != nil {
			return err
		}
	}
	return m.settleSlots(ctx, last)
}

// settleSlots lets clients use the slots in the new shard. Watchers continue there from the version at which their slot
// was fenced. That differs among the slots if an earlier attempt has fenced some of them.
func (m *slots) settleSlots(ctx context.Context, fenced reads.SlotPage) error {
	byLeft := map[uint64][]int{}
	for _, number := range m.numbers {
		left := fenced.Lefts[number]
		byLeft[left] = append(byLeft[left], number)
	}
	for _, left := range slices.Sorted(maps.Keys(byLeft)) {
		settled := state.Slot{MoveState: state.Settled, Attempt: m.attempt, Left: left}
		if err := m.setSlots(ctx, m.to, byLeft[left], settled); err != nil {
			return err
		}
	}
	return nil
}

func (m *slots) set(ctx context.Context, shard uint64, to state.Slot) error {
	return m.setSlots(ctx, shard, m.numbers, to)
}

func (c *Cluster) setSlots(ctx context.Context, shard uint64, numbers []int, to state.Slot) error {
	set := state.SetSlots{Count: c.table().count(), Numbers: numbers, To: to}
	return c.call(ctx, shard, 4*len(numbers), func(dst []byte) []byte { return proposal.EncodeSetSlots(dst, set) })
}

func (m *slots) read(ctx context.Context, part reads.SlotPart, from string) (reads.SlotPage, error) {
	scan := state.SlotScan{Count: m.table().count(), Numbers: m.numbers, From: from, Bytes: pieceBytes}
	return reads.Do(ctx, m.Shards.Contents(m.from), reads.SlotDocs{Scan: scan, Part: part, After: m.copied})
}

var errLostChanges = errors.New("the old shard does not know any more which keys have changed")

// copyAll copies the documents, or those that have changed since the last call, and returns their size.
func (m *slots) copyAll(ctx context.Context, limit *pace) (copied int64, err error) {
	began, err := m.read(ctx, reads.NoDocs, "")
	if err != nil {
		return 0, err
	}
	parts := []reads.SlotPart{reads.ChangedDocs}
	if !m.begun {
		parts = []reads.SlotPart{reads.PresentDocs, reads.ExpiredDocs}
	}
	for _, part := range parts {
		for page, first := (reads.SlotPage{}), true; first || page.Next != ""; first = false {
			if page, err = m.read(ctx, part, page.Next); err == nil && page.Lost {
				err = errLostChanges
			}
			if err == nil && len(page.Ops) > 0 {
				err = m.importDocs(ctx, page.Ops, !page.Fenced) // a fenced slot cannot wait for free disk space
			}
			if err == nil {
				err = limit.wait(ctx, int64(len(page.Ops)))
			}
			if err != nil {
				return copied, fmt.Errorf("copy namespaces to shard %d: %w", m.to, err)
			}
			copied += int64(len(page.Ops))
			m.progress.copied(int64(len(page.Ops)))
		}
	}
	m.begun, m.copied = true, began.Version
	return copied, nil
}

func (m *slots) importDocs(ctx context.Context, ops []byte, grows bool) error {
	c := proposal.ImportDocs{Slot: m.numbers[0], Attempt: m.attempt, Ops: ops}
	return m.add(ctx, len(ops), grows, c.Encode)
}

// progressOf returns those of the documents that have the progress of a sink in a namespace of the slots.
func (c *Cluster) progressOf(docs []bus.Doc, numbers []int) []bus.Doc {
	count := c.table().count()
	return slices.DeleteFunc(docs, func(doc bus.Doc) bool {
		namespace, ok := bus.NamespaceOfProgress(doc)
		slot, _ := state.SlotOf(state.PrefixOf(namespace), count)
		return !ok || !slices.Contains(numbers, slot)
	})
}

// clear deletes the documents of slots that clients do not use in a shard. This node has to lead it.
func (c *Cluster) clear(ctx context.Context, shard uint64, numbers []int, attempt uint64) error {
	in := c.replica(shard)
	var ops []byte
	for _, doc := range c.progressOf(in.Docs(bus.ProgressPrefix, "", math.MaxInt), numbers) {
		ops = state.Delete{Key: doc.Key}.Append(ops)
	}
	scan := state.SlotScan{Count: c.table().count(), Numbers: numbers, Bytes: pieceBytes / 4}
	for first := true; first || scan.From != ""; first, ops = false, nil {
		in.Moves().Read(func(s *state.State) {
			var more []byte
			more, scan.From = s.SlotDocs().Removal(&scan)
			ops = append(ops, more...)
		})
		if len(ops) == 0 {
			continue
		}
		removal := proposal.ImportDocs{Slot: numbers[0], Attempt: attempt, Ops: ops}
		if err := c.call(ctx, shard, len(ops), removal.Encode); err != nil {
			return err
		}
	}
	return nil
}
