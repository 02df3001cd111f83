package queries

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"leat/codecs"
	"leat/internal/loss"
	"leat/queries/manage"
	"leat/queries/manage/change"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// TestRecomputingAfterAnEnumHasChanged: a new version reads with the newest schema, in which a symbol of the spec may
// match no record. A replacement and a redefinition are then refused, and a rebuild warns.
func TestRecomputingAfterAnEnumHasChanged(t *testing.T) {
	t.Parallel()
	proto := func(symbol string) string {
		return protoOf(`enum S { NEW = 0; ` + symbol + ` = 1; } S k = 1; int32 v = 2;`)
	}
	avro := func(symbol string) string {
		return avroRecordOf(`{"name":"k","type":{"type":"enum","name":"S","symbols":["NEW","` + symbol +
			`"],"default":"NEW"}},{"name":"v","type":"int"}`)
	}
	specs := map[string]func(symbols string) string{
		"spec": func(symbols string) string {
			return named("q", wholeRows+`,"filter":"string(k) in [`+symbols+`]","aggregate":{"total":"sum(v)"}`+keepsGroups)
		},
		"SQL": func(symbols string) string {
			return named("q", `"sql":"SELECT sum(v) AS total FROM \"in\" WHERE k || '' IN (`+symbols+`)"`)
		},
	}
	for format, c := range map[string]struct {
		schema func(symbol string) string
		loss   string
	}{
		codecs.FormatProtobuf: {proto, `value "PAID" of field "k", which the newest schema of topic "in" calls "SETTLED"`},
		codecs.FormatAvro:     {avro, `value "PAID" of field "k", which the newest schema of topic "in" lacks`},
	} {
		for language, with := range specs {
			inVirtualTime(t, format+"/"+language, func(t *testing.T) {
				s := newPassScene(t, format, c.schema("PAID"))
				s.send(`{"k":"PAID","v":3}`)
				s.create(with(`'PAID'`))
				s.register("in", c.schema("SETTLED"))
				time.Sleep(time.Minute)
				stale := with(`'PAID', 'NEW'`)
				s.wantNoReplace(stale, "rows_lost", c.loss)
				a, _, err := s.Changes.Assess(t.Context(), change.ByRebuild, []byte(stale))
				if err != nil {
					t.Fatal(err)
				}
				wantLoss := func(texts []string) {
					if !strings.Contains(strings.Join(texts, "\n"), c.loss) {
						t.Errorf("got %q, want %s", texts, c.loss)
					}
				}
				wantLoss(a.Loses)
				wantLoss([]string{a.Refusal.Message})
				if format == codecs.FormatProtobuf {
					s.replace(t.Context(), with(`'PAID', 'SETTLED'`))
					s.wantTable("q", `{"total":3}`)
					return
				}
				redefinition := change.Redefinition{Name: "q", Spec: []byte(stale)}
				_, refusal := s.Changes.Redefine(t.Context(), redefinition)
				wantLoss([]string{fmt.Sprint(refusal)})
				redefined, err := s.Changes.Redefine(loss.WithConsent(t.Context(), true), redefinition)
				if err != nil {
					t.Fatal(err)
				}
				wantLoss(redefined.Warnings)
			})
		}
	}
}

