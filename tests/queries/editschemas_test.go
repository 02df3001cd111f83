package queries

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/manage/change"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/sql/sqlstate"
)

// orderVersions has, by format, three versions of a schema. The second renames "who" and "at", and adds "coupon" and
// "at.zip". The third renames "coupon", and adds "gift".
var orderVersions = map[string][3]string{
	codecs.FormatAvro: {
		avroRecordOf(`{"name":"who","type":"string"},` +
			`{"name":"at","type":{"type":"record","name":"A","fields":[{"name":"city","type":"string"}]}}`),
		avroRecordOf(`{"name":"client","aliases":["who"],"type":"string"},` + avroPlace +
			`,{"name":"coupon","type":["null","string"],"default":null}`),
		avroRecordOf(`{"name":"client","type":"string"},` + avroPlace +
			`,{"name":"code","aliases":["coupon"],"type":["null","string"],"default":null},` +
			`{"name":"gift","type":"boolean","default":false}`),
	},
	codecs.FormatProtobuf: {
		protoOf(`string who = 1; A at = 2; message A { string city = 1; }`),
		protoOf(`string client = 1; ` + protoPlace + ` optional string coupon = 3;`),
		protoOf(`string client = 1; ` + protoPlace + ` optional string code = 3; bool gift = 4;`),
	},
}

const (
	avroPlace = `{"name":"place","aliases":["at"],"type":{"type":"record","name":"A","fields":[` +
		`{"name":"city","type":"string"},{"name":"zip","type":["null","long"],"default":null}]}}`
	protoPlace = `A place = 2; message A { string city = 1; optional int64 zip = 2; }`

	firstOrder  = `{"who":"ann","at":{"city":"x"}}`
	secondOrder = `{"client":"ann","place":{"city":"x","zip":7},"coupon":"SPRING"}`
	thirdOrder  = `{"client":"ann","place":{"city":"x","zip":8},"code":"FALL","gift":true}`
)

// TestEditNamesNewFields: an edit learns the fields of later versions, and the query keeps the names that it knows.
func TestEditNamesNewFields(t *testing.T) {
	t.Parallel()
	for format, versions := range orderVersions {
		inVirtualTime(t, format, func(t *testing.T) {
			selecting := func(more string) string { return named("q", wholeRows+`,"select":{"who":"who"`+more+`}`) }
			s := newPassScene(t, format, versions[0])
			s.create(selecting(""))
			s.send(firstOrder)
			s.register("in", versions[1])
			const second = `,"coupon":"coupon","zip":"at.zip"`
			s.mustEdit(selecting(second))
			s.send(secondOrder)
			s.register("in", versions[2])
			s.restart("two")
			s.send(thirdOrder)
			s.mustEdit(selecting(second + `,"gift":"gift"`))
			s.send(thirdOrder)
			s.wantResults(`{"who":"ann"}`, `{"who":"ann","coupon":"SPRING","zip":7}`, `{"who":"ann","coupon":"FALL","zip":8}`,
				`{"who":"ann","coupon":"FALL","zip":8,"gift":true}`)
			s.wantWarning("")
			for _, field := range []string{"client", "code", "nothing"} {
				if _, err := s.edit(selecting(`,"x":"` + field + `"`)); err == nil || !strings.Contains(err.Error(), "no field") {
					t.Errorf("%s: %v", field, err)
				}
			}
		})
	}
}

