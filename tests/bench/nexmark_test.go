//go:build linux

package main

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"os"
	"strings"
	"testing"
)

func TestSameResults(t *testing.T) {
	t.Parallel()
	const (
		created = `{"op":"c","after":{"seller":1,"p":2}} {"op":"d","before":{"seller":1,"p":2}} `
		updated = `{"seller":1,"p":2} {"seller":2,"p":5} {"seller":1,"p":3} {"seller":2,"p":null,"withdrawn":true}`
	)
	for _, c := range []struct{ name, query, leat, flink, failure string }{
		{"order and notation", "q1", `{"a":1,"b":"x"} {"a":10000000}`, `{"a":1.0E7} {"b":"x","a":1.000}`, ""},
		{"another value", "q1", `{"a":1}`, `{"a":2}`, "2 rows differ"},
		{"a text is no number", "q1", `{"a":1}`, `{"a":"1"}`, "2 rows differ"},
		{"a row twice", "q1", `{"a":1} {"a":1}`, `{"a":1}`, "Leat has this"},
		{"a missing row", "q1", `{"a":1}`, `{"a":1} {"a":2}`, "Flink has this"},
		{"no rows", "q1", ``, ``, "no rows"},
		{"windows", "q11", `{"endtime":10001}`, `{"endtime":"1970-01-01_00:00:10.001"}`, ""},
		{"other windows", "q11", `{"endtime":10000}`, `{"endtime":"1970-01-01_00:00:10.001"}`, "differ"},
		{"totals", "q12", `{"bidder":1,"bid_count":3}`, `{"bidder":1,"bid_count":1} {"bidder":1,"bid_count":2}`, ""},
		{"other totals", "q12", `{"bidder":1,"bid_count":3}`, `{"bidder":1,"bid_count":2}`, "differ"},
		{"updates", "q6", updated, created + `{"op":"c","after":{"seller":1,"p":3}}`, ""},
		{"other updates", "q6", updated, created + `{"op":"c","after":{"seller":1,"p":4}}`, "differ"},
	} {
		var leat []json.RawMessage
		var flink [][]byte
		for row := range strings.FieldsSeq(c.leat) {
			leat = append(leat, []byte(row))
		}
		for row := range strings.FieldsSeq(c.flink) {
			flink = append(flink, []byte(strings.ReplaceAll(row, "_0", " 0")))
		}
		err := sameResults(c.query, leat, flink)
		if (err == nil) != (c.failure == "") || err != nil && !strings.Contains(err.Error(), c.failure) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.failure)
		}
	}
}

func TestEachNexmarkQueryHasSQL(t *testing.T) {
	t.Parallel()
	specs, err1 := nexmarkSpecs("")
	sql, err2 := os.ReadFile("testdata/flink/nexmark.sql")
	if err1 != nil || err2 != nil {
		t.Fatal(err1, err2)
	}
	for _, spec := range specs {
		if !bytes.Contains(sql, []byte("\n-- query "+spec.Name+"\n")) || bytes.Contains(spec.JSON, []byte("approx")) {
			t.Errorf("%s has no SQL, or is approximate", spec.Name)
		}
	}
	if _, err := nexmarkSpecs("q5,q10"); err == nil {
		t.Error("q10 was found")
	}
}

func TestChart(t *testing.T) {
	t.Parallel()
	results := []nexmarkResult{{name: "q0", leat: 8e6, flink: 1e6}, {name: "q9", leat: 1e3, flink: 2e3}}
	if got := summary(results); got != "2.0 of Flink SQL in the geometric mean of 2 queries, at least 0.5 (q9)" {
		t.Error(got)
	}
	var svg struct {
		Texts []string `xml:"text"`
	}
	err := xml.Unmarshal(chart(results), &svg)
	if !strings.Contains(strings.Join(svg.Texts, "|"),
		"q0|8.0|8.00 M|1.00 M|q9|0.5|1.00 k|2.00 k") {
		t.Errorf("%q, %v", svg.Texts, err)
	}
}

func TestSerialShare(t *testing.T) {
	t.Parallel()
	const job = "\n   leat/queries/engine.(*Job).Run\n"
	stacks := strings.Join([]string{
		"Type: cpu\n",
		"  250ms   leat/operators.merge" + job,
		"  1.25s   leat/operators.fill\n   leat/dataflow/crew.(*Crew).run" + job,
		"  500ms   leat/queries/engine.(*front).prepare" + job,
		"  500ms   runtime.gcBgMarkWorker\n",
		"     3s   leat/dataflow/crew.(*Crew).await" + job,
		"     3s   leat/dataflow/crew.(*Crew).stays\n",
		"",
	}, "-----------+-------------------------------------------------------\n")
	if got := serialShare(stacks); got != 0.1 {
		t.Errorf("%v, want 0.1", got)
	}
}
