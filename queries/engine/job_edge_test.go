package engine

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"leat/internal/fault"
	"leat/internal/memory"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/internal/input"
	"leat/queries/node/statebudget"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// maxTxnBytes is what a transaction has to stay below.
const maxTxnBytes = 4 << 20

// TestHugeWindowLeavesOverManyEpochs closes 200,000 groups at once, with kills in
// the middle of it.
func TestHugeWindowLeavesOverManyEpochs(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const keys = 200_000
	var logs [2][]string
	for i := range keys {
		logs[i%2] = append(logs[i%2], fmt.Sprintf(`{"t":1,"k":"key-%06d","v":%d}`, (i*7919)%keys, i))
	}
	b := querytest.Bus(t, logs[0], logs[1])
	plan := querytest.Plan(t, b, countSpec)
	const seed = 5
	r := rand.New(rand.NewPCG(seed, seed))
	kills := 0
	b.Interfere(func(int, bus.Txn) fakebus.Outcome {
		if r.IntN(4) == 0 && kills < 12 {
			kills++
			return []fakebus.Outcome{fakebus.KillBefore, fakebus.KillAfter, fakebus.KillDelayed}[r.IntN(3)]
		}
		return fakebus.Pass
	})
	config := trialConfig(b, plan, Options{})
	got, err := RunTrial(t.Context(), config, func(err error) bool { return errors.Is(err, fakebus.ErrKilled) })
	if err != nil {
		t.Fatal(err)
	}
	if len(got.Results) != keys || got.Rows.Out != keys || got.Rows.Used != keys {
		t.Fatalf("%d results, rows %+v", len(got.Results), got.Rows)
	}
	for i, row := range got.Results {
		if want := fmt.Sprintf(`{"k":"key-%06d","n":1,`, i); !strings.HasPrefix(string(row), want) {
			t.Fatalf("row %d is %s, want %s…", i, row, want)
		}
	}
	if kills < 5 || b.BiggestTxn() >= maxTxnBytes {
		t.Errorf("%d kills, a transaction of %d bytes", kills, b.BiggestTxn())
	}
}

// TestLargeRecords has records, dead letters and output rows of the largest sizes.
func TestLargeRecords(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	long := strings.Repeat("x", 1<<20-100)
	rows := []string{`{"a":"` + long + `"}`, `{"a":"` + long, `{"a":"short"}`}
	for range 600 {
		rows = append(rows, `{"a":"`+strings.Repeat("y", 2000)+`"}`)
	}
	b := querytest.Bus(t, rows)
	whole := runTrial(t, b, `{"name":"q","source":{"topic":"in","until":"end"}}`, Options{})
	if whole.Rows != (checkpoint.RowCounts{In: 603, Used: 602, DeadLettered: 1, Out: 602}) || string(whole.Results[0]) != rows[0] {
		t.Errorf("rows %+v", whole.Rows)
	}
	// Ten times the input: what has no room in an epoch is undone and taken in parts.
	b2 := querytest.Bus(t, rows)
	more := runTrial(t, b2, `{"name":"q","source":{"topic":"in","until":"end"},`+
		`"select":{"b":"a+a+a+a+a","c":"a+a+a+a+a"}}`, Options{})
	if more.Rows != (checkpoint.RowCounts{In: 603, Used: 601, DeadLettered: 2, Out: 601}) || len(more.Results[5]) < 20000 {
		t.Errorf("rows %+v", more.Rows)
	}
	checkConservation(t, more)
	byPlace(t, more.DeadLetters)
	if b.BiggestTxn() >= maxTxnBytes || b2.BiggestTxn() >= maxTxnBytes {
		t.Errorf("transactions of %d and %d bytes", b.BiggestTxn(), b2.BiggestTxn())
	}
}