// TestEditAfterARename: each way to edit a query takes the names that it began with. It refuses the new name of a
// field, which would always be null.
func TestEditAfterARename(t *testing.T) {
	t.Parallel()
	const limits = `,"emit":"changes","max_state_bytes":1000000`
	ways := map[string]func(s *passScene, spec string) error{
		"edit": func(s *passScene, spec string) error {
			_, _, _, err := s.Changes.Edit(s.t.Context(), []byte(spec))
			return err
		},
		"from now": func(s *passScene, spec string) error {
			_, err := s.Changes.Redefine(s.t.Context(), change.Redefinition{Name: "q", Spec: []byte(spec), FromNow: true})
			return err
		},
	}
	for language, members := range map[string]string{
		"JSON": wholeRows + `,"filter":"%s != 'bob'","group_by":[{"k":"%[1]s"}],"aggregate":{"n":"count()","%s":"max(%[2]s)"}`,
		"SQL":  `"sql":"SELECT %s AS k, count(*) AS n, max(%s) AS %[2]s FROM \"in\" WHERE %[1]s <> 'bob' GROUP BY 1"`,
	} {
		for format, versions := range orderVersions {
			for way, edit := range ways {
				inVirtualTime(t, language+"/"+format+"/"+way, func(t *testing.T) {
					s := newPassScene(t, format, versions[0])
					spec := func(key, value string) string { return named("q", fmt.Sprintf(members, key, value)+limits) }
					s.create(spec("who", "who"))
					s.send(firstOrder)
					s.register("in", versions[1])
					s.send(secondOrder)
					if err := s.bus.Trim("in", 0, 1); err != nil {
						t.Fatal(err)
					}
					err := edit(s, spec("client", "coupon"))
					if e := sqlstate.As(err); way == "from now" && e != nil {
						err = errors.New(e.Hint)
					}
					if err == nil || !strings.Contains(err.Error(), "keeps the field names that the query began with") {
						t.Errorf("with the new name: %v", err)
					}
					if err := edit(s, spec("who", "coupon")); err != nil {
						t.Fatal(err)
					}
					s.send(secondOrder)
					querytest.WantRows(t, "the view", s.tableOf("q"), `{"k":"ann","n":3,"coupon":"SPRING"}`)
				})
			}
		}
	}
}

// TestRestartAfterARename: the spec still has the old names, so the query keeps its schemas.
func TestRestartAfterARename(t *testing.T) {
	t.Parallel()
	for language, members := range map[string]string{
		"JSON": wholeRows + `,"select":{"who":"who","x":"%s"}`,
		"SQL":  `"sql":"SELECT who, %s AS x FROM \"in\""`,
	} {
		for format, versions := range orderVersions {
			inVirtualTime(t, language+"/"+format, func(t *testing.T) {
				s := newPassScene(t, format, versions[0])
				s.create(named("q", fmt.Sprintf(members, "who")))
				s.send(firstOrder)
				s.register("in", versions[1])
				s.mustEdit(named("q", fmt.Sprintf(members, "coupon")))
				s.register("in", versions[2])
				s.send(thirdOrder)
				s.must(s.restartAnyway)
				s.wantResults(`{"who":"ann","x":null}`, `{"who":"ann","x":"FALL"}`)
			})
		}
	}
}

// TestEditFiltersByANewField: the groups continue, and records of the first version have no value in the field.
func TestEditFiltersByANewField(t *testing.T) {
	t.Parallel()
	const totals = `,"emit":"changes","max_state_bytes":1000000`
	for format, versions := range map[string][2]string{
		codecs.FormatAvro: {avroRecordOf(`{"name":"k","type":"string"}`),
			avroRecordOf(`{"name":"k","type":"string"},{"name":"skip","type":["null","long"],"default":null}`)},
		codecs.FormatProtobuf: {protoOf(`string k = 1;`), protoOf(`string k = 1; optional int64 skip = 2;`)},
	} {
		for language, c := range map[string]struct{ members, filter string }{
			"JSON": {wholeRows + `%s,"group_by":["k"],"aggregate":{"n":"count()"}`, `,"filter":"skip == nil"`},
			"SQL":  {`"sql":"SELECT k, count(*) AS n FROM \"in\" %s GROUP BY k"`, `WHERE skip IS NULL`},
		} {
			inVirtualTime(t, format+"/"+language, func(t *testing.T) {
				s := newPassScene(t, format, versions[0])
				s.create(named("q", fmt.Sprintf(c.members, "")+totals))
				s.send(`{"k":"a"}`)
				first := querytest.Records(t, s.bus, "in", 0)[0][len("-="):]
				s.register("in", versions[1])
				s.mustEdit(named("q", fmt.Sprintf(c.members, c.filter)+totals))
				querytest.Append(t, s.bus, 0, first)
				if format == codecs.FormatProtobuf {
					querytest.Append(t, s.bus, 0, "\x0a\x01a\x10\x01") // without a frame
				}
				s.send(`{"k":"a","skip":1}`, `{"k":"a"}`)
				querytest.WantRows(t, "the view", s.tableOf("q"), `{"k":"a","n":3}`)
			})
		}
	}
}

