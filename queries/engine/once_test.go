package engine

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/queries/node/statebudget"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

func planOnce(t testing.TB, b *fakebus.Bus, fields string) *plan.Plan {
	t.Helper()
	return querytest.Plan(t, b, `{"name":"q",`+strings.ReplaceAll(fields, "ROWS", insertOnly)+`}`).Once()
}

// runOnce runs a plan as a single SELECT does: a dead letter is an error.
func runOnce(ctx context.Context, b *fakebus.Bus, p *plan.Plan, o Options) (rows []string, err error) {
	_, err = RunScratch(ctx, Config{Plan: p, Clock: querytest.Clock{}, Options: o}, b, Output{
		Results:     func(row []byte) error { rows = append(rows, string(row)); return nil },
		DeadLetters: func(row []byte) error { return errors.New(string(row)) },
	})
	return rows, err
}

const (
	onAnything = `"on":[["1 + 0","1 + 0"]]`
	crossJoin  = `"join":[{` + onAnything + `,"left":ROWS,"right":ROWS},{"as":"third",` + onAnything + `,"right":ROWS}]`
)

// Each of these queries would divide by zero for a row that exists only until more records have been read.
func TestOnceComputesNoTransientRows(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, eachNumber(`{"k":1,"v":%d}`, 5000))
	const mirrored = `"on":[["v","4999 - v"]],"left":ROWS,"right":ROWS`
	withStage := func(stage string) string {
		return `"with":{"all":{"source":{"topic":"in"}},"s":{` + stage + `}},"join":{` + onAnything +
			`,"left":{"query":"s","filter":"1 / int(v / 4999) > 0"},"right":ROWS}`
	}
	for fields, want := range map[string]int{
		`"join":{"type":"full",` + mirrored + `},"filter":"1 / (left.k ?? 0) / (right.k ?? 0) > 0"`: 5000,
		`"join":{"type":"anti",` + mirrored + `},"filter":"1 / (k - 1) > 0"`:                        0,
		withStage(`"source":{"topic":"in","table":{"key":"k"}}`):                                    5000,
		withStage(`"source":{"query":"all","table":{"key":"k"}}`):                                   5000,
		withStage(`"source":ROWS,"aggregate":{"v":"max(v)"}`):                                       5000,
		withStage(`"source":ROWS,"top":{"by":"-v","n":1}`):                                          5000,
	} {
		p := planOnce(t, b, fields+`,"aggregate":{"n":"count()"}`)
		rows, err := runOnce(t.Context(), b, p, Options{BatchRows: 300})
		if err != nil {
			t.Errorf("%s: %v", fields, err)
		}
		querytest.WantRows(t, fields, rows, fmt.Sprintf(`{"n":%d}`, want))
	}
}

// The group of a ends with two rows, begins again, and then has too few.
func TestOnceWithdrawsAGroupThatBeginsAgain(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{
		`{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`, `{"t":3,"k":"b"}`, `{"t":4,"k":"b"}`, `{"t":50,"k":"c"}`, `{"t":99,"k":"a"}`,
	})
	const groups = `"source":{"topic":"in","event_time":"t"},"group_by":["k"],"ttl":10,"aggregate":{"n":"count()"},` +
		`"having":"n >= 2","emit":"changes"`
	p := planOnce(t, b, `"with":{"s":{`+groups+`}},"source":{"query":"s"},"select":{"k":"k"}`)
	for _, batchRows := range []int{1, 100} {
		rows, err := runOnce(t.Context(), b, p, Options{BatchRows: batchRows})
		if err != nil {
			t.Error(err)
		}
		querytest.WantRows(t, "the groups", rows, `{"k":"b"}`)
	}
}

func TestOnceStoresNoPairs(t *testing.T) {
	t.Parallel()
	b, small := querytest.Bus(t, eachNumber(`{"v":%d}`, 300)), Options{StateLimit: 300 << 10}
	const pairs = `"join":[{` + onAnything + `,"left":ROWS,"right":ROWS},{"as":"third","on":[["left.v","v"]],"right":ROWS}]`
	rows, err := runOnce(t.Context(), b, planOnce(t, b, pairs+`,"aggregate":{"n":"count()","m":"max(left.v * 300 + right.v)"}`), small)
	querytest.WantRows(t, "the count", rows, `{"n":90000,"m":89999}`)
	if err != nil {
		t.Error(err)
	}
	rows, err = runOnce(t.Context(), b, planOnce(t, b, pairs+`,"select":{"a":"left.v","b":"right.v"}`), small)
	slices.Sort(rows)
	if err != nil || len(rows) != 90000 || len(slices.Compact(rows)) != 90000 {
		t.Errorf("%d pairs in several epochs: %v", len(rows), err)
	}
	_, err = runOnce(t.Context(), b, planOnce(t, b, crossJoin+`,"group_by":["left.v","right.v","third.v"]`), small)
	if f := fault.As(err); f == nil || f.Code != statebudget.CodeStateLimit {
		t.Errorf("a group for each pair gives %v", err)
	}
}

