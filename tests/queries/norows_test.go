package queries

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/queries/manage"
	"leat/queries/querytest"
)

// noRowsCase is a query without a next row. An @ in its sources marks where the advised options go.
type noRowsCase struct {
	spec         string
	writer       string     // the spec of a query "w" that is created first
	records      [][]string // by partition
	before       func(m *managed)
	reason, says string
	// follow does what the advice says. After that, the query has to write a row.
	follow func(m *managed, spec, advice string)
}

// adding returns an action that adds options to the sources. It checks that the advice names these options and the
// command.
func adding(members, command string) func(*managed, string, string) {
	return func(m *managed, spec, advice string) {
		m.t.Helper()
		named, _, _ := strings.Cut(members, "|") // what follows is a value that the advice leaves to the user
		if !strings.Contains(advice, named) || !strings.Contains(advice, command) {
			m.t.Errorf("the advice lacks %s or %s: %s", named, command, advice)
		}
		change := m.edit
		switch command {
		case rebuildQ:
			change = m.rebuild
		case replaceQ:
			change = m.startReplacing
		}
		if _, err := change(strings.ReplaceAll(spec, "@", ","+strings.ReplaceAll(members, "|", ""))); err != nil {
			m.t.Fatal(err)
		}
	}
}

// replacing returns an action that rebuilds the query with a part of its spec replaced.
func replacing(old, next string) func(*managed, string, string) {
	return func(m *managed, spec, advice string) {
		m.t.Helper()
		if _, err := m.rebuild(strings.NewReplacer(old, next, "@", "").Replace(spec)); err != nil ||
			!strings.Contains(advice, rebuildQ) {
			m.t.Errorf("%s: %v", advice, err)
		}
	}
}

func producing(record string) func(*managed, string, string) {
	return func(m *managed, _, _ string) { querytest.Append(m.t, m.bus, 0, record) }
}

func producingLater(m *managed) {
	time.Sleep(time.Second) // virtual time
	querytest.Append(m.t, m.bus, 0, at(2)...)
}

const editQ, replaceQ, rebuildQ = "PUT /queries/q?state=keep", "PUT /queries/q?state=replace", "PUT /queries/q?state=rebuild"

func at(times ...int64) (records []string) {
	for _, t := range times {
		records = append(records, fmt.Sprintf(`{"t":%d,"k":"a"}`, t))
	}
	return records
}

