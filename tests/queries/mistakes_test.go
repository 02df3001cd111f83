package queries

import (
	"strings"
	"testing"
	"testing/synctest"

	"leat/internal/loss"
	"leat/log"
	"leat/queries/querytest"
)

// TestWarningsAboutValues: mistakes that the records reveal are refused when a query is created, and are in the status of
// a query that was created before the records. Correct queries get no such warning.
func TestWarningsAboutValues(t *testing.T) {
	t.Parallel()
	const (
		in      = `{"topic":"in","idle_timeout":"1h"}`
		streams = `"join":{"left":` + in + `,"right":` + in + `,"window":{"within":"1s"},"on":`
		tables  = `"join":{"left":{"topic":"in","table":{"key":"n"}},"right":{"topic":"in","table":true},"on":`
		groups  = `"source":` + in + `,"group_by":["n"],"window":{"tumbling":"1s"},"aggregate":`
		never   = "never equal"
		nested  = "aggregates cannot be nested"
	)
	for members, want := range map[string]string{
		streams + `[["n","s"]]}`:                 `write string(n) on the left`,
		streams + `[["s","n"]]}`:                 `write string(n) on the right`,
		streams + `[["s","s"],["n","key()"]]}`:   never,
		streams + `[["header('id')","f"]]}`:      never,
		streams + `[["yes","n"]]}`:               never,
		streams + `[["n","f"]]}`:                 "",
		streams + `[["string(n)","s"]]}`:         "",
		streams + `[["either","s"]]}`:            "",
		streams + `[["nothing","s"],["n","n"]]}`: "",
		tables + `[["n","key()"]]}`:              never,
		tables + `[["string(n)","key()"]]}`:      "",
		`"join":{"left":` + in + `,"right":{"topic":"in","idle_timeout":"1h","table":{"ttl":"1d"}},"on":[["s","n"]]}`: never,
		`"join":[{"left":` + in + `,"right":` + in + `,"window":{"within":"1s"},"on":[["n","n"]]},` +
			`{"as":"third","right":` + in + `,"window":{"within":"1s"},"on":[["right.n","s"]]}]`: "write string(right.n)",

		streams + `[["n","n"]],"filter":"left.n == right.s"}`:         "write string(left.n)",
		streams + `[["n","n"]]},"filter":"left.key() == right.n"`:     "write string(right.n)",
		streams + `[["n","n"]],"filter":"string(left.n) == right.s"}`: "",
		streams + `[["n","n"]]},"filter":"left.n == right.f"`:         "",

		groups + `{"x":"avg(sum(n))"}`:                            nested,
		groups + `{"x":"max(2 * sum(n ?? 0))"}`:                   nested,
		groups + `{"x":"max_by(s, sum(f))"}`:                      nested,
		groups + `[{"fn":"avg","field":"sum(n)","as":"x"}]`:       "not an aggregate here",
		groups + `{"x":"last(f)"},"having":"sum(x) > 1"`:          nested,
		groups + `{"x":"count()"},"select":{"y":"sum(n)"}`:        nested,
		groups + `{"x":"avg(sum(list))"}`:                         "",
		groups + `{"x":"avg(sum(list, # * n))"}`:                  "",
		groups + `{"x":"last(list)"},"select":{"y":"sum(x)"}`:     "",
		groups + `{"x":"collect(f)"},"having":"sum(x) > 1"`:       "",
		`"source":` + in + `,"select":{"y":"sum(n)"}`:             `put the aggregate in "aggregate"`,
		streams + `[["n","n"]]},"select":{"y":"sum(right.n)"}`:    `put the aggregate in "aggregate"`,
		streams + `[["n","n"]]},"select":{"y":"sum(right.list)"}`: "",
	} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, nil)
			m := startManager(t, b, "one")
			defer m.stop()
			text := `{"name":"q",` + members + `}`
			m.create(text)
			querytest.Append(t, b, 0, `{"n":7,"f":7.0,"s":"7","yes":true,"either":7,"nothing":null,"list":[1]}`, `{"n":8,"either":"8"}`)
			answer, err := m.Changes.Validate(t.Context(), []byte(named("new", members)))
			if (err != nil) != (want != "") {
				t.Errorf("%s: the answer is %q, %v; want %q", members, answer, err, want)
			} else if err != nil {
				answer = []string{err.Error()}
			}
			settle()
			status := m.status("q")
			for where, warnings := range map[string][]string{"answer": answer, "status": append(status.Warnings, status.Error)} {
				warned := hasWarning(warnings, never) || hasWarning(warnings, "not an aggregate")
				if warned != (want != "") || warned && !hasWarning(warnings, want) {
					t.Errorf("%s: the %s has %q, %v; want %q", members, where, warnings, err, want)
				}
			}
		})
	}
}

