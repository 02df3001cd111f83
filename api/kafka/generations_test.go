package kafka

import (
	"context"
	"encoding/binary"
	"testing"

	"leat/api/kafka/coordinator"
	"leat/internal/bus"
)

// storedGenerations is a node whose shard n has generation n of every group, in a document of version 10n.
type storedGenerations struct{ Node }

func (storedGenerations) Confirm(context.Context, uint64) error { return nil }

func (storedGenerations) Doc(shard uint64, _ string) (bus.Doc, error) {
	return bus.Doc{Value: binary.BigEndian.AppendUint32(nil, uint32(shard)), Version: 10 * shard}, nil
}

// TestFenceInAnAddedShard: a generation commits in a shard that was added after it began, so that its members need not
// join again. It does not if that shard has a newer generation.
func TestFenceInAnAddedShard(t *testing.T) {
	t.Parallel()
	of := coordinator.Generation{Number: 4, Fences: map[uint64]uint64{2: 7}}
	for shard, want := range map[uint64]uint64{2: 7, 3: 30, 4: 40, 5: 0} {
		fence, err := generations{storedGenerations{}}.fence(t.Context(), shard, "g", of)
		if err != nil || fence.Version != want {
			t.Errorf("shard %d: %+v, want version %d: %v", shard, fence, want, err)
		}
	}
}
