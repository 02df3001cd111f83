package queries

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/manage/change"
	"leat/queries/querytest"
)

// describeDryRun returns the parts of an assessment in one line.
func describeDryRun(a change.Assessment) string {
	var parts []string
	for _, c := range a.Changes {
		parts = append(parts, fmt.Sprint(c.At, " ", c.State))
	}
	for label, texts := range map[string][]string{"loses": a.Loses, "repeats": a.Repeats} {
		for _, text := range texts {
			parts = append(parts, label+": "+text)
		}
	}
	for _, d := range a.Dependents {
		parts = append(parts, fmt.Sprint("query ", d.Query, " ", d.State))
	}
	slices.Sort(parts)
	return strings.Join(parts, "; ")
}

type dryRunCase struct {
	from, to     string
	how          change.Method
	trimmed      bool
	reader       string // the members of a query that reads the changed one
	want, refuse string
}

// TestDryRun: a dry run stores nothing, and predicts the error of the change itself.
func TestDryRun(t *testing.T) {
	t.Parallel()
	const (
		total   = `"source":{"topic":"in"},"aggregate":{"n":"count()"%s},"emit":"changes","max_state_bytes":"1MiB"%s`
		alert   = `"source":{"topic":"in"},"sink":{"topic":"out"},"filter":`
		counts  = `"source":{"query":"q"},"select":{"count":"n"}`
		expired = `the first records of topic "in" have expired or been deleted`
		again   = "repeats: its results would get all rows again, after the present ones"
	)
	plain, summed := fmt.Sprintf(total, "", ""), fmt.Sprintf(total, `,"s":"sum(t)"`, "")
	grouped := fmt.Sprintf(total, "", `,"group_by":["k"]`)
	for name, c := range map[string]dryRunCase{
		"unchanged": {from: plain, to: plain, how: change.ByReplace},
		"aggregate": {from: plain, to: summed, how: change.ByEdit, trimmed: true,
			want: "/aggregate/s kept"},
		"key": {from: plain, to: grouped, how: change.ByEdit, want: "/group_by needs_rebuild", refuse: "state_incompatible"},
		"key of expired records": {from: plain, to: grouped, how: change.ByReplace, trimmed: true, refuse: "rows_lost",
			want: "/group_by needs_rebuild; loses: " + expired},
		"rebuilt alert": {from: alert + `"t > 0"`, to: alert + `"t > 1"`, how: change.ByRebuild, refuse: "rows_lost",
			want: "/filter needs_rebuild; " + again + "; repeats: its sink appends rows, and would get all of them a second time"},
		"replaced alert": {from: alert + `"t > 0"`, to: alert + `"t > 1"`, how: change.ByReplace, want: "/filter needs_rebuild"},
		"edit with a reader": {from: plain, to: summed, how: change.ByEdit, reader: counts,
			want: "/aggregate/s kept; query reader kept"},
		"rebuild with a reader": {from: plain, to: summed, how: change.ByRebuild, reader: counts,
			want: "/aggregate/s needs_rebuild; query reader needs_rebuild; " + again},
		"chosen edit":        {from: alert + `"t > 0"`, to: alert + `"t > 1"`, want: "/filter kept"},
		"chosen replacement": {from: plain, to: summed, reader: counts, want: "/aggregate/s needs_rebuild; query reader needs_rebuild"},
		"chosen refusal": {from: plain, to: summed, trimmed: true, refuse: "rows_lost",
			want: "/aggregate/s needs_rebuild; loses: " + expired},
	} {
		c.start(t, name)
	}
}