// TestWarningsWithoutRecords covers the mistakes that the spec alone reveals.
func TestWarningsWithoutRecords(t *testing.T) {
	t.Parallel()
	const windows = `,"idle_timeout":"1h"},"window":{"tumbling":"1s"},"aggregate":`
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, nil), "one")
		defer m.stop()
		for members, want := range map[string]string{
			`},"select":{"x":"sum(list)"}`:                                                "",
			`,"max_ahead":"5m"` + windows + `{"n":"count()"}`:                             `"max_out_of_orderness": "5m" prevents`,
			`,"max_ahead":"5m","max_out_of_orderness":"5m"` + windows + `{"n":"count()"}`: "",
			`,"max_ahead":"5m"` + windows + `{"n":"count()"},"allowed_lateness":"10m"`:    "",
			`,"max_ahead":"5m"},"filter":"n > 1"`:                                         "",
		} {
			warnings, err := m.Changes.Validate(t.Context(), []byte(`{"name":"q","source":{"topic":"in","event_time":"t"`+members+`}`))
			if err != nil || (len(warnings) == 0) != (want == "") || want != "" && !hasWarning(warnings, want) {
				t.Errorf("%s: %q, %v; want %q", members, warnings, err, want)
			}
		}
	})
}

// TestTableWithoutItsBeginning: if a table's first records are deleted, the response and the status say that rows are
// missing, also after a restart.
func TestTableWithoutItsBeginning(t *testing.T) {
	t.Parallel()
	const (
		whole   = `{"topic":"whole","table":{"key":"k"}}`
		cut     = `{"topic":"in","table":{"key":"k"}}`
		on      = `"join":{"on":[["k","k"]],"left":`
		stream  = on + `{"topic":"whole"},"right":`
		deleted = `the first records of topic "in" have been deleted`
	)
	for members, want := range map[string]string{
		`"source":` + cut:                                                             deleted,
		on + cut + `,"right":` + whole + `}`:                                          deleted,
		on + whole + `,"right":` + cut + `}`:                                          deleted,
		`"source":` + whole:                                                           "",
		`"source":{"topic":"in"}`:                                                     "",
		stream + `{"topic":"in","table":{"ttl":"1d"}}}`:                               deleted,
		stream + `{"topic":"in","table":{"ttl":"1h"}}}`:                               "", // what is deleted has expired
		stream + `{"topic":"whole","table":{"ttl":"1d"}}}`:                            "",
		stream + `{"topic":"whole","table":{"ttl":"1d"},"start":"latest"}}`:           `"start" skips`,
		stream + `{"topic":"whole","table":{"ttl":"1d"},"start":{"offset":{"0":1}}}}`: `"start" skips`,
	} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, []string{`{"k":1}`, `{"k":2}`})
			b.SetTime(3_600_000)
			querytest.Append(t, b, 0, `{"k":3}`)
			for _, err := range []error{b.CreateTopic("whole", 1), b.Append("whole", 0, []byte(`{"k":1}`))} {
				if err != nil {
					t.Fatal(err)
				}
			}
			m := startManager(t, b, "one")
			defer m.stop()
			text := `{"name":"q",` + members + `}`
			if _, _, _, err := m.Changes.Create(loss.WithConsent(t.Context(), true), []byte(text)); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if err := b.Trim("in", 0, 1); err != nil {
				t.Fatal(err)
			}
			if s := m.status("q"); hasWarning(s.Warnings, deleted) {
				t.Errorf("%s has read all records, and warns %q", members, s.Warnings)
			}
			m.must(m.restartAnyway)
			answer, err := m.Changes.Validate(t.Context(), []byte(named("new", members)))
			for where, warnings := range map[string][]string{"answer": answer, "status": m.status("q").Warnings} {
				if warned := hasWarning(warnings, "table lacks"); err != nil || warned != (want != "") || warned && !hasWarning(warnings, want) {
					t.Errorf("%s: the %s has %q, %v; want %q", members, where, warnings, err, want)
				}
			}
		})
	}
}

// TestDeletedDuringAPause: the status warns about deleted records before the query is resumed.
func TestDeletedDuringAPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"k":1}`})
		m := startManager(t, b, "one")
		defer m.stop()
		m.create(`{"name":"q","source":{"topic":"in","table":{"key":"k"}}}`)
		m.must(m.Changes.Pause)
		querytest.Append(t, b, 0, `{"k":2}`, `{"k":3}`)
		for before, want := range []bool{false, false, true} {
			if err := b.Trim("in", 0, log.Offset(before)); err != nil {
				t.Fatal(err)
			}
			if w := m.status("q").Warnings; strings.Contains(strings.Join(w, ""), "1 records of topic") != want {
				t.Errorf("without the records before %d: %q", before, w)
			}
		}
	})
}
