package input

import (
	"testing"

	"leat/operators"
	"leat/queries/engine/internal/feeds"
	"leat/queries/querytest"
)

// TestFinishedReaderReleasesChunk: at the end of a bounded run, a reader releases its shared chunk even if the chunk
// has more records.
func TestFinishedReaderReleasesChunk(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"v":1}`, `{"v":2}`})
	p := querytest.Plan(t, b, `{"name":"q","source":{"topic":"in","until":"end"}}`)
	saved, err := FirstCheckpoint(b, p, true, false)
	if err != nil {
		t.Fatal(err)
	}
	times := operators.NewEventTime(operators.EventTimeConfig{Partitions: 1})
	s, cache := NewSources(p, []*operators.EventTime{times}, &saved), feeds.New(1<<20, nil, nil)
	s.JoinFeeds(b, &saved, Sharing{Feeds: cache, ReadBytes: 1 << 10, Workers: 1, Slots: 1})
	defer s.LeaveFeeds()
	r := s.Readers[0]
	topic, _ := b.Topic("in")
	near := cache.Join(feeds.Partition{Log: b, Source: r.Source, TopicID: topic.ID, MinReaders: 2, Slots: 1})
	defer near.Leave()
	querytest.Append(t, b, 0, `{"v":3}`)
	var got Batch
	if !r.ReadShared(t.Context(), &got, 1, 100) || len(r.chunk.Values) != 3 {
		t.Fatalf("the records are not shared: %+v", r.chunk)
	}
	for r.Advance(&got); r.chunk != nil && !r.Finished(); r.Advance(&got) {
		r.ReadShared(t.Context(), &got, 1, 100)
	}
	if !r.Finished() || r.chunk != nil {
		t.Errorf("at offset %d, with a chunk: %t", r.Next, r.chunk != nil)
	}
}
