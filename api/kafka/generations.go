package kafka

import (
	"context"
	"encoding/binary"
	"sync"

	"leat/api/groups"
	"leat/api/kafka/coordinator"
	"leat/internal/bus"
	"leat/internal/fault"
	"leat/log"
)

// Offsets has the methods of a node for the committed offsets of groups, and for the documents that fence them.
type Offsets interface {
	// ResetGroup sets a group's offset, that of the last processed record, forward or back.
	ResetGroup(ctx context.Context, g bus.GroupOffset, offset log.Offset, fence *bus.Fence) error
	Committed(g bus.GroupOffset) (offset log.Offset, ok bool, err error)
	DeleteGroup(ctx context.Context, topic, group string) (known bool, err error)
	Groups(topic, after string, limit int) ([]string, error)
	Doc(shard uint64, key string) (bus.Doc, error)
	DocsPage(shard uint64, prefix, after string, limit int) ([]bus.Doc, error)
	DataShard(hint string) uint64
	Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error)
}

// generations stores the number of each group's generation as a document in every data shard. A commit depends on the
// version of that document in the shard of its partition, so that only the group's coordinator can commit.
type generations struct{ node Node }

// generationKey returns the key of the document with the generation of a group.
func generationKey(group string) string { return bus.GenerationPrefix + group }

// Begin implements coordinator.Generations.
func (s generations) Begin(ctx context.Context, group string) (coordinator.Generation, error) {
	home := s.node.DataShard(group)
	next := coordinator.Generation{Fences: make(map[uint64]uint64)}
	for {
		number, version, err := s.read(ctx, home, group)
		if err != nil {
			return next, err
		}
		next.Number = number + 1
		next.Fences[home], err = s.write(ctx, home, group, next.Number, version)
		if err == nil {
			break
		}
		if !bus.IsFenced(err) {
			return next, err
		}
	}
	var mu sync.Mutex
	var failed error
	var writes sync.WaitGroup
	for _, shard := range s.node.Shards() {
		if shard.ID == home || shard.ID == bus.MetaShard {
			continue
		}
		writes.Go(func() {
			version, err := s.copy(ctx, shard.ID, group, next.Number)
			mu.Lock()
			defer mu.Unlock()
			next.Fences[shard.ID] = version
			if err != nil {
				failed = err
			}
		})
	}
	writes.Wait()
	return next, failed
}

// Last implements coordinator.Generations.
func (s generations) Last(group, member string) (last coordinator.Generation, ok bool) {
	if !groups.HasClient(s.node, group, member) {
		return last, false
	}
	last.Fences = make(map[uint64]uint64)
	for _, shard := range s.node.Shards() {
		if shard.ID == bus.MetaShard {
			continue
		}
		doc, err := s.node.Doc(shard.ID, generationKey(group))
		if err != nil || len(doc.Value) != 4 {
			return last, false
		}
		number := int32(binary.BigEndian.Uint32(doc.Value))
		if len(last.Fences) > 0 && number != last.Number { // the next one has begun in some shards
			return last, false
		}
		last.Number, last.Fences[shard.ID] = number, doc.Version
	}
	return last, true
}

// fence returns the condition for a commit of a generation in a shard, nil for a commit without one. A shard that was
// added since the generation began has got the document with its partitions.
func (s generations) fence(
	ctx context.Context, shard uint64, group string, of coordinator.Generation,
) (*bus.Fence, error) {
	if of.Fences == nil {
		return nil, nil
	}
	version, known := of.Fences[shard]
	if !known {
		number, present, err := s.read(ctx, shard, group)
		if err != nil {
			return nil, err
		}
		if number <= of.Number {
			version = present
		}
	}
	return &bus.Fence{Key: generationKey(group), Version: version}, nil
}

// copy writes a generation to a further shard, unless that has a newer one.
func (s generations) copy(ctx context.Context, shard uint64, group string, number int32) (version uint64, err error) {
	for {
		have, before, err := s.read(ctx, shard, group)
		if err != nil {
			return 0, err
		}
		if have >= number {
			return 0, fault.New(fault.Conflict, "fenced", "group %q has a newer generation", group)
		}
		if version, err = s.write(ctx, shard, group, number, before); err == nil || !bus.IsFenced(err) {
			return version, err
		}
	}
}

// read returns the generation in a shard and the version of its document; both are 0 if there is none.
func (s generations) read(ctx context.Context, shard uint64, group string) (number int32, version uint64, err error) {
	if err := s.node.Confirm(ctx, shard); err != nil {
		return 0, 0, err
	}
	doc, err := s.node.Doc(shard, generationKey(group))
	if err != nil || len(doc.Value) != 4 {
		return 0, doc.Version, err
	}
	return int32(binary.BigEndian.Uint32(doc.Value)), doc.Version, nil
}

func (s generations) write(
	ctx context.Context, shard uint64, group string, number int32, version uint64,
) (uint64, error) {
	key := generationKey(group)
	done, err := s.node.Transact(ctx, bus.Txn{
		Shard: shard, Fence: &bus.Fence{Key: key, Version: version},
		Puts: []bus.Doc{{Key: key, Value: binary.BigEndian.AppendUint32(nil, uint32(number))}},
	})
	if err != nil {
		return 0, err
	}
	return done.Versions[0], nil
}

// forget deletes the documents of a group.
func (s generations) forget(ctx context.Context, group string) error {
	for _, shard := range s.node.Shards() {
		doc, err := s.node.Doc(shard.ID, generationKey(group))
		if err != nil {
			return err
		}
		if doc.Version == 0 {
			continue
		}
		txn := bus.Txn{Shard: shard.ID, Deletes: []string{generationKey(group)}}
		if _, err := s.node.Transact(ctx, txn); err != nil {
			return err
		}
	}
	return nil
}
