package replicatest

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"leat/cluster/fsm"
	"leat/cluster/state"
	"leat/log"
)

// contents describes a replica at a raft index. Unlike a digest, it does not depend on the encoding of images.
type contents struct {
	applied uint64
	lines   []string // sorted
}

// describe returns nil if the machine is closed or being restored, or if its logs are ahead of its state after a crash.
func describe(m *fsm.Machine) (c *contents, err error) {
	m.Inspect(func(applied uint64, s *state.State, logs map[state.PartitionID]*log.Partition) {
		lines := describeState(s)
		for id, p := range logs {
			if uint64(p.LastRaftIndex()) > applied {
				return
			}
			sum, failed := sumOfRecords(p, s.Partition(id))
			err = errors.Join(err, failed)
			visible := s.Visibility(id, p.Next())
			lines = append(lines, fmt.Sprintf("partition %v: records up to %d with checksum %x; aborted %v; markers %v",
				id, p.Next(), sum,
				slices.Collect(visible.Hidden(0, math.MaxInt64)), slices.Collect(visible.Markers(0, math.MaxInt64))))
		}
		slices.Sort(lines)
		c = &contents{applied, lines}
	})
	return c, err
}

// sumOfRecords returns a checksum of the records and their times, however they are divided into frames. It leaves out
// the records that compaction may remove, because each replica does that by itself.
func sumOfRecords(p *log.Partition, of *state.Partition) (uint64, error) {
	if of.Compaction.Began() {
		return 0, nil
	}
	sum, lastMs := xxhash.New(), int64(-1)
	err := p.Snapshot(of.First).Read(func(base log.Offset, timeMs int64, b log.Block) error {
		if timeMs != lastMs {
			_, _ = sum.Write(binary.AppendVarint(binary.AppendVarint(nil, int64(base)), timeMs))
			lastMs = timeMs
		}
		_, err := sum.Write(b.Bytes)
		return err
	})
	return sum.Sum64(), err
}

// compare returns the first differences between c and a copy of its replica.
func (c *contents) compare(m *fsm.Machine) error {
	got, err := describe(m)
	switch {
	case err != nil:
		return err
	case got == nil:
		return errors.New("the copy has records of later entries")
	case slices.Equal(got.lines, c.lines):
		return nil
	}
	return fmt.Errorf("the copy differs from the replica:%s%s",
		surplus("replica", c.lines, got.lines), surplus("copy", got.lines, c.lines))
}

// surplus lists a few of the lines that others lacks.
func surplus(owner string, lines, others []string) (text string) {
	const most = 4
	listed := 0
	for _, line := range lines {
		if _, found := slices.BinarySearch(others, line); !found && listed < most {
			text += fmt.Sprintf("\n  only the %s has %.500s", owner, line)
			listed++
		}
	}
	return text
}
