package peer

import (
	"slices"
	"testing"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// pickyIntake has memory only for shard 1.
type pickyIntake struct {
	Intake
	calls [][3]uint64 // the arguments of HasMemory
}

func (*pickyIntake) Entries(int, bool) bool { return true }

func (i *pickyIntake) HasMemory(shard, committed uint64, bytes int) bool {
	i.calls = append(i.calls, [3]uint64{shard, committed, uint64(bytes)})
	return shard == 1
}

// TestMemoryIsCheckedOncePerBatch: a replica must not wait for entries that are in the same batch.
func TestMemoryIsCheckedOncePerBatch(t *testing.T) {
	t.Parallel()
	intake, entries := new(pickyIntake), []pb.Entry{{Cmd: []byte("command")}}
	batch := pb.MessageBatch{Requests: []pb.Message{{Type: pb.Heartbeat, ShardID: 2}}}
	for i := range uint64(6) {
		batch.Requests = append(batch.Requests,
			pb.Message{Type: pb.Replicate, ShardID: 1 + i%2, LogIndex: 10 + i/2, Commit: 20, Entries: entries})
	}
	(&Network{intake: intake}).dropExcess(&batch)
	bytes := uint64(3 * sizeOf(entries))
	if want := [][3]uint64{{1, 10, bytes}, {2, 10, bytes}}; !slices.Equal(intake.calls, want) {
		t.Errorf("the calls are %v, want %v", intake.calls, want)
	}
	if len(batch.Requests) != 4 {
		t.Errorf("%d messages are left, want the heartbeat and the three of shard 1", len(batch.Requests))
	}
}