// TestNewFieldsOfStoredObjects: an object that may be a key keeps its fields, or equal keys would be split.
func TestNewFieldsOfStoredObjects(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "avro", func(t *testing.T) {
		versions := orderVersions[codecs.FormatAvro]
		s := newPassScene(t, codecs.FormatAvro, versions[0])
		members := wholeRows + `,"group_by":["at"],"aggregate":{"n":"count()"},"emit":"changes","max_state_bytes":1000000`
		s.create(named("q", members))
		s.send(firstOrder)
		s.register("in", versions[1])
		s.wantRebuild(named("q", members+`,"filter":"coupon != nil"`), "/source")
		s.mustEdit(named("q", members+`,"filter":"who != 'bob'"`))
		s.send(secondOrder)
		querytest.WantRows(t, "the view", s.tableOf("q"), `{"at":{"city":"x"},"n":2}`)
	})
}

// holdSinks makes all writes to the topic "out" fail until release is called.
func (m *managed) holdSinks() (release func()) {
	m.bus.Interfere(func(_ int, t bus.Txn) fakebus.Outcome {
		if t.Copy != nil || slices.ContainsFunc(t.Appends, func(a bus.Append) bool { return a.Topic == "out" }) {
			return fakebus.LostUnknown
		}
		return fakebus.Pass
	})
	return func() { m.bus.Interfere(nil) }
}

