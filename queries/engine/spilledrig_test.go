package engine

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// spillInput has the records of some topics, by partition.
type spillInput map[string][]log.Block

// add appends a record to one of two partitions.
func (in spillInput) add(topic string, partition int, key, value []byte) {
	if in[topic] == nil {
		in[topic] = make([]log.Block, 2)
	}
	in[topic][partition].Add(key, value)
}

// spillTrial is a bounded query with a local copy. Its figures are those of all of its jobs.
type spillTrial struct {
	t      *testing.T
	bus    *fakebus.Bus
	copy   *fakebus.Copy
	config Config

	transactions int
	marks        int   // how often spilledMark has been written
	diskBytes    int64 // the most that a checkpoint has had
}

func newSpillTrial(t *testing.T, in spillInput, fields string, o Options) *spillTrial {
	t.Helper()
	s := &spillTrial{t: t, bus: fakebus.New()}
	for _, topic := range slices.Sorted(maps.Keys(in)) {
		s.check(s.bus.CreateTopic(topic, int32(len(in[topic]))))
		for p, all := range in[topic] {
			s.appendInChunks(topic, int32(p), all)
		}
	}
	s.config = trialConfig(s.bus, querytest.Plan(t, s.bus, `{"name":"q",`+fields+`}`), o)
	s.copy = &fakebus.Copy{Bus: s.bus, ID: s.config.ID}
	s.config.HoldCopy = func() Copy { return s.copy }
	s.bus.Watch(s.note)
	return s
}

func (s *spillTrial) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *spillTrial) appendInChunks(topic string, p int32, all log.Block) {
	var chunk log.Block
	cursor, left := all.Records(0, 0), all.Count
	for r, ok := cursor.Next(); ok; r, ok = cursor.Next() {
		chunk.Add(r.Key, r.Value)
		if left--; left%500 == 0 {
			s.check(s.bus.AppendBlock(topic, p, chunk))
			chunk = log.Block{}
		}
	}
}

// note is called with each transaction that is applied.
func (s *spillTrial) note(txn bus.Txn) {
	s.transactions++
	for _, a := range txn.Appends {
		if a.Topic != output.State.Topic(s.config.ID) {
			continue
		}
		cursor := a.Block.Records(0, 0)
		for r, ok := cursor.Next(); ok; r, ok = cursor.Next() {
			if string(r.Key) == "\xfe\x02" { // spilledMark in package state
				s.marks++
			}
		}
	}
	for _, doc := range txn.Puts {
		doc.Version = 1
		saved, err := bus.DecodeDoc[checkpoint.Checkpoint](doc)
		if err == nil && doc.Key == checkpoint.Key(s.config.ID) && saved.Keyed != nil {
			s.diskBytes = max(s.diskBytes, saved.Keyed.EncodedBytes)
		}
	}
}

func (s *spillTrial) hasKeyedLog() bool {
	_, exists := s.bus.Topic(output.Keyed.Topic(s.config.ID))
	return exists
}

// killSome kills a job in each of several equal parts of the first transactions.
func (s *spillTrial) killSome(random *rand.Rand, transactions int) {
	const kills = 20
	outcomes := map[int]fakebus.Outcome{}
	for n := range kills {
		at := (n*transactions + random.IntN(transactions)) / kills
		outcomes[at] = []fakebus.Outcome{fakebus.KillBefore, fakebus.KillAfter}[random.IntN(2)]
	}
	s.bus.Interfere(func(call int, _ bus.Txn) fakebus.Outcome { return outcomes[call] })
}

// run runs the query to its end. After every second kill the local copy is lost, as in a failover.
func (s *spillTrial) run() Trial {
	s.t.Helper()
	lost := false
	got, err := RunTrial(s.t.Context(), s.config, func(err error) bool {
		if lost = !lost; lost {
			s.copy.Discard()
		}
		return errors.Is(err, fakebus.ErrKilled)
	})
	s.check(err)
	return got
}

// rows returns the results of a run, and then its late rows, sorted: partitions are read in any order. The changes that
// a query emits depend on where its epochs end, so for such a query it returns the last row of each identity.
func (s *spillTrial) rows(got Trial) (rows []string) {
	if !s.config.Plan.Changes {
		for _, row := range slices.Concat(got.Results, got.Late) {
			rows = append(rows, string(row))
		}
		slices.Sort(rows[len(got.Results):])
		if s.config.Plan.PairsOnArrival {
			slices.Sort(rows[:len(got.Results)])
		}
		return rows
	}
	last, topic, end := map[string]string{}, output.Results.Topic(s.config.ID), log.Offset(len(got.Results))
	var buf []byte
	_, err := output.Scan(s.bus, topic, 0, end, 0, &buf, func(_ log.Offset, values, keys [][]byte) {
		for i := range values {
			if id, withdrawn := output.IdentityOf(keys[i]); withdrawn {
				delete(last, string(id))
			} else {
				last[string(id)] = string(values[i])
			}
		}
	})
	s.check(err)
	return slices.Sorted(maps.Values(last))
}

func (s *spillTrial) wantRows(what string, got Trial, want []string) {
	s.t.Helper()
	rows := s.rows(got)
	for i := range min(len(rows), len(want)) {
		if rows[i] != want[i] {
			s.t.Fatalf("%s: row %d of %d is\n%.400s\nwant\n%.400s", what, i, len(rows), rows[i], want[i])
		}
	}
	if len(rows) != len(want) || len(want) == 0 || got.Rows.DeadLettered > 0 {
		s.t.Fatalf("%s: %d rows, want %d; %+v", what, len(rows), len(want), got.Rows)
	}
}

func (s *spillTrial) saved() checkpoint.Checkpoint {
	s.t.Helper()
	saved, _, err := checkpoint.Load(s.bus, s.config.Shard, s.config.ID)
	s.check(err)
	return saved
}

// wantUnmatchedOf compares the rows without a partner with those of another run.
func (s *spillTrial) wantUnmatchedOf(other *spillTrial) {
	s.t.Helper()
	if got, want := s.saved().Steps["join"].Unmatched, other.saved().Steps["join"].Unmatched; !slices.Equal(got, want) {
		s.t.Errorf("%v rows have no partner, want %v", got, want)
	}
}

// checkSpilled runs a query in memory, then with little memory, and then so again with kills and turns. All runs must
// have the same rows, which it returns.
func checkSpilled(t *testing.T, in spillInput, fields string, o Options) (want []string) {
	t.Helper()
	random := testenv.Rand(t)
	plain := newSpillTrial(t, in, fields, Options{})
	want = plain.rows(plain.run())
	if plain.marks > 0 {
		t.Fatal("the query has spilled without a limit")
	}
	o.EpochRows = o.BatchRows // state spills only between steps, and these would otherwise take many batches
	o.Workers = []int{1, 2, 7}[random.IntN(3)]
	steady := newSpillTrial(t, in, fields, o)
	steady.wantRows("spilled", steady.run(), want)

	o.Workers, o.ReadSeed = []int{1, 2, 7}[random.IntN(3)], random.Uint64()
	killed := newSpillTrial(t, in, fields, o)
	killed.killSome(random, steady.transactions)
	got, _ := killed.runInTurns()
	killed.wantRows("spilled and killed", got, want)
	steady.wantUnmatchedOf(plain)
	killed.wantUnmatchedOf(plain)
	if steady.marks == 0 || killed.marks == 0 || got.Runs < 2 {
		t.Errorf("the runs have spilled %d and %d times, the latter in %d jobs", steady.marks, killed.marks, got.Runs)
	}
	return want
}