func noRowsCases() map[string]noRowsCase {
	const (
		now     = 946684800000 // when a bubble begins
		source  = `{"topic":"in","event_time":"t"@}`
		count   = `,"window":{"tumbling":"10s"},"aggregate":{"n":"count()"}}`
		windows = `{"name":"q","source":` + source + count
		plain   = `{"name":"q","source":{"topic":"in"@}}`
		join    = `{"name":"q","join":{"left":` + source + `,"right":` + source + `,"on":[["k","k"]],"window":{"within":"1s"}}}`
		stages  = `{"name":"q","with":{"s":{"source":` + source + count + `},"source":{"query":"s"}}`
		lag     = `{"name":"q","source":` + source + `,"lag":{"by":["k"],"values":{"b":"t"},"within":"1s"}}`
		pattern = `{"name":"q","source":` + source + `,"pattern":{"by":"k","for":"10s","steps":[{"when":"k == 'a'"}]}}`
		clock   = `"idle_timeout": "5s", "idle_advance": true`
	)
	type c = noRowsCase
	one := func(times ...int64) [][]string { return [][]string{at(times...)} }
	with := func(spec, members string) string { return strings.ReplaceAll(spec, "@", ","+members+"@") }
	end, wait := adding(`"until": "end"`, replaceQ), func(*managed, string, string) {}
	return map[string]c{
		"empty topic":  {spec: plain, records: one(), reason: "no_records", says: `topic "in"`, follow: producing(`{}`)},
		"all written":  {spec: plain, records: one(1), reason: "caught_up", follow: producing(`{}`)},
		"changes":      {spec: strings.Replace(windows, `"window"`, `"emit":"changes","window"`, 1), records: one(1), reason: "caught_up", follow: producing(at(2)[0])},
		"start":        {spec: with(plain, `"start":"latest"`), records: one(1), reason: "skipped", follow: replacing(`,"start":"latest"`, "")},
		"filter":       {spec: with(plain, `"filter":"k == 'b'"`), records: one(1), reason: "filtered", follow: replacing("'b'", "'a'")},
		"having":       {spec: with(strings.Replace(windows, `"window"`, `"having":"n > 5","window"`, 1), `"until":"end"`), records: one(1), reason: "filtered", follow: replacing("> 5", "> 0")},
		"dead letters": {spec: strings.Replace(windows, `"t"`, `"time"`, 1), records: one(1, 20000), reason: "dead_letters", says: "the first error is", follow: replacing(`"time"`, `"t"`)},
		"newer record": {spec: windows, records: one(1), reason: "watermark", says: "GET /queries/q/open", follow: producing(at(10000)[0])},
		"key types": {spec: strings.Replace(with(join, `"max_out_of_orderness":"0s"`), `["k","k"]`, `["k","t"]`, 1),
			records: [][]string{{`{"t":0}`}}, // without a key, so the query does not stop
			before:  func(m *managed) { settle(); querytest.Append(m.t, m.bus, 0, at(1, 100000)...) },
			reason:  "filtered", says: "left.k is string and right.t is number", follow: replacing(`["k","t"]`, `["k","k"]`)},
		"file":           {spec: windows, records: one(1), reason: "watermark", follow: end},
		"file, join":     {spec: join, records: one(1), reason: "watermark", says: "each source", follow: end},
		"file, stages":   {spec: stages, records: one(1), reason: "watermark", follow: end},
		"file, lag":      {spec: lag, records: one(1), reason: "watermark", follow: end},
		"disorder":       {spec: with(windows, `"max_out_of_orderness":"1h"`), records: one(1, 20000), reason: "watermark", says: "1h behind", follow: end},
		"live":           {spec: windows, records: one(now), reason: "watermark", follow: adding(`"max_delay": "5s"`, replaceQ)},
		"live, join":     {spec: join, records: one(now), reason: "watermark", follow: adding(`"max_delay": "5s"`, replaceQ)},
		"live, timeout":  {spec: with(windows, `"idle_timeout":"5s"`), records: one(now), reason: "watermark", follow: adding(`"idle_advance": true`, editQ)},
		"append time":    {spec: `{"name":"q","source":{"topic":"in"@}` + count, records: one(1), reason: "watermark", says: "no action is needed", follow: wait},
		"clock":          {spec: with(windows, clock), records: one(now), reason: "watermark", says: "no action is needed", follow: wait},
		"no partition":   {spec: windows, records: [][]string{at(1, 20000), nil}, reason: "partition", says: "partition 1", follow: adding(`"idle_timeout"|:"5s"`, editQ)},
		"slow partition": {spec: windows, records: [][]string{at(1), at(1, 20000)}, reason: "partition", says: "partition 0", follow: adding(`"idle_timeout"|:"5s"`, editQ)},
		"seconds":        {spec: with(windows, `"max_ahead":"36500d","event_time_unit":"ms"`), records: one(1700000000, 1700000020), reason: "time_unit", follow: replacing(`"ms"`, `"s"`)},
		"newest first": {spec: droppingLateRows(windows), records: one(90000, 20000, 1), reason: "late", follow: func(m *managed, _, advice string) {
			adding(`"max_out_of_orderness"|:"90s"`, rebuildQ)(m, windows, advice)
			querytest.Append(m.t, m.bus, 0, at(100000)...) // it closes only the window of the oldest row
		}},
		"wrong clock": {spec: droppingLateRows(with(windows, `"max_ahead":"36500d"`)), records: one(2*now, 1, 400000), reason: "late",
			says: "future", follow: func(m *managed, _, advice string) {
				adding(`"max_ahead": "5m"|,"max_out_of_orderness": "5m"`, rebuildQ)(m, windows, advice)
			}},
		"paused": {spec: plain, records: one(), reason: "paused", says: "POST /queries/q/resume",
			before: func(m *managed) { m.must(m.Changes.Pause); querytest.Append(m.t, m.bus, 0, `{}`) },
			follow: func(m *managed, _, _ string) { m.must(m.Changes.Resume) }},
		"failed": {spec: `{"name":"q","source":{"topic":"in"},"on_error":"stop"}`, records: [][]string{{`x`, `{}`}},
			reason: "failed", says: "not a JSON object", follow: func(m *managed, _, advice string) {
				adding(`|"filter":"true"`, replaceQ)(m, plain, advice)
			}},
		"rare changes": {spec: `{"name":"q","source":{"topic":"in"},"group_by":["k"],"aggregate":{"n":"count()"},` +
			`"max_disk_bytes":"1GiB","emit":{"changes":{"every":"20s"}}}`, records: one(1), reason: "emit", says: "20s",
			before: producingLater, follow: wait},
		"now": {spec: with(plain, `"filter":"t < now() - duration('15s')"`), records: one(now), reason: "now", follow: wait},

		"pattern, waiting row": {spec: pattern, records: one(1), reason: "watermark", follow: end},
		"pattern, attempt":     {spec: pattern, records: one(1, 2), reason: "no_match", follow: end},
		"pattern, typo": {spec: strings.Replace(pattern, "k ==", "kk ==", 1), records: one(1, 20000), reason: "no_match",
			says: `each "when"`, follow: replacing("kk ==", "k ==")},
		"pattern, append time": {spec: strings.Replace(pattern, `,"event_time":"t"`, "", 1), records: one(1),
			before: func(m *managed) { m.bus.Pass(1) }, reason: "no_match", says: "a match is certain", follow: wait},
		"reader": {spec: `{"name":"q","source":{"query":"w"}}`, writer: strings.NewReplacer(`"q"`, `"w"`, "@", "").Replace(windows),
			records: one(1), reason: "watermark", says: "PUT /queries/w?", follow: producing(at(10000)[0])},
	}
}

