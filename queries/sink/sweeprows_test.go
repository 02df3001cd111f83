package sink

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"

	"leat/codecs"
	"leat/internal/testenv"
	"leat/log"
	"leat/operators"
	"leat/queries/output"
	"leat/queries/querytest/fakebus"
)

// wholeValues are the keys of rows that consist of their key.
type wholeValues struct{ values [][]byte }

func (k *wholeValues) Decode(values [][]byte)      { k.values = values }
func (k *wholeValues) Key(row int) ([]byte, error) { return k.values[row], nil }

// TestStaleKeys: a sweep finds each stale key once, also if it has to make several passes and several batches.
func TestStaleKeys(t *testing.T) {
	t.Parallel()
	const keys = 3 * BatchRows
	r, b := testenv.Rand(t), fakebus.New()
	want := map[string]bool{}
	// write makes the logs of a version with random rows, of which the sink has written the first half.
	write := func(list []sweptLog, topic string, rows int, seen func(key string, gone bool)) []sweptLog {
		var block log.Block
		for i := range rows {
			key, logKey := r.IntN(keys), []byte{0}
			if r.IntN(4) == 0 {
				logKey = append(logKey, operators.WithdrawnKey)
			}
			seen(fmt.Sprint(key), len(logKey) > 1 && i < rows/2)
			block.Add(codecs.AppendKey(logKey, codecs.NullValue()), fmt.Append(nil, key))
		}
		if err := b.CreateTopic(topic, 1); err != nil {
			t.Fatal(err)
		}
		if err := b.AppendBlock(topic, 0, block); err != nil {
			t.Fatal(err)
		}
		v := &Version{Results: output.Range{Topic: topic, To: log.Offset(rows)}, From: math.MinInt64}
		return appendLogs(list, v, &wholeValues{}, log.Offset(rows/2))
	}
	s := &Sweep{logs: b}
	for _, topic := range []string{"first", "second"} {
		s.earlier = write(s.earlier, topic, 2*keys, func(key string, gone bool) { want[key] = !gone })
	}
	s.current = write(nil, "current", keys/4, func(key string, _ bool) { delete(want, key) })
	maps.DeleteFunc(want, func(_ string, stale bool) bool { return !stale })
	for _, s.most = range []int{maxSweptKeys, keys / 5} {
		var got []string
		err := s.EachStale(t.Context(), func(_ *Version, rows []SweptRow) error {
			if len(rows) >= 2*BatchRows {
				t.Errorf("a batch has %d keys", len(rows))
			}
			for _, row := range rows {
				got = append(got, string(row.Key))
			}
			return nil
		})
		slices.Sort(got)
		if err != nil || !slices.Equal(got, slices.Sorted(maps.Keys(want))) {
			t.Errorf("with %d keys in a pass: %d stale keys, want %d: %v", s.most, len(got), len(want), err)
		}
	}
}
