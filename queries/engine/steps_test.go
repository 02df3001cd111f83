package engine

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"leat/queries/querytest"
	"leat/queries/stored/checkpoint"
)

// stepsOf lists what does not depend on how a job was run: the rows and the watermark of each step.
func stepsOf(t Trial) (list []string) {
	for name, s := range t.Steps {
		text := fmt.Sprintf("%s %d>%d", name, s.RowsIn, s.RowsOut)
		if s.Watermark != nil {
			text += fmt.Sprintf(" @%d", *s.Watermark)
		}
		list = append(list, text)
	}
	slices.Sort(list)
	return list
}

func TestStepsCountRows(t *testing.T) {
	t.Parallel()
	records := []string{
		`{"t":1,"k":"a","v":1,"on":[1,2,3]}`, `{"t":2,"k":"a","v":9,"on":[1]}`, `{"t":3,"k":"b","v":1,"on":[]}`,
		`{"t":25,"k":"b","v":2,"on":[4]}`, `{"t":4,"k":"b","v":2,"on":[5]}`, `broken`,
	}
	for _, c := range []struct {
		spec string
		want []string
	}{
		{`{"name":"q","source":{"topic":"in","until":"end"}}`, []string{"results 5>5 @0", "source 6>5 @0"}},
		{
			`{"name":"q","source":{"topic":"in","event_time":"t","max_out_of_orderness":"0s","until":"end"},"filter":"v < 9","group_by":["k"],
			"window":{"tumbling":10},"aggregate":{"n":"count()"},"having":"k == \"a\" or window_start > 0",
			"select":{"k":"k"}}`,
			[]string{
				"filter 5>4 @25", "having 3>2 @25", "results 2>2 @25", "select 2>2 @25", "source 6>5 @25", "window 4>3 @25",
			},
		},
		{
			`{"name":"q","source":{"topic":"in","event_time":"t","max_out_of_orderness":"0s","until":"end","unnest":{"path":"on","as":"one"}},
			"group_by":["k"],"window":{"tumbling":10},"aggregate":{"n":"count()"},"top":{"by":"-n","n":1}}`,
			[]string{"results 2>2 @25", "source 6>6 @25", "top 2>2 @25", "window 6>2 @25"},
		},
		{
			`{"name":"q","join":{"on":[["k","k"]],"window":{"within":1},"left":{"topic":"in","event_time":"t","max_out_of_orderness":"0s","until":"end"},
			"right":{"topic":"in","event_time":"t","max_out_of_orderness":"0s","until":"end"}},"filter":"left.v == right.v"}`,
			[]string{"filter 6>4 @25", "join 10>6 @25", "left 6>5 @25", "results 4>4 @25", "right 6>5 @25", "select 4>4 @25"},
		},
	} {
		got := runTrial(t, querytest.Bus(t, records), c.spec, Options{BatchRows: 2})
		if got := stepsOf(got); !slices.Equal(got, c.want) {
			t.Errorf("%s:\n%q, want\n%q", c.spec, got, c.want)
		}
	}
}

// steadyClock goes on by a millisecond whenever it is read.
type steadyClock struct {
	querytest.Clock
	now *time.Time
}

func (c steadyClock) Now() time.Time {
	*c.now = c.now.Add(time.Millisecond)
	return *c.now
}

func TestBusyTimeDecays(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"a":1}`})
	c := trialConfig(b, querytest.Plan(t, b, `{"name":"q","source":{"topic":"in","until":"end"}}`), Options{Workers: 1})
	now := time.UnixMilli(0)
	c.Clock = steadyClock{now: &now}
	if _, err := RunTrial(t.Context(), c, nil); err != nil {
		t.Fatal(err)
	}
	saved, _, err := checkpoint.Load(b, c.Shard, c.ID)
	if err != nil {
		t.Fatal(err)
	}
	at := time.UnixMilli(saved.MeasuredMs)
	busy, soon, later := saved.BusyAt(at, "source"), saved.BusyAt(at.Add(10*time.Second)), saved.BusyAt(at.Add(time.Hour))
	if all := saved.BusyAt(at); busy <= 0 || all <= busy || all > 1 || soon <= 0 || soon > all/2 || later != 0 {
		t.Errorf("the source is busy for %v of the time, all steps for %v, soon %v, later %v", busy, all, soon, later)
	}
}
