package filerun

import (
	"slices"
	"strings"
	"testing"
)

// TestAdHocNeedsNoLimit runs each kind of spec that a node accepts only with a limit on its state.
func TestAdHocNeedsNoLimit(t *testing.T) {
	t.Parallel()
	const source = `"source":{"topic":"in"},`
	const sessions = source + `"group_by":["k"],"window":{"session":"1m"},`
	in := input("in", `{"k":"a","n":1}`+"\n"+`{"k":"a","n":2}`+"\n"+`{"k":"b","n":3}`)
	for _, members := range []string{
		source + `"group_by":["k"]`,
		source + `"top":{"n":1,"by":"n","per":["k"]}`,
		source + `"over":{"per":"k","values":{"total":"sum(n)"}}`,
		source + `"over":{"per":"k","values":{"total":"sum(n)"}},"top":{"n":1,"by":"n"}`,
		sessions + `"top":{"n":1,"by":"window_start","per":["k"]}`,
		sessions + `"top":{"n":1,"by":"k","ties":true}`,
		`"with":{"g":{` + source + `"group_by":["k"]}},"source":{"query":"g"}`,
		`"with":{"g":{` + source + `"group_by":["k"]}},"sql":"SELECT count(k) FROM g"`,
	} {
		spec := `{"name":"q",` + members + `}`
		if _, err := runOver(t.Context(), spec, 1, in); err == nil || !strings.Contains(err.Error(), "without bound") {
			t.Errorf("as a test for a node, %s gives %v", spec, err)
		}
		want, err := runOver(t.Context(), `{"max_disk_bytes":"1GiB",`+spec[1:], 1, in)
		if err != nil || len(want.rows) == 0 {
			t.Fatalf("with a limit, %s gives %v, %v", spec, want.rows, err)
		}
		var got collected
		_, err = Run(t.Context(), Config{
			Spec: []byte(spec), Inputs: []Input{in}, Partitions: 1, AppendMs: 1000, Clock: stillClock{}, Output: got.output(),
			AdHoc: true,
		})
		if err != nil || !slices.Equal(got.rows, want.rows) {
			t.Errorf("%s gives %v, %v; want %v", spec, got.rows, err, want.rows)
		}
	}
}
