package filerun

import (
	"maps"
	"strings"
	"testing"
)

// TestNowOfCases: where the value of now() comes from. It is the append time of the records too.
func TestNowOfCases(t *testing.T) {
	t.Parallel()
	const own, shared = "1970-01-01T00:00:00.020Z\n", `{"now()":"30"}`
	for _, c := range []struct {
		files       map[string]string
		flag        *int64
		want, fails string
	}{
		{files: map[string]string{"inputs.json": shared}, want: `{"sum":52,"now":30}`},
		{files: map[string]string{"inputs.json": shared, "a.now": own}, want: `{"sum":12,"now":20}`},
		{files: map[string]string{"a.now": own}, flag: new(int64(5)), want: `{"sum":4,"now":5}`},
		{files: map[string]string{"a.now": "noon"}, fails: "the value of now() in"},
		{files: map[string]string{}, fails: "--now"},
	} {
		maps.Copy(c.files, map[string]string{
			"a.json": `{"name":"q","source":{"topic":"in"},"filter":"now() - 10 < t <= now()",
				"aggregate":{"sum":"sum(t)","now":"max(append_time())"}}`,
			"a.input.ndjson": events, "a.expected.ndjson": c.want,
		})
		cases, err := FindCases([]string{files(t, c.files)}, nil)
		if err != nil {
			t.Fatal(err)
		}
		cases[0].NowMs = c.flag
		if r := cases[0].Run(t.Context(), stillClock{}, false); r.OK != (c.fails == "") || !strings.Contains(r.Error, c.fails) {
			t.Errorf("%s%s: %+v", c.want, c.fails, r)
		}
	}
}
