package filerun

import (
	"fmt"
	"io"
	"maps"
	"strings"
	"testing"

	"leat/connectors"
	"leat/queries/engine"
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
		if r := cases[0].Run(t.Context(), stillClock{}, connectors.SinkKinds(), false); r.OK != (c.fails == "") || !strings.Contains(r.Error, c.fails) {
			t.Errorf("%s%s: %+v", c.want, c.fails, r)
		}
	}
}

// TestNowKeepsNoRows: the rows of a file pass a filter with now() in their order, and need not fit in memory.
func TestNowKeepsNoRows(t *testing.T) {
	t.Parallel()
	var input, want, got strings.Builder
	for i := range 20_000 {
		line := fmt.Sprintf(`{"t":%d}`+"\n", i*7919%1000)
		input.WriteString(line)
		if i*7919%1000 < 900 {
			want.WriteString(line)
		}
	}
	_, err := Run(t.Context(), Config{
		Spec:   []byte(`{"name":"q","source":{"topic":"in"},"filter":"t < now() < t + 5000"}`),
		Inputs: []Input{{Open: func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(input.String())), nil }}},
		NowMs:  new(int64(900)), Clock: stillClock{}, Options: engine.Options{StateLimit: 500_000, EpochRows: 1000},
		Output: engine.Output{Results: func(row []byte) error {
			_, err := fmt.Fprintf(&got, "%s\n", row)
			return err
		}},
	})
	if err != nil || got.String() != want.String() {
		t.Errorf("%v, rows %.100s", err, got.String())
	}
}
