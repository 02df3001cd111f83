package input

import (
	"testing"

	"leat/log"
	"leat/log/bus"
	"leat/queries/plan"
)

// equalPartitions is a topic whose partitions all have the same end offset. It counts the requests for their status.
type equalPartitions struct {
	bus.Topics
	end      log.Offset
	requests int
}

func (e *equalPartitions) Partition(string, int32) (bus.Partition, error) {
	e.requests++
	var p bus.Partition
	p.Next = e.end
	return p, nil
}

func TestRefreshRotatesOnlyPartitionsWithBacklog(t *testing.T) {
	const partitions, batchRows, end = 64, 100, 1000
	topic, sources := &equalPartitions{end: end}, &Sources{}
	for p := range int32(partitions) {
		sources.Readers = append(sources.Readers, NewReader(&plan.Source{}, p, 0))
	}
	drained, nearlyDrained := sources.Readers[3], sources.Readers[4]
	drained.Next, nearlyDrained.Next = end, end-batchRows
	s := NewScheduler(sources, topic, nil, batchRows, 0)
	refresh := func() (requests int) {
		t.Helper()
		topic.requests = 0
		if err := s.refresh(); err != nil {
			t.Fatal(err)
		}
		return topic.requests
	}
	if got := refresh(); got != partitions {
		t.Fatalf("the first refresh made %d requests, want %d", got, partitions)
	}

	for range partitions / maxRefreshed {
		drained.Next, nearlyDrained.Next = topic.end, topic.end-batchRows
		topic.end++
		if got, most := refresh(), maxRefreshed+2; got > most {
			t.Errorf("a refresh made %d requests, want at most %d", got, most)
		}
		for _, r := range []*Reader{drained, nearlyDrained} {
			if !r.Ready || r.End != topic.end {
				t.Errorf("%s: ready is %t and the end is %d, want true and %d", r, r.Ready, r.End, topic.end)
			}
		}
	}
	for _, r := range sources.Readers {
		if !r.Ready || r.End == end {
			t.Errorf("%s after a rotation: ready is %t and the end is %d, want true and more than %d", r, r.Ready, r.End, end)
		}
	}
}
