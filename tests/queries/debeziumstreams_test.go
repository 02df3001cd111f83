package queries

import (
	"strings"
	"testing"
	"time"

	"leat/codecs"
	"leat/queries/manage/change"
	"leat/queries/querytest"
)

// TestStreamsStopAtUnchangedValues follows each way out.
func TestStreamsStopAtUnchangedValues(t *testing.T) {
	t.Parallel()
	const (
		stream, body = `"source":{"topic":"in","format":"json","envelope":"debezium"}`, `,"select":{"b":"body"}`
		sql          = `"tables":{"t":{"topic":"in","format":"json","envelope":"connect","columns":{"id":"int","n":"int","body":"text"}}},"sql":`
		stops        = "unchanged value of body, which only a table"
	)
	for name, c := range map[string]struct{ members, rows, failure string }{
		"field":          {stream + body, ``, stops},
		"whole row":      {stream, ``, stops},
		"filter":         {stream + `,"filter":"body == 'long'","select":{"n":"n"}`, ``, stops},
		"SQL":            {sql + `"SELECT body FROM t"`, ``, stops},
		"other field":    {stream + `,"select":{"n":"n"}`, `{"n":1} {"n":2}`, ""},
		"dropped":        {stream + body + `,"filter":"body != '' && operation() == 'c'"`, `{"b":"long"}`, ""},
		"dropped in SQL": {sql + `"SELECT body AS b FROM t WHERE n = 1 AND body <> ''"`, `{"b":"long"}`, ""},
		"on_error":       {stream + body + "," + withErrors, `{"b":"long"}`, ""},
		"named":          {stream + body + `,"filter":"body != '__debezium_unavailable_value'"`, `{"b":"long"}`, ""},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			s := newPassScene(t, codecs.FormatAvro, avroRecordOf(intKey))
			send := func(op, row string) {
				if !strings.HasPrefix(c.members, sql) { // in SQL, only flat records are a stream
					row = dbz("", op, "", row).value
				}
				s.sendJSON(row)
			}
			send("c", `{"id":1,"n":1,"body":"long"}`)
			s.create(named("q", c.members))
			send("u", `{"id":1,"n":2,"body":`+unchanged+`}`)
			s.wantFailure(c.failure)
			if c.failure == "" {
				querytest.WantRows(t, "results", s.sortedResults("q"), strings.Fields(c.rows)...)
				return
			}
			table := changesByID
			if strings.HasPrefix(c.members, sql) {
				table = `{"envelope":"connect","key":"id"}`
			}
			s.changeTo(change.ByRebuild, named("q", `"source":{"topic":"in","format":"json","table":`+table+`},`+
				`"select":{"id":"id","n":"n","b":"body"}`))
			time.Sleep(time.Minute)
			querytest.WantRows(t, "table", s.tableOf("q"), `{"id":1,"n":2,"b":"long"}`)
		})
	}
}