// TestWhyNoRows: every node says at once why a query has no next row, and a row comes when the advice is followed.
func TestWhyNoRows(t *testing.T) {
	t.Parallel()
	for name, tt := range noRowsCases() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := querytest.Bus(t, make([][]string, len(tt.records))...)
				b.SetTime(time.Now().UnixMilli())
				for p, records := range tt.records {
					querytest.Append(t, b, int32(p), records...)
				}
				leaders := &leadership{changed: make(chan struct{})}
				leaders.move("one")
				m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Leaders = nodeLeadership{leaders, "one"} })
				defer m.stop()
				other := startManager(t, b, "two", func(c *manage.ManagerConfig) { c.Leaders = nodeLeadership{leaders, "two"} })
				defer other.stop()
				if tt.writer != "" {
					m.create(tt.writer)
				}
				m.create(strings.ReplaceAll(tt.spec, "@", ""))
				if tt.before != nil {
					tt.before(m)
				}
				time.Sleep(6 * time.Second) // until the counts of a query without effect are committed
				before, why := m.status("q").Rows.Out, m.Status.WhyNoRows(t.Context(), "q")
				if why == nil || why.Reason != tt.reason || !strings.Contains(why.Message+why.Advice, tt.says) {
					t.Fatalf("the explanation is %+v", why)
				}
				if theirs := other.Status.WhyNoRows(t.Context(), "q"); theirs == nil || *theirs != *why {
					t.Errorf("another node says %+v", theirs)
				}
				tt.follow(m, tt.spec, why.Advice)
				for range 4 {
					time.Sleep(2 * time.Second)
					b.Pass(6000)
					time.Sleep(6 * time.Second)
				}
				if s := m.status("q"); s.Rows.Out <= before {
					t.Errorf("after %q the query is %s with %+v", why.Advice, s.State, s.Rows)
				}
			})
		})
	}
}
