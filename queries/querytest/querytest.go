// Package querytest has helpers for the tests of queries, jobs and sinks.
package querytest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"leat/codecs"
	"leat/codecs/avrocodec"
	"leat/log"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/querytest/fakebus"
	"leat/queries/sink"
	"leat/queries/sink/kv"
	"leat/queries/sink/topic"
)

// Clock always returns the same time. Its timers fire immediately.
type Clock struct{}

// Now returns the Unix epoch.
func (Clock) Now() time.Time { return time.UnixMilli(0) }

// After returns a channel that is ready immediately.
func (Clock) After(time.Duration) <-chan time.Time {
	ch := make(chan time.Time, 1)
	ch <- time.UnixMilli(0)
	return ch
}

// BubbleClock is the clock of package time, which is virtual inside a synctest bubble.
type BubbleClock struct{}

// Now calls time.Now.
func (BubbleClock) Now() time.Time { return time.Now() }

// After calls time.After.
func (BubbleClock) After(d time.Duration) <-chan time.Time { return time.After(d) }

// Bus returns a bus with a topic "in", whose partitions have the given records.
func Bus(t testing.TB, partitions ...[]string) *fakebus.Bus {
	t.Helper()
	b := fakebus.New()
	if err := b.CreateTopic("in", int32(len(partitions))); err != nil {
		t.Fatal(err)
	}
	for p, records := range partitions {
		Append(t, b, int32(p), records...)
	}
	return b
}

// Append appends records to a partition of the topic "in".
func Append(t testing.TB, b *fakebus.Bus, p int32, records ...string) {
	t.Helper()
	for chunk := range slices.Chunk(records, 500) {
		values := make([][]byte, len(chunk))
		for i, r := range chunk {
			values[i] = []byte(r)
		}
		if err := b.Append("in", p, values...); err != nil {
			t.Fatal(err)
		}
	}
}

// Plan compiles a query over records that are JSON. Its sink may be a topic, a namespace, or of one of the
// further kinds.
func Plan(t testing.TB, topics bus.TopicReader, query string, further ...sink.Kind) *plan.Plan {
	t.Helper()
	kinds := append(sink.Kinds{topic.Kind, kv.Kind}, further...)
	p, _, problems := plan.Names{Topics: topics, SinkKinds: kinds}.Compile(t.Context(), []byte(query))
	if len(problems) > 0 {
		t.Fatalf("compile %s: %v", query, problems)
	}
	return p
}

// WantRows compares rows with their texts.
func WantRows[T ~[]byte | ~string](t testing.TB, what string, got []T, want ...string) {
	t.Helper()
	var lines []string
	for _, r := range got {
		lines = append(lines, string(r))
	}
	if !slices.Equal(lines, want) {
		t.Errorf("%s:\n%s\nwant\n%s", what, strings.Join(lines, "\n"), strings.Join(want, "\n"))
	}
}

// Avro returns a record that is encoded with a schema, with a frame for the schema ID. An ID of 0 means no frame.
func Avro(t testing.TB, id int, schema, row string) string {
	t.Helper()
	s, err := avrocodec.ParseSchema(schema, nil)
	if err != nil {
		t.Fatal(err)
	}
	var frame []byte
	if id > 0 {
		frame = codecs.AppendConfluent(nil, uint32(id))
	}
	record, err := avrocodec.NewEncoder(s).AppendJSON(frame, []byte(row))
	if err != nil {
		t.Fatal(err)
	}
	return string(record)
}

// Records lists a partition as "key=value", with "-" for no key.
func Records(t testing.TB, b *fakebus.Bus, topic string, p int32) []string {
	t.Helper()
	var list []string
	for at := log.Offset(0); ; {
		frames, err := b.Read(topic, p, at, 1<<20, nil)
		if err != nil {
			t.Fatal(err)
		}
		if frames.Empty() {
			return list
		}
		cursor := frames.Records(at)
		for r, ok := cursor.Next(); ok; r, ok = cursor.Next() {
			key := "-"
			if r.Key != nil {
				key = string(r.Key)
			}
			list = append(list, key+"="+string(r.Value))
			at = r.Offset + 1
		}
	}
}
