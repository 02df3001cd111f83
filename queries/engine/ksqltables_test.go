package engine

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"

	"leat/connectors"
	"leat/log"
	"leat/queries/plan"
	"leat/queries/querytest/fakebus"
)

// tableCase is a question about tables with the answer that ksqlDB gives in its query validation tests. Values are JSON
// and keys are text, whatever their formats there.
type tableCase struct {
	Name    string              `json:"name"` // file and index, from 0, of each test that comes to this question
	Query   json.RawMessage     `json:"query"`
	Records [][]json.RawMessage `json:"records"` // topic, key, value and, optionally, headers
	Rows    []string            `json:"rows"`    // after all records; sorted
	// After has the rows after a smaller number of records, where an empty table at the end would show little.
	After map[int][]string `json:"after"`
}

// TestTablesOfKsqlDB: tables, joins of tables by key and foreign key, and aggregates of tables have the rows that
// ksqlDB has, but for groups without rows, which ksqlDB keeps with a count or sum of 0. Each query has a sink with the
// key of ksqlDB's table, which has to be accepted. "headers 1" is left out: no expression lists all headers.
func TestTablesOfKsqlDB(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/ksqldbtables.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases []tableCase
	if err := json.Unmarshal(text, &cases); err != nil || len(cases) == 0 {
		t.Fatal(len(cases), err)
	}
	for _, c := range cases {
		want := map[int][]string{len(c.Records): c.Rows}
		maps.Copy(want, c.After)
		for n, wantRows := range want {
			rows, err := c.run(t, n)
			if err != nil {
				t.Errorf("%s: %v", c.Name, err)
			} else if !slices.Equal(rows, wantRows) {
				t.Errorf("%s: %s\nafter %d records has %q\nwant %q", c.Name, c.Query, n, rows, wantRows)
			}
		}
	}
}

// run returns the sorted rows after the first n records.
func (c *tableCase) run(t *testing.T, n int) (rows []string, err error) {
	b := fakebus.New()
	for _, topic := range []string{"t1", "t2", "t3", "t4"} {
		if err := b.CreateTopic(topic, 1); err != nil {
			return nil, err
		}
	}
	for _, record := range c.Records[:n] {
		if err := appendTableRecord(b, record); err != nil {
			return nil, err
		}
	}
	p, _, problems := plan.Names{Topics: b, SinkKinds: connectors.SinkKinds()}.Compile(t.Context(), c.Query)
	if len(problems) > 0 {
		return nil, fmt.Errorf("%s: %v", c.Query, problems)
	}
	config := trialConfig(b, p, Options{})
	config.ID = "q"
	got, err := RunTrial(t.Context(), config, nil)
	if err != nil {
		return nil, err
	}
	for _, row := range got.Results {
		rows = append(rows, string(row))
	}
	slices.Sort(rows)
	return rows, nil
}

func appendTableRecord(b *fakebus.Bus, record []json.RawMessage) error {
	var (
		topic   string
		key     *string
		value   *json.RawMessage
		headers map[string]string
	)
	for i, into := range []any{&topic, &key, &value, &headers}[:len(record)] {
		if err := json.Unmarshal(record[i], into); err != nil {
			return err
		}
	}
	var r log.Record
	if key != nil {
		r.Key = []byte(*key)
	}
	if value != nil {
		r.Value = *value
	}
	for name, text := range headers {
		r.Headers = r.Headers.Set([]byte(name), []byte(text))
	}
	var block log.Block
	block.AddRecord(&r)
	return b.AppendBlock(topic, 0, block)
}
