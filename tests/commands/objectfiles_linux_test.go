package commands

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"leat/internal/testenv"
)

func TestCommandsReadAndWriteObjects(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	store, spec := testenv.StartS3(t), filepath.Join(t.TempDir(), "all.json")
	if err := os.WriteFile(spec, []byte(`{"name":"all","source":{"topic":"in"}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	// The second row needs the column _rest, which the first one does not get when it is read.
	const rows = `{"n":1}` + "\n" + `{"n":2,"N":3}` + "\n"
	for _, c := range []struct{ flags, want string }{
		{"--input - --to s3://lake/a/rows.parquet", "2 out"},
		{"--input in=s3://lake/a/rows.parquet", `{"n":1}` + "\n" + `{"n":2,"_rest":{"N":3}}`},
		{"--input - --to s3://lake/b/k=x/rows.parquet", "2 out"},
		{"--input s3://lake/b", `{"n":1,"k":"x"}`},
		{"--input s3://lake/*/k=x/*.parquet", `{"n":1,"k":"x"}`},
		{"--input s3://lake/b/*.csv", "there are no files with records in s3://lake/b/*.csv"},
		{"--input s3://lake/none.parquet", "open s3://lake/none.parquet: file does not exist"},
		{"--input - --to s3://none/rows.csv", `has no bucket "none"`},
		{"--input - --to gs://lake/rows.csv", "gs:// is not supported"},
	} {
		variables := store.Variables()
		variables["AWS_PROFILE"] = "none"
		got := leat(t, rows, variables, append([]string{"query", "run", spec}, strings.Fields(c.flags)...)...)
		if !strings.Contains(got.out+got.err, c.want) || strings.Count(got.err, "AWS_PROFILE is not used") != 1 {
			t.Errorf("%s: %+v, want %s", c.flags, got, c.want)
		}
	}
}
