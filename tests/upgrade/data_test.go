package upgrade

import (
	"archive/zip"
	"bytes"
	"compress/flate"
	"compress/gzip"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"os"
	"path/filepath"
	"testing"

	"leat/tests/nodetest"
)

var programs = flag.String("update", "", "write testdata with the programs in this folder, such as leat-0.3")

// storedRows has the rows that a release has computed, by the name of the query.
type storedRows map[string][]string

func archivePath(release string) string { return filepath.Join("testdata", release+".zip.gz") }

// writeData runs the scenarios of a release with its own program, and stores the result.
func writeData(t *testing.T, release string) {
	dir, stored := t.TempDir(), storedRows{}
	run := func(step func(complete, deleted query)) {
		process := nodetest.At(filepath.Join(*programs, "leat-"+release)).Start(t, filepath.Join(dir, "data"))
		node := nodetest.Dial(t, process.URL)
		for _, s := range releases[release] {
			step(query{&s, node, "complete"}, query{&s, node, "deleted"})
		}
		process.Terminate(t) // commits the state
	}
	run(func(complete, deleted query) {
		for _, q := range []query{complete, deleted} {
			q.create(t, q.members)
			q.awaitOtherRows(t, nil)
		}
	})
	run(func(_, q query) {
		stored[q.name] = q.awaitOtherRows(t, nil)
		before := int64(len(firstRows))
		if q.keepsLast {
			before--
		}
		if _, err := q.node.DeleteBefore(t.Context(), q.topic(), 0, before); err != nil {
			t.Fatal(err)
		}
	})
	rows, _ := json.Marshal(stored)
	if err := errors.Join(os.WriteFile(filepath.Join(dir, "rows.json"), rows, 0o644), pack(dir, release)); err != nil {
		t.Fatal(err)
	}
}

// pack compresses the files together, because they are small and alike.
func pack(dir, release string) error {
	var packed bytes.Buffer
	outer, _ := gzip.NewWriterLevel(&packed, gzip.BestCompression)
	files := zip.NewWriter(outer)
	files.RegisterCompressor(zip.Deflate, func(w io.Writer) (io.WriteCloser, error) {
		return flate.NewWriter(w, flate.NoCompression)
	})
	if err := errors.Join(files.AddFS(os.DirFS(dir)), files.Close(), outer.Close()); err != nil {
		return err
	}
	return os.WriteFile(archivePath(release), packed.Bytes(), 0o644)
}

// readData returns a copy of the data directory of a release, and its rows.
func readData(t *testing.T, release string) (dataDir string, stored storedRows) {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	packed, err := os.ReadFile(archivePath(release))
	check(err)
	outer, err := gzip.NewReader(bytes.NewReader(packed))
	check(err)
	archive, err := io.ReadAll(outer)
	check(err)
	files, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	check(err)
	dir := t.TempDir()
	check(os.CopyFS(dir, files))
	rows, err := os.ReadFile(filepath.Join(dir, "rows.json"))
	check(err)
	check(json.Unmarshal(rows, &stored))
	return filepath.Join(dir, "data"), stored
}