// TestSemantics02Conservation: every way a row can go, counted and kept.
func TestSemantics02Conservation(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{
		`{"t":25,"k":"a","v":1}`,   // used; the watermark is 25 now
		`{"t":3,"k":"a","v":1}`,    // late
		`{"t":3,"k":"a","v":-1}`,   // filtered, though it would be late
		`{"t":21,"k":"a","v":"x"}`, // dead: the filter fails
		`{"t":21,"k":"a","v":1,"w":"x"}`,
		`{"k":"a","v":1}`, `{"t":"soon","v":1}`, `{"t":1.5,"v":1}`, `[]`,
		`{"t":41,"v":-1}`,        // filtered, and moves the watermark
		`{"t":29,"k":"a","v":1}`, // late by it
		`{"t":"1970-01-01T00:00:00.045Z","k":"b","v":7}`,
	})
	got := runTrial(t, b, `{"name":"q","source":{"topic":"in","event_time":"t","max_out_of_orderness":"0s","until":"end"},"filter":"v > 0",`+
		`"group_by":["k"],"window":{"tumbling":10},"aggregate":{"n":"count()","s":"sum(w)"}}`, Options{BatchRows: 3})
	checkConservation(t, got)
	if got.Rows != (checkpoint.RowCounts{In: 12, Used: 2, Filtered: 2, Late: 2, DeadLettered: 6, Out: 2}) {
		t.Errorf("rows %+v", got.Rows)
	}
	querytest.WantRows(t, "results", got.Results,
		`{"k":"a","n":1,"s":null,"window_start":20,"window_end":30}`,
		`{"k":"b","n":1,"s":null,"window_start":40,"window_end":50}`)
	var reasons []string
	for _, letter := range got.DeadLetters {
		var dead struct{ Operator, Reason string }
		if err := json.Unmarshal(letter, &dead); err != nil {
			t.Fatal(err)
		}
		reasons = append(reasons, dead.Operator+": "+dead.Reason)
	}
	if len(reasons) != 6 {
		t.Fatalf("reasons %q", reasons)
	}
	for i, want := range []string{"filter: ", "aggregate: sum(w): string is not a number", "event_time: event time is missing",
		`event_time: event time "soon" is not a time`, `event_time: event time 1.5 is not a whole number of milliseconds`,
		"decode: not a JSON object"} {
		if !strings.HasPrefix(reasons[i], want) {
			t.Errorf("reason %d is %q, want %q", i, reasons[i], want)
		}
	}
}

// TestSemantics04StateIsBounded: fresh keys over 200 times the span of a window
// leave neither state nor an ever longer state log.
func TestSemantics04StateIsBounded(t *testing.T) {
	t.Parallel()
	var rows []string
	for i := range 20_000 {
		rows = append(rows, fmt.Sprintf(`{"t":%d,"k":"key-%d","v":1}`, i/10, i))
	}
	b := querytest.Bus(t, rows)
	var most checkpoint.Checkpoint
	b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
		for _, d := range txn.Puts {
			saved, err := bus.DecodeDoc[checkpoint.Checkpoint](d)
			if err != nil {
				t.Error(err)
			}
			most.StateBytes = max(most.StateBytes, saved.StateBytes)
			most.StateLogBytes = max(most.StateLogBytes, saved.StateLogBytes)
			most.StateFrom = max(most.StateFrom, saved.StateFrom)
		}
		return fakebus.Pass
	})
	got := runTrial(t, b, countSpec, Options{BatchRows: 50, EpochRows: 50, StateLogBytes: 10_000})
	if got.StateBytes != 0 || most.StateBytes == 0 || most.StateBytes > 100_000 {
		t.Errorf("state of %d bytes at most, %d in the end", most.StateBytes, got.StateBytes)
	}
	log, err := b.Partition(output.State.Topic("q1"), 0)
	if err != nil {
		t.Fatal(err)
	}
	if most.StateLogBytes > 500_000 || most.StateFrom == 0 || log.First != most.StateFrom {
		t.Errorf("the state log had %d bytes, begins at %d and was cut to %d", most.StateLogBytes, log.First, most.StateFrom)
	}
}

func TestSumsBeyond64BitsAreExact(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{
		`{"t":1,"k":"a","v":9223372036854775807}`, `{"t":1,"k":"a","v":9223372036854775809}`, `{"t":1,"k":"b","v":9223372036854775807}`,
		`{"t":1,"k":"c","v":9223372036854775807}`, `{"t":1,"k":"c","v":5}`, `{"t":1,"k":"c","v":-5}`,
	})
	got := runTrial(t, b, countSpec, Options{})
	checkConservation(t, got)
	querytest.WantRows(t, "results", got.Results,
		`{"k":"a","n":2,"s":18446744073709551616,"window_start":0,"window_end":10}`,
		`{"k":"b","n":1,"s":9223372036854775807,"window_start":0,"window_end":10}`,
		`{"k":"c","n":3,"s":9223372036854775807,"window_start":0,"window_end":10}`)
}

