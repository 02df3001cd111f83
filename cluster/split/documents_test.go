package split

import (
	"slices"
	"testing"

	"leat/cluster/reads"
	"leat/cluster/state"
	"leat/log/bus"
)

func keysOf(docs []bus.Doc) (keys []string) {
	for _, doc := range docs {
		keys = append(keys, doc.Key)
	}
	return keys
}

func TestDocumentsOfPartitions(t *testing.T) {
	t.Parallel()
	first, again := state.PartitionID{Topic: 5}, state.PartitionID{Topic: 5, Partition: 3}
	docs := []bus.Doc{
		{Key: "member/5/g/m"}, {Key: "owner/5/3/g"}, {Key: "owner/5/30/g"}, {Key: "generation/new"}, {Key: "generation/known"},
		{Key: "retried/9/0/3", Version: 8}, {Key: "retried/8/0/3", Version: 6}, {Key: "retried/9/0/4", Version: 8},
		{Key: "sink-position/1/results", Value: []byte(`{"next":4,"topic_id":5}`)},
		{Key: "sink-position/1/results/5/3"}, {Key: "sink-position/1/results/5/4"},
		{Key: "sink-position/2/results", Value: []byte(`{"next":4,"topic_id":6}`)},
		{Key: "sink-position/3/late", Value: []byte(`{"next":4}`)}, {Key: "sink-position/4/late", Value: []byte(`{"next":0}`)},
	}
	have := map[string]uint64{"generation/known": 1, "retried/9/0/3": 7, "retried/8/0/3": 7}
	got := topicDocs{first, again}.arriving(docs, []reads.Extent{{ID: first}, {ID: again, Moved: true}},
		func(key string) uint64 { return have[key] })
	want := []string{
		"member/5/g/m", "owner/5/3/g", "generation/new", "retried/9/0/3", "sink-position/1/results/5/0",
		"sink-position/1/results/5/3", "sink-position/3/late/5/0",
	}
	if !slices.Equal(keysOf(got), want) {
		t.Errorf("got %q, want %q", keysOf(got), want)
	}
}

func TestDocumentsOfQueries(t *testing.T) {
	t.Parallel()
	docs := []bus.Doc{
		{Key: "checkpoint/1"}, {Key: "checkpoint/10"}, {Key: "sink/1/results", Value: []byte(`{"kv":"prices","next":4}`)},
		{Key: "sink/1/late", Value: []byte(`{"topic":"late"}`)}, {Key: bus.RestoredKey, Version: 20},
	}
	for restored, want := range map[uint64][]string{
		0:  {"checkpoint/1", "sink/1/late", bus.RestoredKey},
		10: {"checkpoint/1", "sink/1/late"},
		30: {"checkpoint/1", "sink/1/late", bus.RestoredKey},
	} {
		got := queryDocs{"checkpoint/1", "sink/1/results", "sink/1/late"}.arriving(docs, nil, func(string) uint64 { return restored })
		if !slices.Equal(keysOf(got), want) {
			t.Errorf("restored at %d: got %q, want %q", restored, keysOf(got), want)
		}
	}
}
