package engine

import (
	"fmt"
	"strings"
	"testing"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/queries/node/statebudget"
)

const (
	timedEvents  = `"source":{"topic":"in","event_time":"t","until":"end"},"group_by":["k"],`
	countsOfKeys = timedEvents + `"window":{"tumbling":"1h"},"aggregate":{"n":"count()"}`
)

// eventsOfKeys returns records of the topic "in" with times from 0 to 99. Each has a text of its own.
func eventsOfKeys(rows, width int, keyOf func(row int) int) spillInput {
	in := spillInput{}
	for i := range rows {
		in.add("in", i%2, nil,
			fmt.Appendf(nil, `{"t":%d,"k":%d,"v":%d.25,"s":"%0*d"}`, 100*i/rows, keyOf(i), i*7919%100_003, width, i))
	}
	return in
}

func eventsOfManyKeys() spillInput { return eventsOfKeys(6000, 1, func(row int) int { return row }) }

// TestSpilledGroupsOfSeveralPieces: groups that are larger than an entry on disk give the same results.
func TestSpilledGroupsOfSeveralPieces(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const (
		large    = `"aggregate":{"n":"count_distinct(s)","all":"collect(s)","p":"percentile(v, 90)","l":"last(s)"`
		rounded  = `,"d":"stddev(v)"` // windows read their groups back for it
		changes  = `,"emit":"changes"`
		tumbling = `"window":{"tumbling":100},`
		hopping  = `"window":{"hopping":160,"every":80},`
		sessions = `"window":{"session":50},`
	)
	for name, fields := range map[string]string{
		"runs":                       tumbling + large + `}`,
		"runs of hopping windows":    hopping + large + `}`,
		"windows that are read back": tumbling + large + rounded + `}`,
		"changes of windows":         tumbling + large + `}` + changes,
		"changes of hopping windows": hopping + large + `}` + changes,
		"sessions":                   sessions + large + rounded + `}`,
		"changes of sessions":        sessions + large + `}` + changes,
	} {
		t.Run(name, func(t *testing.T) {
			random := testenv.Rand(t)
			// A large group gets about 40 KiB for each of two aggregates from a batch.
			in := eventsOfKeys(1200, 500, func(int) int { return max(random.IntN(2), random.IntN(120)-100) })
			rows := checkSpilled(t, in, timedEvents+fields, Options{KeyedMemory: 1, BatchRows: 200})
			largest := 0
			for _, row := range rows {
				largest = max(largest, len(row))
			}
			if largest < 128<<10 {
				t.Errorf("the largest row has only %d bytes", largest)
			}
		})
	}
}

// TestSpilledRowsOfLagAndDistinct: the rows that wait for the watermark are in many blocks of overlapping runs.
func TestSpilledRowsOfLagAndDistinct(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const source = `"source":{"topic":"in","event_time":"t","until":"end","max_out_of_orderness":500},`
	in, random := spillInput{}, testenv.Rand(t)
	for i := range 3000 {
		at, key := i/2+random.IntN(550), random.IntN(200)
		in.add("in", i%2, nil, fmt.Appendf(nil, `{"t":%d,"k":%d,"s":"%0100d"}`, at, key, i))
	}
	for _, fields := range []string{
		`"lag":{"by":["k"],"within":100,"values":{"before":"s"}},"select":{"s":"s","before":"before"}`,
		`"distinct":{"by":["k"],"within":100},"select":{"s":"s"}`,
	} {
		checkSpilled(t, in, source+fields, Options{KeyedMemory: 1, BatchRows: 200})
	}
}

// TestGroupThatIsReadBackHasToFit: a query fails if it reads a group back for each row, and has collected more in it
// than its limit. The same rows in many groups are no problem.
func TestGroupThatIsReadBackHasToFit(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const limited = timedEvents + `"max_state_bytes":300000,"aggregate":{"all":"collect(s)"`
	for _, rest := range []string{
		`,"d":"stddev(v)"},"window":{"tumbling":"1h"}`,
		`},"window":{"tumbling":"1h"},"emit":"changes"`,
		`},"window":{"session":"1h"}`,
	} {
		for _, keys := range []int{1, 500} {
			in := eventsOfKeys(2000, 500, func(row int) int { return row % keys })
			s := newSpillTrial(t, in, limited+rest, Options{BatchRows: 50, EpochRows: 50})
			_, err := RunTrial(t.Context(), s.config, nil)
			f := fault.As(err)
			failed := f != nil && f.Code == statebudget.CodeStateLimit && strings.Contains(err.Error(), "such as collect")
			if keys == 1 && !failed || keys > 1 && err != nil || s.marks == 0 {
				t.Errorf("%s with %d keys: %v, after %d spills", rest, keys, err, s.marks)
			}
		}
	}
}

// TestSmallGroupsThatAreReadBackFit: the other groups of its batch do not count as part of a group that is read back.
func TestSmallGroupsThatAreReadBackFit(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	in := spillInput{}
	for i := range 2000 {
		key := i
		if i%400 == 399 {
			key = i % 2
		}
		in.add("in", i%2, nil, fmt.Appendf(nil, `{"t":1,"k":"%02000d","v":1.5}`, key))
	}
	const fields = timedEvents + `"max_state_bytes":150000,"window":{"tumbling":"1h"},"aggregate":{"d":"stddev(v)"}`
	s := newSpillTrial(t, in, fields, Options{Workers: 1, BatchRows: 100, EpochRows: 100})
	if got := s.run(); len(got.Results) != 1995 || s.marks == 0 {
		t.Errorf("%d rows after %d spills", len(got.Results), s.marks)
	}
}

// TestOnlySpilledStateHasAKeyedLog: a query pays for the keyed log only if it spills. Its state log then has the mark
// that makes older releases refuse it.
func TestOnlySpilledStateHasAKeyedLog(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const side = `{"topic":"in","event_time":"t","until":"end","max_out_of_orderness":"1h"}`
	in := eventsOfManyKeys()
	for _, fields := range []string{
		countsOfKeys,
		timedEvents + `"window":{"session":"1h"},"aggregate":{"n":"count()"}`,
		`"join":{"left":` + side + `,"right":` + side + `,"on":[["k","k"]],"window":{"within":"1h"}}`,
	} {
		for limit, spills := range map[string]bool{"64MiB": false, "64KiB": true} {
			s := newSpillTrial(t, in, fields+`,"max_state_bytes":"`+limit+`"`, Options{BatchRows: 500, EpochRows: 500})
			if got := s.run(); len(got.Results) != 6000 || s.hasKeyedLog() != spills || (s.marks > 0) != spills {
				t.Errorf("%s within %s: %d rows and %d marks; it has a keyed log: %v",
					fields, limit, len(got.Results), s.marks, s.hasKeyedLog())
			}
		}
	}
}