// TestReplaceAfterASchemaWasDeleted: the records of that schema could not be read again, so the total would shrink.
func TestReplaceAfterASchemaWasDeleted(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "avro", func(t *testing.T) {
		s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"v","type":"int"}`))
		s.create(named("q", wholeRows+`,"aggregate":{"total":"sum(v)"}`+keepsGroups))
		s.send(`{"v":100}`)
		s.register("in", avroRecordOf(`{"name":"v","type":"long"}`))
		s.send(`{"v":1}`)
		s.registry.Delete(1)
		s.restart("two")
		s.wantNoReplace(named("q", wholeRows+`,"aggregate":{"total":"sum(v)","n":"count()"}`+keepsGroups),
			"rows_lost", "deleted permanently")
		s.wantTable("q", `{"total":101}`)
	})
}

// TestDeletedSchemaOfAQuery: the status warns while the job still runs, and the advice restores the query.
func TestDeletedSchemaOfAQuery(t *testing.T) {
	t.Parallel()
	for _, subject := range []string{"in-value", "out-value"} {
		inVirtualTime(t, subject, func(t *testing.T) {
			s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"v","type":"int"}`))
			s.create(named("q", wholeRows+`,"aggregate":{"total":"sum(v)"},"sink":{"topic":"out","format":"avro"}`+
				keepsGroups))
			s.send(`{"v":1}`)
			s.register("in", avroRecordOf(`{"name":"v","type":"long"}`))
			s.wantWarning("")
			first, _ := s.registry.At(subject, 1)
			s.registry.Delete(first.Schema.ID)
			remedy := fmt.Sprintf(`IMPORT with force=true, register the same schema with "id": %d and "version": 1`,
				first.Schema.ID)
			s.wantWarning(remedy)
			s.restart("two")
			s.send(`{"v":10}`)
			if got := s.status("q").Error; !strings.Contains(got, remedy) {
				t.Errorf("the error is %q", got)
			}
			s.registry.Import(first)
			s.must(s.Changes.Resume)
			s.send(`{"v":100}`)
			s.wantTable("q", `{"total":111}`)
			s.wantWarning("")
		})
	}
}

// TestReplaceWarnsOfLookups: only state and views depend on the lookups for earlier records.
func TestReplaceWarnsOfLookups(t *testing.T) {
	withSales(t, func(t *testing.T, m *managed) {
		for i, c := range []struct {
			members string
			warns   bool
		}{{`"select":{"r":"r"}`, false}, {`"group_by":["r"],"aggregate":{"n":"count()"}` + keepsGroups, true}} {
			with := func(filter string) string {
				return named(fmt.Sprint("q", i),
					wholeRows+`,"lookup":{"kv":"ns","key":"k","as":"r"},"filter":"`+filter+`",`+c.members)
			}
			m.create(with("v > 0"))
			time.Sleep(time.Second)
			_, warnings, _, err := m.Changes.Replace(t.Context(), []byte(with("v > 1")))
			if err != nil || strings.Contains(fmt.Sprint(warnings), "looks up the present values") != c.warns {
				t.Errorf("%s: got %q, %v", c.members, warnings, err)
			}
		}
	}, func(c *manage.ManagerConfig) { c.Values = &fakebus.Values{} })
}

// TestReplaceWithAnUnchangedSpec: deployment scripts resend specs. That starts a replacement only if the new version
// would read with a later schema.
func TestReplaceWithAnUnchangedSpec(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		source   string
		replaces bool
	}{
		"newest schema":  {`{"topic":"in"}`, true},
		"chosen version": {`{"topic":"in","schema":"in-value:1"}`, false},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"v","type":"int"}`))
			text := named("q", `"source":`+c.source+`,"aggregate":{"total":"sum(v)"}`+keepsGroups)
			s.create(text)
			s.send(`{"v":100}`)
			s.register("in", avroRecordOf(`{"name":"v","type":"int"},{"name":"w","type":"int","default":0}`))
			for i, want := range []bool{c.replaces, false} {
				if existing, err := s.startReplacing(text); err != nil || existing == want {
					t.Errorf("request %d: existing is %v, and the error %v", i, existing, err)
				}
			}
			s.wantTable("q", `{"total":100}`)
		})
	}
}

// TestReplaceLeavesOutEarlierRecords: the warning about errors in the backfill names a place that has them.
func TestReplaceLeavesOutEarlierRecords(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "json", func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{`{"x":"n/a"}`, `{"x":2}`}), "one")
		defer m.stop()
		m.create(named("q", wholeRows+`,"aggregate":{"n":"count()"}`+keepsGroups))
		settle()
		next := named("q", wholeRows+`,"aggregate":{"n":"count()","s":"sum(x)"}`+keepsGroups)
		m.replace(loss.WithConsent(t.Context(), true), next)
		if got := m.Snapshots.Caveats("q"); len(got) != 1 || !strings.Contains(got[0].Message, "leat_catalog.dead_letters") {
			t.Errorf("the caveats are %+v", got)
		}
	})
}
