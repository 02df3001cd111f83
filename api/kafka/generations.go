package kafka

import (
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"time"

	"leat/log/bus"
)

// spreadTimeout is how long a new generation waits for the shards other than the group's own.
const spreadTimeout = time.Second

// errSuperseded says that a group has a newer generation than the one that a commit belongs to.
var errSuperseded = errors.New("the group has a newer generation")

// generations keeps the number of each group's generation as a document in every data shard. A commit depends on the
// version of that document in the shard of its partition. So a late commit of an earlier generation, perhaps through an
// earlier coordinator, cannot overwrite a newer one.
//
// The document in the group's own shard is written with the group's record. The others are copies of it.
type generations struct{ node Node }

// generationKey returns the key of the document with the generation of a group.
func generationKey(group string) string { return bus.GenerationPrefix + group }

func generationDoc(group string, number int32) bus.Doc {
	return bus.Doc{Key: generationKey(group), Value: binary.BigEndian.AppendUint32(nil, uint32(number))}
}

// read returns the generation in a shard as far as this node knows, and the version of its document. Both are 0 if
// there is none.
func (s generations) read(shard uint64, group string) (number int32, version uint64, err error) {
	doc, err := s.node.Doc(shard, generationKey(group))
	if err != nil || len(doc.Value) != 4 {
		return 0, doc.Version, err
	}
	return int32(binary.BigEndian.Uint32(doc.Value)), doc.Version, nil
}

// readLatest is like read, but includes everything that was acknowledged before.
func (s generations) readLatest(ctx context.Context, shard uint64, group string) (int32, uint64, error) {
	if err := s.node.Confirm(ctx, shard); err != nil {
		return 0, 0, err
	}
	return s.read(shard, group)
}

// spread copies a new generation to the other shards. It does not depend on them: a shard that is unavailable now, or
// is added later, gets its copy before the generation's first commit there.
func (s generations) spread(ctx context.Context, group string, number int32) {
	ctx, cancel := context.WithTimeout(ctx, spreadTimeout)
	defer cancel()
	var copies sync.WaitGroup
	for _, shard := range s.node.Shards() {
		if shard.ID != bus.MetaShard && shard.ID != s.node.DataShard(group) && shard.LeaderID != 0 {
			copies.Go(func() { _, _ = s.establish(ctx, shard.ID, group, number) })
		}
	}
	copies.Wait()
}

// fence returns the condition for a commit of a generation in a shard. Unless latest is set, it may be out of date, and
// then the commit is refused.
func (s generations) fence(
	ctx context.Context, shard uint64, group string, number int32, latest bool,
) (*bus.Fence, error) {
	have, version, err := s.read(shard, group)
	if err == nil && (latest || have != number) {
		version, err = s.establish(ctx, shard, group, number)
	}
	return &bus.Fence{Key: generationKey(group), Version: version}, err
}

// establish makes sure that a shard has a generation, and returns the version of its document. The error is
// errSuperseded if the group has a newer one.
func (s generations) establish(ctx context.Context, shard uint64, group string, number int32) (uint64, error) {
	for {
		have, version, err := s.readLatest(ctx, shard, group)
		if err != nil || have == number {
			return version, err
		}
		// A higher number can also be left from a deleted group of the same name, so the group's own shard decides.
		if home := s.node.DataShard(group); have > number || shard == home {
			if have, _, err = s.readLatest(ctx, home, group); err != nil {
				return 0, err
			}
			if have != number {
				return 0, errSuperseded
			}
		}
		done, err := s.node.Transact(ctx, bus.Txn{
			Shard: shard, Fence: &bus.Fence{Key: generationKey(group), Version: version},
			Puts: []bus.Doc{generationDoc(group, number)},
		})
		if err == nil {
			return done.Versions[0], nil
		}
		if !bus.IsFenced(err) {
			return 0, err
		}
	}
}

// deleteCopies deletes the documents of a group in the shards other than its own.
func (s generations) deleteCopies(ctx context.Context, group string) error {
	for _, shard := range s.node.Shards() {
		if shard.ID == s.node.DataShard(group) {
			continue
		}
		_, version, err := s.read(shard.ID, group)
		if err == nil && version != 0 {
			_, err = s.node.Transact(ctx, bus.Txn{Shard: shard.ID, Deletes: []string{generationKey(group)}})
		}
		if err != nil {
			return err
		}
	}
	return nil
}