// impatient is a context that ends when it has been asked often enough.
type impatient struct {
	context.Context
	cancel func()
	left   atomic.Int64
}

func (c *impatient) Err() error {
	if c.left.Add(-1) == 0 {
		c.cancel()
	}
	return c.Context.Err()
}

func TestOnceStopsInAJoinWithoutRows(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, eachNumber(`{"v":%d}`, 4000))
	ctx := &impatient{}
	ctx.Context, ctx.cancel = context.WithCancel(t.Context())
	ctx.left.Store(80)
	p := planOnce(t, b, `"join":{`+onAnything+`,"left":ROWS,"right":ROWS,"filter":"left.v + right.v < 0"},"select":{"v":"left.v"}`)
	if _, err := runOnce(ctx, b, p, Options{}); !errors.Is(err, context.Canceled) {
		t.Errorf("the run ends with %v", err)
	}
}

// compareRefusalsOnce is like compareRefusals for the operators of plan.Plan.Once.
func compareRefusalsOnce(t *testing.T, refused map[string]bool) {
	fields := refusalParts.Replace(`"with":{"s":{"source":TABLE_X,"group_by":["id","k"],"aggregate":{"v":"count()"}}},` +
		`"join":{"type":"full",ON,"left":{"query":"s"},"right":TABLE_Y},"select":PAIR`)
	refuseOnceAfter(t, refused, fields, "hashjoin.Join", "stages.Final")
	refuseOnceAfter(t, refused, `"source":{"topic":"x"},"group_by":["k"],"aggregate":{"n":"count()"},"max_disk_bytes":"1GiB"`,
		"windows.Whole")
}

func refuseOnceAfter(t *testing.T, refused map[string]bool, fields string, operators ...string) {
	var want []string
	for _, after := range append([]string{""}, operators...) {
		b, random := fakebus.New(), rand.New(rand.NewPCG(1, 0))
		for _, topic := range []string{"x", "y"} {
			if err := errors.Join(b.CreateTopic(topic, 1), b.AppendBlock(topic, 0, refusalRecords(random, 0))); err != nil {
				t.Fatal(err)
			}
		}
		j := NewJob(Config{
			ID: "q", Shard: fakebus.DataShard, Plan: planOnce(t, b, fields), Topics: b, Docs: b, Clock: querytest.Clock{}, Transient: true,
		})
		f := &refuser{job: j, refusing: map[int]bool{}}
		onceBuilt(j, func(op dataflow.Operator) dataflow.Operator {
			if strings.TrimPrefix(fmt.Sprintf("%T", op), "*") != after {
				return nil
			}
			return f
		})
		err := j.Run(t.Context())
		written, lost := querytest.WrittenBy(b, "q")
		if err != nil || lost != nil {
			t.Fatal(err, lost)
		}
		refused[after] = f.refusals > 0
		if after == "" {
			want = stringsOf(written.Results)
		}
		querytest.WantRows(t, "with refusals after "+after, written.Results, want...)
	}
}

func BenchmarkOnce(b *testing.B) {
	for _, c := range []struct {
		name, fields string
		records      int
	}{
		{"constant", `"source":{"values":[{"v":1}]}`, 0},
		{"stream", `"source":{"topic":"in"},"filter":"v > 1"`, 10},
		{"table", `"source":{"topic":"in","table":{"key":"v"}},"top":{"by":"v","n":3}`, 10},
		{"groups of a join", `"join":{"on":[["v","v"]],"left":ROWS,"right":ROWS},"group_by":["left.v"],"aggregate":{"n":"count()"}`, 10},
		{"million pairs", crossJoin + `,"aggregate":{"n":"count()"}`, 100},
	} {
		b.Run(c.name, func(b *testing.B) {
			topics := querytest.Bus(b, eachNumber(`{"v":%d}`, c.records))
			p := planOnce(b, topics, c.fields)
			for b.ReportAllocs(); b.Loop(); {
				if _, err := runOnce(b.Context(), topics, p, Options{}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
