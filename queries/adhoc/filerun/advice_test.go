package filerun

import (
	"regexp"
	"strings"
	"testing"

	"leat/queries/engine"
	"leat/queries/spec"
)

// TestAdviceOverFiles: a run over files has the warnings that a node would give, and their remedies give the rows.
func TestAdviceOverFiles(t *testing.T) {
	t.Parallel()
	const (
		join = `"join":{"on":[["id","id"]],"left":{"topic":"clicks","event_time":"at"},"right":{"topic":"t",@}},` +
			`"select":{"n":"right.id"}`
		ttl      = `"table":{"ttl":"30d"}`
		count    = `"source":{"topic":"t"@},"aggregate":{"n":"count()"},"max_disk_bytes":"1GB"`
		envelope = `,"envelope":"debezium"`
	)
	for _, c := range []struct {
		members, mistake, records string
		appendMs                  int64
		remedy                    string // a pattern in the warning, whose groups replace the mistake
	}{
		{join, ttl, `{"id":1}`, 0, `("table": \{.*?\})`},
		{join, ttl, `{"id":1}`, 1_800_000_000_000, `("until": "end") and ("table": true)`},
		{strings.Replace(count, "@", `,"table":{"key":"id"}@`, 1), envelope, `{"id":1,"status":"open"}`, 0, `for plain rows remove "envelope"`},
		{strings.Replace(count, "@", envelope+`,@`, 1), `"start":"earliest"`, `{"op":"c","after":{"id":1}}`, 0, `("table": false)`},
	} {
		run := func(members string) (rows, warnings string) {
			config := Config{
				Spec: []byte(`{"name":"q",` + strings.Replace(c.members, "@", members, 1) + `}`), Clock: stillClock{},
				AppendMs: c.appendMs, Inputs: []Input{{Topic: "t", Open: text(c.records)}},
				Output: engine.Output{
					Results: func(row []byte) error { rows += string(row); return nil },
					Warned:  func(all spec.Warnings) { warnings += strings.Join(all, "\n") },
					DeadLetters: func(row []byte) error {
						warnings += strings.ReplaceAll(string(row), `\"`, `"`)
						return nil
					},
				},
			}
			if c.members == join {
				config.Inputs = append(config.Inputs, Input{Topic: "clicks", Open: text(`{"id":1,"at":1790000000000}`)})
			}
			if _, err := Run(t.Context(), config); err != nil {
				return rows, err.Error()
			}
			return rows, warnings
		}
		_, warnings := run(c.mistake)
		found := regexp.MustCompile(c.remedy).FindStringSubmatch(warnings)
		if found == nil {
			t.Errorf("%s with %s has the warnings %q", c.members, c.mistake, warnings)
			continue
		}
		if rows, warnings := run(strings.Join(found[1:], ",")); rows != `{"n":1}` || warnings != "" {
			t.Errorf("%s with %s has the rows %s and the warnings %q", c.members, found[1:], rows, warnings)
		}
	}
}