func TestStart(t *testing.T) {
	t.Parallel()
	for start, want := range map[string][]string{
		`"earliest"`:          {`{"i":1}`, `{"i":2}`, `{"i":3}`},
		`"latest"`:            nil,
		`{"offset":{"0":2}}`:  {`{"i":2}`, `{"i":3}`},
		`{"offset":{"0":99}}`: nil,
		`{"timestamp":1500}`:  {`{"i":3}`},
	} {
		t.Run(start, func(t *testing.T) {
			t.Parallel()
			b := fakebus.New()
			if err := b.CreateTopic("in", 1); err != nil {
				t.Fatal(err)
			}
			b.SetTime(1000)
			querytest.Append(t, b, 0, `{"i":0}`, `{"i":1}`, `{"i":2}`)
			b.SetTime(2000)
			querytest.Append(t, b, 0, `{"i":3}`)
			if err := b.Trim("in", 0, 1); err != nil {
				t.Fatal(err)
			}
			got := runTrial(t, b, `{"name":"q","source":{"topic":"in","start":`+start+`,"until":"end"}}`, Options{})
			querytest.WantRows(t, "results", got.Results, want...)
		})
	}
}

// TestFencedByAnotherOwner: of two jobs of one query the older one stops.
func TestFencedByAnotherOwner(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`})
	config := trialConfig(b, querytest.Plan(t, b, liveSpec), Options{})
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	start := func(owner string) chan error {
		config.Owner = owner
		job, ended := NewJob(config), make(chan error, 1)
		go func() { ended <- job.Run(ctx) }()
		testenv.Eventually(t, owner+" has claimed the query", func() bool { return storedCheckpoint(t, b).Owner == owner })
		return ended
	}
	first := start("first")
	second := start("second")
	querytest.Append(t, b, 0, `{"t":12,"k":"a"}`)
	if err := <-first; fault.KindOf(err) != fault.Conflict {
		t.Errorf("the first owner ended with %v", err)
	}
	stop()
	if err := <-second; !errors.Is(err, context.Canceled) {
		t.Errorf("the second owner ended with %v", err)
	}
}

// TestRecordsRemovedUnderAQuery: a query that has committed no record begins with those that are left.
func TestRecordsRemovedUnderAQuery(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"t":1}`, `{"t":2}`, `{"t":3}`})
	killed := false
	b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
		if len(txn.Appends) > 0 && !killed {
			killed = true
			return fakebus.KillBefore
		}
		return fakebus.Pass
	})
	config := trialConfig(b, querytest.Plan(t, b, `{"name":"q","source":{"topic":"in","until":"end"}}`), Options{})
	trial, err := RunTrial(t.Context(), config, func(err error) bool {
		if err := b.Trim("in", 0, 2); err != nil {
			t.Error(err)
		}
		return errors.Is(err, fakebus.ErrKilled)
	})
	if err != nil || trial.Rows.In != 1 {
		t.Errorf("got %+v, %v", trial.Rows, err)
	}
}

// replacedTopics has another topic "in" as soon as a job waits for more records.
type replacedTopics struct {
	*fakebus.Bus
	records [][]byte // of the other topic
}

func (b *replacedTopics) Wait(topic string, p int32, after log.Offset) (<-chan struct{}, error) {
	more, err := b.Bus.Wait(topic, p, after)
	if topic != "in" || err != nil {
		return more, err
	}
	if err := b.DeleteTopic(context.Background(), "in"); err != nil {
		return nil, err
	}
	if err := b.CreateTopic("in", 1); err != nil {
		return nil, err
	}
	return more, b.Append("in", 0, b.records...)
}

