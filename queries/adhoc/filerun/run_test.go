package filerun

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/queries/engine"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// stillClock stands still.
type stillClock struct{}

func (stillClock) Now() time.Time                       { return time.UnixMilli(0) }
func (stillClock) After(time.Duration) <-chan time.Time { return nil }

// input is one from memory.
func input(topic, text string) Input {
	return Input{Topic: topic, Open: func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(text)), nil }}
}

// collected is what a run has put out.
type collected struct {
	rows, late, dead []string
	counts           checkpoint.RowCounts
}

func (c *collected) output() engine.Output {
	keep := func(into *[]string) func([]byte) error {
		return func(row []byte) error {
			*into = append(*into, string(row))
			return nil
		}
	}
	return engine.Output{Results: keep(&c.rows), Late: keep(&c.late), DeadLetters: keep(&c.dead)}
}

func runOver(ctx context.Context, spec string, partitions int32, inputs ...Input) (collected, error) {
	var c collected
	var err error
	c.counts, err = Run(ctx, Config{
		Spec: []byte(spec), Inputs: inputs, Partitions: partitions, AppendMs: 1000, Clock: stillClock{}, Output: c.output(),
		Options: engine.Options{LeadBytes: 1}, // what lags behind is read first, and waited for
	})
	return c, err
}

// overLog is the same query over the same lines in a log.
func overLog(t *testing.T, spec string, partitions int32, lines []string) collected {
	t.Helper()
	b := fakebus.New()
	b.SetTime(1000)
	if err := b.CreateTopic("in", partitions); err != nil {
		t.Fatal(err)
	}
	for i, line := range lines {
		if err := b.Append("in", int32(i)%partitions, []byte(line)); err != nil {
			t.Fatal(err)
		}
	}
	plan, _, problems := plan.Names{Topics: b}.Compile(t.Context(), []byte(spec))
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	plan.Sources[0].UntilEnd = true
	err := engine.NewJob(engine.Config{
		ID: "q", Owner: "q", Shard: fakebus.DataShard, Plan: plan, Topics: b, Docs: b, Clock: stillClock{},
	}).Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	written, err := querytest.WrittenBy(b, "q")
	if err != nil {
		t.Fatal(err)
	}
	saved, _, err := checkpoint.Load(b, fakebus.DataShard, "q")
	if err != nil {
		t.Fatal(err)
	}
	c := collected{counts: saved.Rows}
	for _, row := range written.Results {
		c.rows = append(c.rows, string(row))
	}
	for _, row := range written.Late {
		c.late = append(c.late, string(row))
	}
	for _, row := range written.DeadLetters {
		c.dead = append(c.dead, string(row))
	}
	return c
}

// TestRunAgainstLog: a file gives the same rows as a topic with the same lines. With several partitions, the order of
// rows without windows may differ.
func TestRunAgainstLog(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	lines := make([]string, 8_000)
	for i := range lines {
		lines[i] = fmt.Sprintf(`{"t":%d,"k":"k%d","v":%d}`, i/2+r.IntN(40), r.IntN(9), r.IntN(100))
		if r.IntN(500) == 0 {
			lines[i] = fmt.Sprintf("broken %d", i)
		}
	}
	text := strings.Join(lines, "\n")
	for _, spec := range []string{
		`{"name":"q","source":{"topic":"in","event_time":"t","max_out_of_orderness":20},
		"group_by":["k"],"window":{"tumbling":10},"aggregate":{"n":"count()","v":"sum(v)"}}`,
		`{"name":"q","source":{"topic":"in"},"group_by":["k"],"window":{"tumbling":"1s"},"aggregate":{"v":"collect(t % 7)"},"having":"k != \"k3\""}`,
		`{"name":"q","source":{"topic":"in","event_time":"t"},"filter":"v > 30","select":{"v":"100 / (v - 50)"}}`,
	} {
		for _, partitions := range []int32{1, 3} {
			want := overLog(t, spec, partitions, lines)
			got, err := runOver(t.Context(), spec, partitions, input("in", text))
			if err != nil {
				t.Fatal(err)
			}
			if got.counts != want.counts || got.counts.In != int64(len(lines)) || len(got.rows) == 0 {
				t.Errorf("counts %+v, want %+v", got.counts, want.counts)
			}
			for _, logs := range [][2]*[]string{{&got.rows, &want.rows}, {&got.late, &want.late}, {&got.dead, &want.dead}} {
				if partitions > 1 && (logs[0] != &got.rows || !strings.Contains(spec, "window")) {
					slices.Sort(*logs[0])
					slices.Sort(*logs[1])
				}
				if !slices.Equal(*logs[0], *logs[1]) {
					t.Errorf("%d partitions: %d rows differ from the %d there should be of\n%s", partitions, len(*logs[0]), len(*logs[1]), spec)
				}
			}
		}
	}
}