// TestSeams: if the two specs write their rows at different times, a replacement says so. A sink without a key misses or
// repeats a row only with consent.
func TestSeams(t *testing.T) {
	t.Parallel()
	const (
		windows = `"source":{"topic":"in","event_time":"t","max_out_of_orderness":0},"aggregate":{"n":"count()"},"window":`
		sink    = `,"sink":{"topic":"out"}`
		seam    = "at the present watermark, its results and sinks without a key would get "
	)
	const timed = `{"topic":"in","event_time":"t","max_out_of_orderness":0}`
	silence := func(wait string) string {
		return `"source":` + timed + `,"pattern":{"by":["k"],"for":"` + wait + `","steps":[{}]}`
	}
	joined := func(kind, window string) string {
		return `"join":{"left":` + timed + `,"right":` + timed + `,"on":[["k","t"]],"type":"` + kind + `","window":` + window + `}`
	}
	const passes, twice, missed = "when the watermark passes it", "get the latest rows twice", "miss the latest rows"
	past := func(wait string) string { return "when the watermark is " + wait + " past it" }
	released := func(before, after string) string {
		return "the old spec writes a row " + before + ", and the new one " + after +
			", so its results and sinks without a key may "
	}
	const counted = `,"aggregate":{"n":"count()"},"window":{"tumbling":"1m"}`
	for name, c := range map[string]dryRunCase{
		"longer window": {from: windows + `{"tumbling":"10s"}`, to: windows + `{"tumbling":"1m"}`, how: change.ByReplace,
			want: "/window/tumbling needs_rebuild; repeats: " + seam +
				"the time from 1970-01-01T00:01:00Z to 1970-01-01T00:01:30Z in an old and in a new window"},
		"shorter window": {from: windows + `{"tumbling":"1m"}`, to: windows + `{"tumbling":"10s"}`, how: change.ByReplace,
			want: "/window/tumbling needs_rebuild; loses: " + seam +
				"no window for the time from 1970-01-01T00:01:00Z to 1970-01-01T00:01:30Z"},
		"windows that end together": {from: windows + `{"tumbling":"30s"}`, to: windows + `{"tumbling":"10s"}`,
			how: change.ByReplace, want: "/window/tumbling needs_rebuild"},
		"windows that end together before a sink": {from: windows + `{"tumbling":"30s"}` + sink,
			to: windows + `{"tumbling":"10s"}` + sink, refuse: "rows_lost", want: "/window/tumbling needs_rebuild; " +
				"loses: the windows change, so its results and sinks without a key may skip a period or get it twice"},
		"longer for": {from: silence("1m"), to: silence("2m"), how: change.ByReplace,
			want: "/pattern/for needs_rebuild; repeats: " + released(past("1m"), past("2m")) + twice},
		"shorter for": {from: silence("2m"), to: silence("1m"), how: change.ByReplace,
			want: "/pattern/for needs_rebuild; loses: " + released(past("2m"), past("1m")) + missed},
		"longer for before the sink of a reader": {from: silence("1m"), to: silence("2m"), how: change.ByReplace,
			reader: `"source":{"query":"q"}` + sink, refuse: "rows_lost",
			want: "/pattern/for needs_rebuild; query reader needs_rebuild; repeats: " + released(past("1m"), past("2m")) + twice},
		"edited for": {from: silence("2m"), to: silence("1m"), how: change.ByEdit, want: "/pattern/for kept"},
		"reach of an anti join": {from: joined("anti", `{"within":"1m"}`), to: joined("anti", `{"within":"2m"}`),
			how: change.ByReplace, want: "/join/window/within needs_rebuild; repeats: " + released(past("1m"), past("2m")) + twice},
		"reach of an inner join": {from: joined("inner", `{"within":"1m"}`), to: joined("inner", `{"within":"2m"}`),
			how: change.ByReplace, want: "/join/window/within needs_rebuild"},
		"type of a join": {from: joined("left", `{"within":"1m"}`), to: joined("inner", `{"within":"1m"}`),
			how: change.ByReplace, want: "/join/type needs_rebuild"},
		"inner join becomes outer": {from: joined("inner", `{"within":"1m"}`) + sink,
			to: joined("full", `{"within":"1m"}`) + sink, how: change.ByReplace, want: "/join/type needs_rebuild"},
		"inner join becomes semi": {from: joined("inner", `{"within":"1m"}`), to: joined("semi", `{"within":"1m"}`),
			how: change.ByReplace, want: "/join/type needs_rebuild; repeats: " + released(passes, past("1m")) + twice},
		"type of a join before windows": {from: joined("left", `{"within":"1m"}`) + counted,
			to: joined("inner", `{"within":"1m"}`) + counted, how: change.ByReplace,
			want: "/join/type needs_rebuild; loses: " + released(past("1m"), passes) + missed},
		"step that waits": {from: `"source":` + timed, to: `"source":` + timed + `,"distinct":{"by":["k"],"within":"1h"}`,
			how: change.ByReplace, want: "/distinct needs_rebuild; repeats: " + released("at once", passes) + twice},
		"changes of windows": {from: windows + `{"tumbling":"1m"}`, to: windows + `{"tumbling":"1m"},"emit":"changes"`,
			how: change.ByReplace, want: "/emit needs_rebuild"},
		"event time": {from: silence("1m"), to: strings.Replace(silence("1m"), `"t"`, `"t + k"`, 1), how: change.ByReplace,
			want: "/source/event_time needs_rebuild; repeats: the event time or its watermark changes, so its results and sinks without a key " +
				"may miss the latest records or get them twice"},
		"window of a join": {from: joined("inner", `{"tumbling":"1m"}`), to: joined("inner", `{"tumbling":"10s"}`),
			how: change.ByReplace, want: "/join/window/tumbling needs_rebuild; loses: " + seam +
				"no window for the time from 1970-01-01T00:01:00Z to 1970-01-01T00:01:30Z"},
	} {
		c.start(t, name)
		if strings.Contains(c.want, "sinks without a key") && !strings.Contains(c.to, sink) {
			c.from, c.to, c.refuse = c.from+sink, c.to+sink, "rows_lost"
			c.start(t, name+" with a sink")
		}
	}
}