// TestReplacedTopic: a query ends when its topic is deleted, and takes no records of another topic with the same name.
func TestReplacedTopic(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"old":1}`, `{"old":2}`})
	c := trialConfig(b, querytest.Plan(t, b, `{"name":"q","source":{"topic":"in"}}`), Options{})
	c.Topics = &replacedTopics{b, bytes.Fields([]byte(`{"new":1} {"new":2} {"new":3} {"new":4}`))}
	if err := NewJob(c).Run(t.Context()); fault.KindOf(err) != fault.NotFound {
		t.Errorf("the query ended with %v", err)
	}
	results, err := querytest.Collect(b, output.Results.Topic("q1"))
	if err != nil {
		t.Fatal(err)
	}
	querytest.WantRows(t, "results", results, `{"old":1}`, `{"old":2}`)
}

// busyTopics get a record whenever somebody looks at them.
type busyTopics struct{ *fakebus.Bus }

func (b busyTopics) Partition(topic string, p int32) (bus.Partition, error) {
	at, err := b.Bus.Partition(topic, p)
	if err == nil {
		err = b.Append(topic, p, []byte(`{"k":1}`))
	}
	return at, err
}

// TestSelfJoinBegins: both sides of a self-join begin and end at the same records, although more are being appended.
func TestSelfJoinBegins(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"k":1}`}, nil)
	for _, member := range []string{`"until":"end"`, `"start":"latest"`} {
		source := `{"topic":"in",` + member + `}`
		p := querytest.Plan(t, b, `{"name":"q","join":{"on":[["k","k"]],"window":{"tumbling":10},"left":`+source+`,"right":`+source+`}}`)
		first, err := input.FirstCheckpoint(busyTopics{b}, p, false, false)
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(first.Sources[0], first.Sources[1]) {
			t.Errorf("%s: %+v", member, first.Sources)
		}
	}
}

// TestReadingIsFair: a partition that is ahead in event time is read too.
func TestReadingIsFair(t *testing.T) {
	t.Parallel()
	var old, fresh []string
	for range 500 {
		old = append(old, `{"t":1}`)
		fresh = append(fresh, `{"t":1000}`)
	}
	b := querytest.Bus(t, old, fresh, nil)
	j := NewJob(trialConfig(b, querytest.Plan(t, b, liveSpec), Options{BatchRows: 1, Workers: 1}))
	j.options = j.options.withDefaults(3)
	j.pace.lastCommit = j.clock.Now()
	if err := j.open(t.Context()); err != nil {
		t.Fatal(err)
	}
	const steps = 500
	for range steps {
		sources, err := j.processor.pick()
		if err != nil || len(sources) != 1 {
			t.Fatal(sources, err)
		}
		if err := j.step(t.Context(), sources); err != nil {
			t.Fatal(err)
		}
	}
	var read [3]int
	for i, reader := range j.flow.sources.Readers {
		read[i] = int(reader.Next)
	}
	if read[0] < 400 || read[1] < steps/(input.MaxSkipped+1) || read[2] != 0 {
		t.Errorf("rows by partition: %v", read)
	}
}

// hookClock runs something before its first timer fires.
type hookClock struct {
	querytest.Clock
	hook func()
}

func (c *hookClock) After(d time.Duration) <-chan time.Time {
	if hook := c.hook; hook != nil {
		c.hook = nil
		hook()
	}
	return c.Clock.After(d)
}

