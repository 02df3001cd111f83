package filerun

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"leat/queries/engine"
)

func text(s string) func() (io.ReadCloser, error) {
	return func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(s)), nil }
}

// TestRunJoin joins two files, dealt to several partitions each.
func TestRunJoin(t *testing.T) {
	t.Parallel()
	const spec = `{"name":"q","join":{"type":"full","on":[["k","k"]],"window":{"within":5},
		"left":{"topic":"a","event_time":"t"},"right":{"topic":"b","event_time":"t"}},"select":{"a":"left.v","b":"right.v"}}`
	for _, partitions := range []int32{1, 3} {
		var rows []string
		counts, err := Run(t.Context(), Config{
			Spec: []byte(spec), Partitions: partitions, Clock: stillClock{},
			Inputs: []Input{
				{Topic: "a", Open: text(`{"t":1,"k":1,"v":1}
{"t":8,"k":2,"v":2}
{"t":20,"k":1,"v":3}
`)},
				{Topic: "b", Open: text(`{"t":4,"k":1.0,"v":"x"}
{"t":6,"k":1,"v":"y"}
{"t":30,"k":null,"v":"z"}
`)},
			},
			Output: engine.Output{Results: func(row []byte) error { rows = append(rows, string(row)); return nil }},
		})
		if err != nil {
			t.Fatal(err)
		}
		const want = `{"a":1,"b":"x"} {"a":1,"b":"y"} {"a":2,"b":null} {"a":3,"b":null} {"a":null,"b":"z"}`
		if got := strings.Join(rows, " "); got != want || counts.In != 6 || counts.Used != 6 {
			t.Errorf("%d partitions: %s, %+v", partitions, got, counts)
		}
	}
}

// TestRunJoinWithItself: the sides of a join may read the same file, also one that can be read only once.
func TestRunJoinWithItself(t *testing.T) {
	t.Parallel()
	const spec = `{"name":"q","join":[
		{"type":"left","on":[["k","k"]],"window":{"within":5},"left":{"topic":"a","event_time":"t"},"right":{"topic":"a","event_time":"u"}},
		{"on":[["left.k","k"]],"window":{"within":5},"right":{"topic":"b","event_time":"t"},"as":"third"}],
		"select":{"l":"left.v","r":"right.v","b":"third.v"}}`
	var lines strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&lines, `{"t":%d,"u":%d,"k":%d,"v":%d}`+"\n", 10*i, 10*i+100_000, i%10_000, i)
	}
	for _, partitions := range []int32{1, 3} {
		opened := 0
		var rows []string
		counts, err := Run(t.Context(), Config{
			Spec: []byte(spec), Partitions: partitions, Clock: stillClock{}, Options: engine.Options{LeadBytes: 1},
			Inputs: []Input{
				{Topic: "a", Open: func() (io.ReadCloser, error) { opened++; return text(lines.String())() }},
				{Topic: "b", Open: text(`{"t":100000,"k":0,"v":"x"}` + "\n")},
			},
			Output: engine.Output{Results: func(row []byte) error { rows = append(rows, string(row)); return nil }},
		})
		const want = `{"l":10000,"r":0,"b":"x"}`
		if got := strings.Join(rows, " "); err != nil || got != want || counts.In != 40_001 || opened != 1 {
			t.Errorf("%d partitions: %s, %+v, opened %d times, %v", partitions, got, counts, opened, err)
		}
	}
}

// TestRunJoinOfTables: the columns of tables are texts where they are compared with texts, in any file.
func TestRunJoinOfTables(t *testing.T) {
	t.Parallel()
	const spec = `{"name":"q","join":[{"on":[["id","id"]],"window":{"within":5},"left":{"topic":"a","event_time":"t"},"right":{"topic":"b","event_time":"t"}},
		{"on":[["left.id","id"]],"window":{"within":5},"right":{"topic":"c","event_time":"t"},"as":"third"}],
		"select":{"id":"third.id","v":"left.v"}}`
	for _, c := range []string{"t,id\n1,7\n", "{\"t\":1,\"id\":\"7\"}\n"} {
		var rows []string
		_, err := Run(t.Context(), Config{
			Spec: []byte(spec), Clock: stillClock{},
			Inputs: []Input{
				{Topic: "a", Name: "a.csv", Open: text("t,id,v\n1,7,x\n")},
				{Topic: "b", Name: "b.csv", Open: text("t,id\n1,7\n1,08\n")},
				{Topic: "c", Open: text(c)},
			},
			Output: engine.Output{Results: func(row []byte) error { rows = append(rows, string(row)); return nil }},
		})
		if got := strings.Join(rows, " "); err != nil || got != `{"id":"7","v":"x"}` {
			t.Errorf("%q: %s, %v", c, got, err)
		}
	}
}