func (c dryRunCase) start(t *testing.T, name string) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, c.run)
	})
}

func (c dryRunCase) run(t *testing.T) {
	b := querytest.Bus(t, []string{`{"t":5000,"k":1}`, `{"t":95000,"k":2}`})
	m := startManager(t, b, "node", func(c *manage.ManagerConfig) { c.Sinks = b.Sinks() })
	defer m.stop()
	m.create(named("q", c.from))
	if c.reader != "" {
		m.create(named("reader", c.reader))
	}
	time.Sleep(5 * time.Second)
	if c.trimmed {
		if err := b.Trim("in", 0, 1); err != nil {
			t.Fatal(err)
		}
	}
	before, _ := b.Docs(bus.MetaShard, "")
	next := []byte(named("q", c.to))
	a, _, err := m.Changes.Assess(t.Context(), c.how, next)
	if got := describeDryRun(a); err != nil || got != c.want {
		t.Errorf("got %s, %v\nwant %s", got, err, c.want)
	}
	if after, _ := b.Docs(bus.MetaShard, ""); fmt.Sprint(after) != fmt.Sprint(before) {
		t.Error("the dry run has changed the metadata")
	}
	made, err := m.Changes.Change(t.Context(), c.how, next)
	if made.Method != a.Method {
		t.Errorf("the dry run has the method %q, and the change %q", a.Method, made.Method)
	}
	warnings := made.Warnings
	for _, loss := range slices.Concat(a.Loses, a.Repeats) {
		if c.how == change.ByReplace && err == nil && !strings.Contains(strings.Join(warnings, "\n"), loss) {
			t.Errorf("the replacement has the warnings %q, and lacks %q", warnings, loss)
		}
	}
	if c.refuse == "" && (err != nil || a.Refusal != nil) || c.refuse != "" &&
		(a.Refusal == nil || *a.Refusal != change.Refusal{Code: c.refuse, Message: fault.As(err).Error()}) {
		t.Errorf("the dry run has predicted %+v, and the change gets %v; want %q", a.Refusal, err, c.refuse)
	}
}

// TestReplaceWarnsOfKeptKeys: only a view tells a sink which keys to delete.
func TestReplaceWarnsOfKeptKeys(t *testing.T) {
	t.Parallel()
	const events, totals = `"select":{"id":"id"}`, `"group_by":["id"],"aggregate":{"n":"count()"}` + keepsGroups
	for _, c := range []struct {
		members, from, to string
		warns             bool
	}{
		{events, `"kv":"out"`, `"kv":"out"`, true},
		{events, `"kv":"out"`, `"kv":"other"`, false},
		{events, `"topic":"out"`, `"topic":"out"`, false},
		{totals, `"kv":"out"`, `"kv":"out"`, false},
	} {
		inBubble(t, kvTarget, func(s *swept) {
			with := func(filter, target string) string {
				return named("q", `"source":{"topic":"in"},"filter":"`+filter+`","sink":{`+target+`,"key":"id"},`+c.members)
			}
			s.put(1, 1, 2, 2)
			s.create(with("v > 0", c.from))
			s.quiet()
			next := []byte(with("v > 1", c.to))
			_, predicted, err := s.Changes.Assess(t.Context(), change.ByReplace, next)
			s.must(err)
			_, warnings, _, err := s.Changes.Replace(t.Context(), next)
			s.must(err)
			for _, got := range []string{fmt.Sprint(predicted), fmt.Sprint(warnings)} {
				if strings.Contains(got, "keeps the keys that only the old spec") != c.warns {
					t.Errorf("%+v: %s", c, got)
				}
			}
		})
	}
}