// TestConcurrentClaimsAreDistinguished: an owner that does not know the outcome of its claim does
// not take another's claim, of the same generation, for its own.
func TestConcurrentClaimsAreDistinguished(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`})
	b.Interfere(func(call int, _ bus.Txn) fakebus.Outcome {
		if call == 0 {
			return fakebus.LostUnknown
		}
		return fakebus.Pass
	})
	config := trialConfig(b, querytest.Plan(t, b, liveSpec), Options{})
	open := func(owner string, clock bus.Clock) *Job {
		config.Owner, config.Clock = owner, clock
		j := NewJob(config)
		j.options = j.options.withDefaults(1)
		if err := j.open(t.Context()); err != nil {
			t.Error(err)
		}
		return j
	}
	var other *Job
	j := open("first", &hookClock{hook: func() { other = open("second", querytest.Clock{}) }})
	if j.store.Saved.Owner != "first" || j.store.Saved.Generation != 2 || other.store.Saved.Generation != 1 {
		t.Errorf("saved %+v and %+v", j.store.Saved, other.store.Saved)
	}
	doc, _ := b.Doc(fakebus.DataShard, checkpoint.Key("q1"))
	isOutdated := bus.IsFenced(j.store.UnlessFenced(errors.New("any"))) // the store has another version of the document
	if saved, err := bus.DecodeDoc[checkpoint.Checkpoint](doc); err != nil || saved.Owner != "first" || isOutdated {
		t.Errorf("stored %+v, %v", saved, err)
	}
}

// TestSemantics08And11Keys: missing and null are one group, numbers meet by value
// whatever their notation, other kinds stay apart; groups leave in the order of keys.
func TestSemantics08And11Keys(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t,
		[]string{`{"t":1,"k":1,"v":null}`, `{"t":1,"k":1.0,"v":2}`, `{"t":1,"k":"1"}`, `{"t":1}`, `{"t":1,"k":true,"v":1}`},
		[]string{`{"t":1,"k":1e0,"v":3}`, `{"t":1,"k":null,"v":4}`, `{"t":1,"k":[ 1 ],"v":4}`, `{"t":1,"k":[1.0],"v":4}`})
	got := runTrial(t, b, `{"name":"q","source":{"topic":"in","event_time":"t","until":"end"},"group_by":["k"],`+
		`"window":{"tumbling":10},"aggregate":{"n":"count()","m":"count(v)","s":"sum(v)","a":"avg(v)","lo":"min(v)"},`+
		`"select":{"k":"k","n":"n","m":"m","s":"s","a":"a","lo":"lo"}}`, Options{})
	querytest.WantRows(t, "results", got.Results,
		`{"k":null,"n":2,"m":1,"s":4,"a":4,"lo":4}`,
		`{"k":true,"n":1,"m":1,"s":1,"a":1,"lo":1}`,
		`{"k":1,"n":3,"m":2,"s":5,"a":2.5,"lo":2}`,
		`{"k":"1","n":1,"m":0,"s":null,"a":null,"lo":null}`,
		`{"k":[1],"n":2,"m":2,"s":8,"a":4,"lo":4}`)
}

// TestJoinedRowsFailOnce: joined rows that have no room and are offered again leave one
// dead letter each, whichever operator refuses them.
func TestJoinedRowsFailOnce(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const rows = 600
	lines := make([]string, rows)
	for i := range lines {
		v := `1`
		if i%10 == 0 {
			v = `"no number"`
		}
		lines[i] = fmt.Sprintf(`{"t":1,"id":%d,"v":%s,"text":"%s"}`, i, v, strings.Repeat("x", 10_000))
	}
	for _, refused := range []string{`"filter":"left.v - 1 == 0"`, `"lookup":{"kv":"ns","key":"string(left.v - 1)","as":"found","type":"left"}`} {
		b := querytest.Bus(t, lines)
		c := trialConfig(b, querytest.Plan(t, b, `{"name":"q","join":{"on":[["id","id"]],"window":{"tumbling":10},
			"left":{"topic":"in","event_time":"t","until":"end"},"right":{"topic":"in","event_time":"t","until":"end"}},
			"select":{"a":"left.text","b":"left.text","c":"left.text + left.text + left.text + left.text + left.text + left.text","d":"left.text"},`+refused+`}`), Options{})
		c.Values = &fakebus.Values{}
		got, err := RunTrial(t.Context(), c, nil)
		if err != nil {
			t.Fatal(err)
		}
		if want := (checkpoint.RowCounts{In: 2 * rows, Used: 2 * rows, Out: rows * 9 / 10, FailedPanes: rows / 10}); got.Rows != want || len(got.DeadLetters) != rows/10 {
			t.Errorf("%s: rows %+v and %d dead letters, want %+v", refused, got.Rows, len(got.DeadLetters), want)
		}
	}
}

// TestBudgetIsReleased: a job gives its share back, whatever ends it.
func TestBudgetIsReleased(t *testing.T) {
	t.Parallel()
	for _, limit := range []int64{0, 1} {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"b"}`})
		config := trialConfig(b, querytest.Plan(t, b, liveSpec), Options{StateLimit: limit, EpochRows: 1})
		node := memory.NewBudget(1 << 30)
		reserved := node.Pool(memory.PinnedState).Used
		config.Budget = statebudget.New(1<<20, node)
		ctx, stop := context.WithTimeout(t.Context(), testenv.Patience)
		defer stop()
		var most int64
		b.Interfere(func(int, bus.Txn) fakebus.Outcome {
			if most = max(most, reserved()); most > 0 && limit == 0 {
				stop() // the other job is ended by its limit
			}
			return fakebus.Pass
		})
		if err := NewJob(config).Run(ctx); err == nil || (fault.KindOf(err) == fault.Unprocessable) != (limit > 0) {
			t.Errorf("limit %d: %v", limit, err)
		}
		if limit == 0 && most == 0 || reserved() != 0 {
			t.Errorf("limit %d: %d bytes were reserved, and %d still are", limit, most, reserved())
		}
	}
}