// TestEditBeforeASinkWithASchema: the sink gets a version for the new rows, and still writes those of the old spec.
func TestEditBeforeASinkWithASchema(t *testing.T) {
	t.Parallel()
	for _, format := range []string{codecs.FormatAvro, codecs.FormatProtobuf} {
		for language, c := range map[string]struct{ old, next string }{
			"JSON": {wholeRows + `,"select":{"a":"a","b":"b"}`, wholeRows + `,"select":{"a":"a","c":"b + 1"}`},
			"SQL":  {`"sql":"SELECT a, b FROM \"in\""`, `"sql":"SELECT a, b + 1 AS c FROM \"in\""`},
		} {
			inVirtualTime(t, format+"/"+language, func(t *testing.T) {
				s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"a","type":"long"},{"name":"b","type":"long"}`))
				sink := `,"sink":{"topic":"out","format":"` + format + `"}`
				s.create(named("q", c.old+sink))
				s.send(`{"a":1,"b":10}`)
				release := s.holdSinks()
				s.send(`{"a":2,"b":20}`)
				s.mustEdit(named("q", c.next+sink))
				s.wantSinkVersions(2)
				release()
				s.send(`{"a":3,"b":30}`)
				got := s.sinkRows()
				if len(got) != 3 || !strings.Contains(got[1], `"b":20`) || !strings.Contains(got[2], `"c":31`) {
					t.Errorf("the sink has %s", got)
				}
				s.mustEdit(named("q", strings.Replace(c.next, "b + 1", "b + 2", 1)+sink))
				s.wantSinkVersions(2)
			})
		}
	}
}

// enumWith returns an Avro enum with a default, and with further symbols.
func enumWith(more string) string {
	return `{"type":"enum","name":"E","symbols":["UNKNOWN","FAILED","NONE"` + more + `],"default":"UNKNOWN"}`
}

const timedByID = `{"topic":"in","event_time":"id","max_out_of_orderness":"0s"}`

// enumJoin takes a key, and the symbol of the left rows.
const enumJoin = `"join":{"left":` + timedByID + `,"right":` + timedByID + `,"on":[["%s","%[1]s"]],` +
	`"window":{"within":"1h"}},"filter":"left.k == '%[2]s'","select":{"l":"left.k","r":"right.k"}`

// enumPattern takes a key, and the symbol that follows FAILED.
const enumPattern = `"source":` + timedByID + `,"pattern":{"by":["%s"],"within":"1h",` +
	`"steps":[{"when":"k == 'FAILED'"},{"when":"k == '%s'"}]}`

// newEnumScene creates q over records with the fields id and k, sends a row, and then adds symbols to the enum. of is
// the type of k, with %s for the enum.
func newEnumScene(t *testing.T, of, members, row string) *passScene {
	schema := func(more string) string {
		return avroRecordOf(`{"name":"id","type":"long"},{"name":"k","type":` + fmt.Sprintf(of, enumWith(more)) + `}`)
	}
	s := newPassScene(t, codecs.FormatAvro, schema(""))
	s.create(named("q", members))
	s.send(row)
	s.register("in", schema(`,"FRAUD","OTHER"`))
	return s
}

// editFromNow edits q as its language does, and returns the warnings.
func (s *passScene) editFromNow(members string) string {
	s.t.Helper()
	text := []byte(named("q", members))
	if strings.HasPrefix(members, `"sql"`) {
		r, err := s.Changes.Redefine(s.t.Context(), change.Redefinition{Name: "q", Spec: text, FromNow: true})
		if err != nil {
			s.t.Fatal(err)
		}
		return strings.Join(r.Warnings, "\n")
	}
	_, warnings, _, err := s.Changes.Edit(s.t.Context(), text)
	if err != nil {
		s.t.Fatal(err)
	}
	return strings.Join(warnings, "\n")
}

// TestEditNamesANewSymbol: the query reads the symbol from the edit on, wherever its enum is and whatever names it.
func TestEditNamesANewSymbol(t *testing.T) {
	t.Parallel()
	const (
		count  = `,"aggregate":{"n":"count()"}` + keepsGroups
		record = `{"type":"record","name":"P","fields":[{"name":"e","type":%s}]}`
		other  = `{"type":"record","name":"Q","fields":[{"name":"x","type":"int"},{"name":"e","type":"string"}]}`
		three  = `{"n":3}`
	)
	filter := func(condition string) string { return wholeRows + `,"filter":"` + condition + `"` + count }
	for name, c := range map[string]struct{ of, value, members, want string }{
		"filter":   {`%s`, `%q`, filter(`k in [%s]`), three},
		"nullable": {`["null",%s]`, `%q`, filter(`k in [%s]`), three},
		"union":    {`["long",%s]`, `%q`, filter(`k in [%s]`), three},
		"nested":   {record, `{"e":%q}`, filter(`k.e in [%s]`), three},
		"records":  {`[` + record + `,` + other + `]`, `{"e":%q}`, filter(`k.e in [%s]`), three},
		"array":    {`{"type":"array","items":%s}`, `[%q]`, filter(`any(k, # in [%s])`), three},
		"map":      {`{"type":"map","values":%s}`, `{"a":%q}`, filter(`k.a in [%s]`), three},
		"SQL":      {`%s`, `%q`, `"sql":"SELECT count(*) AS n FROM \"in\" WHERE k IN (%s)"`, three},
		"stages": {`%s`, `%q`, `"with":{"a":{` + wholeRows + `,"filter":"k in [%s]","select":{"id":"id"}}},` +
			`"source":{"query":"a"},"group_by":["id"]` + count, `{"id":1,"n":3}`},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			row := func(symbol string) string { return `{"id":1,"k":` + fmt.Sprintf(c.value, symbol) + `}` }
			s := newEnumScene(t, c.of, fmt.Sprintf(c.members, `'FAILED'`), row("FAILED"))
			s.send(row("FRAUD"))
			if got := s.editFromNow(fmt.Sprintf(c.members, `'FAILED', 'FRAUD'`)); strings.Contains(got, "still reads") {
				t.Error(got)
			}
			s.send(row("FRAUD"), row("OTHER"))
			s.restart("two")
			s.send(row("FRAUD"))
			s.wantTable("q", c.want)
		})
	}
}

// TestStepsReadANewSymbol: steps that only test the enum keep their state.
func TestStepsReadANewSymbol(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ old, next, want string }{
		"sink and reader": {`%s,"filter":"k == 'FAILED'"`, `%s,"filter":"k in ['FAILED','FRAUD']"`, `"k":"FRAUD"`},
		"aggregate": {`"sql":"SELECT count(*) AS n FROM \"in\" WHERE k <> 'FAILED'"`,
			`"sql":"SELECT count(*) AS n, count(*) FILTER (WHERE k = 'FRAUD') AS f FROM \"in\" WHERE k <> 'FAILED'"`,
			`{"n":1,"f":1}`},
		"join": {fmt.Sprintf(enumJoin, "id", "NONE"), fmt.Sprintf(enumJoin, "id", "FRAUD"),
			`{"l":"FRAUD","r":"FAILED"}`},
		"pattern": {fmt.Sprintf(enumPattern, "id", "NONE"), fmt.Sprintf(enumPattern, "id", "FRAUD"), `"id":1`},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			with := strings.NewReplacer("%s", wholeRows+`,"sink":{"topic":"out","format":"avro","keep_types":true}`).Replace
			s := newEnumScene(t, `%s`, with(c.old), `{"id":1,"k":"FAILED"}`)
			if name == "sink and reader" {
				s.create(named("r", `"source":{"query":"q"},"group_by":["k"],"aggregate":{"n":"count()"}`+keepsGroups))
			}
			if got := s.editFromNow(with(c.next)); strings.Contains(got, "still reads") {
				t.Error(got)
			}
			s.send(`{"id":1,"k":"FRAUD"}`)
			s.send(`{"id":100000000,"k":"OTHER"}`) // advances the watermark
			if got := strings.Join(s.sortedResults("q"), " "); !strings.Contains(got, c.want) {
				t.Errorf("got %s, want %s", got, c.want)
			}
			if name == "sink and reader" {
				querytest.WantRows(t, "rows", s.sinkRows(), `{"id":1,"k":"FAILED"}`, `{"id":1,"k":"FRAUD"}`)
				s.wantTable("r", `{"k":"FAILED","n":1}`, `{"k":"FRAUD","n":1}`)
			}
		})
	}
}