// TestRowsOfFilesAreLateOnlyWithConsent: without a stated delay, the order of the lines does not matter.
func TestRowsOfFilesAreLateOnlyWithConsent(t *testing.T) {
	t.Parallel()
	const windows = `,"window":{"tumbling":10},"aggregate":{"n":"count()"}`
	const table = `"sql":"SELECT count(*) AS n FROM tumble(\"in\", t, '10ms') GROUP BY window_start",` +
		`"tables":{"in":{"columns":{"t":"bigint"},"event_time":"t"`
	for members, late := range map[string]int64{
		`"source":{"topic":"in","event_time":"t"}` + windows:                             0,
		`"source":{"topic":"in","event_time":"t"},"distinct":{"by":["t"],"within":"1s"}`: 0,
		table + `}}`:                             0,
		table + `,"max_out_of_orderness":"0s"}}`: 1,
		`"source":{"topic":"in","event_time":"t","max_out_of_orderness":"0s"}` + windows: 1,
		`"source":{"topic":"in","event_time":"t"},"allowed_lateness":"0s"` + windows:     1,
	} {
		got, err := runOver(t.Context(), `{"name":"q",`+members+"}", 1, input("in", `{"t":9}`+"\n"+`{"t":10}`+"\n"+`{"t":8}`))
		if err != nil || got.counts.Late != late || got.counts.Used != 3-late {
			t.Errorf("%s: %+v, %v", members, got.counts, err)
		}
	}
}

const plain = `{"name":"q","source":{"topic":"in"}}`

func TestRunRefuses(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		spec   string
		inputs []Input
		code   string
	}{
		{`{"name":"q"`, []Input{input("", "")}, "invalid_query"},
		{`{"name":"q","source":{"topic":"in"},"fliter":1}`, []Input{input("", "")}, "invalid_query"},
		{`{"name":"q","source":{"topic":"in","event_time":"a..b"}}`, []Input{input("", "")}, "invalid_query"},
		{plain, nil, CodeInvalidInput},
		{plain, []Input{input("other", "")}, CodeInvalidInput},
		{plain, []Input{input("", ""), input("in", "")}, CodeInvalidInput},
	} {
		_, err := runOver(t.Context(), c.spec, 1, c.inputs...)
		f := fault.As(err)
		if f == nil || f.Code != c.code || (len(Problems(err)) > 0) != (c.code == "invalid_query") {
			t.Errorf("%s with %d inputs: %v", c.spec, len(c.inputs), err)
		}
	}
	if _, err := runOver(t.Context(), plain, 300, input("", "")); fault.KindOf(err) != fault.Invalid {
		t.Errorf("300 partitions: %v", err)
	}
}

// TestRunBrokenFile: the records before an invalid one count, and the error names its place.
func TestRunBrokenFile(t *testing.T) {
	t.Parallel()
	gone := errors.New("no such file")
	_, err := runOver(t.Context(), plain, 1, Input{Open: func() (io.ReadCloser, error) { return nil, gone }})
	if !errors.Is(err, gone) {
		t.Errorf("a file that is not there: %v", err)
	}
	whole := zip(t, strings.Repeat("{}\n", 10))
	_, err = runOver(t.Context(), plain, 1, Input{Open: func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(whole[:len(whole)-8])), nil
	}})
	if err == nil || err.Error() != `read the input of topic "in": line 11: the gzip file is truncated` {
		t.Errorf("a file that is cut off: %v", err)
	}
}

// TestRunManyDeadLetters: a run reads each record once, even if there are more dead letters than fit in an epoch.
func TestRunManyDeadLetters(t *testing.T) {
	t.Parallel()
	const rows, spec = 60_000, `{"name":"q","source":{"topic":"in"},"window":{"tumbling":"1h"},"aggregate":{"n":"count()"}}`
	counts, err := Run(t.Context(), Config{
		Spec: []byte(spec), Inputs: []Input{input("in", strings.Repeat("{\"a\":1\n", rows))}, Clock: stillClock{},
		Options: engine.Options{Workers: 2, Backlog: 1},
	})
	if err != nil || counts.DeadLettered != rows {
		t.Errorf("%+v, %v", counts, err)
	}
}

// TestRunInterrupted: a run ends with its context, even while a read of the file blocks.
func TestRunInterrupted(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	in, out := io.Pipe()
	defer out.Close()
	var c collected
	output := c.output()
	output.Results = func([]byte) error {
		cancel()
		return nil
	}
	go func() { _, _ = io.WriteString(out, "{}\n") }()
	counts, err := Run(ctx, Config{
		Spec: []byte(plain), Inputs: []Input{{Open: func() (io.ReadCloser, error) { return in, nil }}}, Clock: stillClock{}, Output: output,
	})
	if !errors.Is(err, context.Canceled) || counts.In != 1 {
		t.Errorf("%v, %+v", err, counts)
	}
}

// TestRunOverSlowTable: the rows of a table are processed while it is being written.
func TestRunOverSlowTable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		in, out := io.Pipe()
		rows := make(chan string)
		var c collected
		output := c.output()
		output.Results = func(row []byte) error {
			rows <- string(row)
			return nil
		}
		ended := make(chan error)
		go func() {
			_, err := Run(t.Context(), Config{
				Spec: []byte(plain), Inputs: []Input{{Open: func() (io.ReadCloser, error) { return in, nil }}}, Clock: stillClock{}, Output: output,
			})
			ended <- err
		}()
		for _, line := range []string{"a,b\n1,x\n", "2,y\n", "3,z\n"} {
			if _, err := io.WriteString(out, line); err != nil {
				t.Fatal(err)
			}
			if row := <-rows; !strings.Contains(row, line[len(line)-2:len(line)-1]) {
				t.Errorf("%q gives %s", line, row)
			}
		}
		out.Close()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}
