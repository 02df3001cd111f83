package sink

import (
	"fmt"
	"maps"
	"math"
	"testing"

	"leat/codecs"
	"leat/internal/testenv"
	"leat/log"
	"leat/operators"
	"leat/queries/output"
	"leat/queries/querytest/fakebus"
)

// versionWith returns a version with some results. row returns the key and the value of one, which is "" for a
// withdrawal. last gets the rows that remain, by their keys in the log.
func versionWith(
	t testing.TB, b *fakebus.Bus, topic string, rows int, last map[string]string, row func(int) (int, string),
) *Version {
	if err := b.CreateTopic(topic, 1); err != nil {
		t.Fatal(err)
	}
	var block log.Block
	for i := range rows {
		id, value := row(i)
		key, logKey := codecs.AppendKey(codecs.AppendKey(nil, codecs.NullValue()), codecs.IntValue(int64(id))), []byte{0}
		last[string(key)] = value
		if value == "" {
			logKey = append(logKey, operators.WithdrawnKey)
			delete(last, string(key))
		}
		block.Add(append(logKey, key...), []byte(value))
		if block.Count == BatchRows || i == rows-1 {
			if err := b.AppendBlock(topic, 0, block); err != nil {
				t.Fatal(err)
			}
			block = log.Block{}
		}
	}
	return &Version{Results: output.Range{Topic: topic, To: log.Offset(rows)}, From: math.MinInt64}
}

// TestCompare: the difference turns the old rows into the new ones with no needless record, also if it takes several
// passes.
func TestCompare(t *testing.T) {
	t.Parallel()
	const keys = 2 * BatchRows
	r, b := testenv.Rand(t), fakebus.New()
	random := func(int) (int, string) { return r.IntN(keys), []string{"", "1", "2"}[r.IntN(3)] }
	before, after := map[string]string{}, map[string]string{}
	old, next := versionWith(t, b, "old", 2*keys, before, random), versionWith(t, b, "new", 2*keys, after, random)
	for _, rekeyed := range []bool{false, true} {
		for _, most := range []int{maxSweptKeys, keys / 5} {
			s := &Sweep{logs: b, most: most, earlier: appendLogs(nil, old, nil, 0), current: appendLogs(nil, next, nil, 0)}
			gone, differ, err := s.compare(t.Context(), ofVersions(old, next, rekeyed))
			if err != nil {
				t.Fatal(err)
			}
			rows := maps.Clone(before)
			apply := func(set RowSet, change func(key, value string) (isNeeded bool)) {
				if err := s.Each(t.Context(), set, func(_ *Version, list []SweptRow) error {
					for _, row := range list {
						if !change(string(row.Key), string(row.Value)) {
							return fmt.Errorf("the record %x is needless", row.Key)
						}
					}
					return nil
				}); err != nil {
					t.Error(err)
				}
			}
			apply(gone, func(key, value string) bool {
				delete(rows, key)
				return before[key] == value && (rekeyed || after[key] == "")
			})
			if rekeyed && len(rows) > 0 {
				t.Errorf("%d rows with the old key remain", len(rows))
			}
			apply(differ, func(key, value string) (isNeeded bool) {
				isNeeded, rows[key] = rows[key] != value, value
				return isNeeded
			})
			if !maps.Equal(rows, after) {
				t.Errorf("with %d keys in a pass: %d rows, want %d", most, len(rows), len(after))
			}
		}
	}
}

func BenchmarkCompare(b *testing.B) {
	const keys = 1_000_000
	logs := fakebus.New()
	version := func(topic string, period int) *Version {
		return versionWith(b, logs, topic, keys, map[string]string{}, func(i int) (int, string) {
			return i, fmt.Sprintf(`{"id":%d,"n":1,"total":%d}`, i, i%period)
		})
	}
	old, next := version("old", 1000), version("new", 100)
	for b.Loop() {
		if _, err := Compare(b.Context(), logs, old, next, false); err != nil {
			b.Fatal(err)
		}
	}
}
