package recordfile

import "testing"

func TestParseSinkName(t *testing.T) {
	t.Parallel()
	const run = "20260102T030405_abcdef23"
	for end, want := range map[string]SinkName{
		"000000000042.parquet":     {"a-b", run, 42, "parquet", false},
		"000000000042.csv.gz":      {"a-b", run, 42, "csv", false},
		"000000000042.ndjson.zst":  {"a-b", run, 42, "ndjson", false},
		"000000000042.csv.bak":     {"a-b", run, 42, "csv", true},
		"000000000042.old.parquet": {"a-b", run, 42, "parquet", true},
		"00000000000000042.csv":    {"a-b", run, 42, "csv", true},
		"000000000042.csvx":        {},
		"42.csv":                   {},
	} {
		if got, ok := ParseSinkName("lake/day=1/a-b-" + run + "-" + end); got != want || ok != (want.Run != "") {
			t.Errorf("%s: %+v, %v; want %+v", end, got, ok, want)
		}
	}
}