// TestNewSymbolOfAStoredKey: the stored default may stand for the symbol, so an edit that names it is refused.
func TestNewSymbolOfAStoredKey(t *testing.T) {
	t.Parallel()
	const filtered, count = wholeRows + `,"filter":"k != '%s'"`, `,"aggregate":{"n":"count()"}` + keepsGroups
	const failed = `{"k":"FAILED","n":1}`
	for name, c := range map[string]struct {
		members, replaced string
	}{
		"group": {filtered + `,"group_by":["k"]` + count, failed},
		"SQL":   {`"sql":"SELECT k, count(*) AS n FROM \"in\" WHERE k <> '%s' GROUP BY k"`, failed},
		"stages": {`"with":{"a":{` + filtered + `,"select":{"x":"k"}}},"source":{"query":"a"},` +
			`"group_by":[{"k":"x"}]` + count, failed},
		"count_distinct": {filtered + `,"aggregate":{"n":"count_distinct(k)"}` + keepsGroups, `{"n":1}`},
		"distinct":       {members: filtered + `,"distinct":{"by":["k"],"within":"1h"}`},
		"join":           {members: fmt.Sprintf(enumJoin, "k", "%s")},
		"pattern":        {members: fmt.Sprintf(enumPattern, "k", "%s")},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			s := newEnumScene(t, `%s`, fmt.Sprintf(c.members, "NONE"), `{"id":1,"k":"FAILED"}`)
			s.send(`{"id":1,"k":"FRAUD"}`)
			next := named("q", fmt.Sprintf(c.members, "FRAUD"))
			if _, err := s.edit(next); fault.CodeOf(err) != codeIncompatible || !strings.Contains(err.Error(), `"FRAUD"`) {
				t.Errorf("the edit returns %v", err)
			}
			if c.replaced == "" {
				return
			}
			s.replace(t.Context(), next)
			s.send(`{"id":1,"k":"FRAUD"}`)
			s.wantTable("q", c.replaced)
		})
	}
}
