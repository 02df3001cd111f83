package commands

import (
	"os"
	"path/filepath"
	"testing"

	"leat/codecs/avrocodec/container"
)

// TestQueryRunToAvro: the rows of a run over files are complete in a container file.
func TestQueryRunToAvro(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	for name, text := range map[string]string{
		"q.json":   `{"name":"q","source":{"topic":"t"},"select":{"a":"int(a)"}}`,
		"t.ndjson": "{\"a\":1}\n{\"a\":2}\n",
	} {
		if err := os.WriteFile(at(name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got := leat(t, "", nil, "query", "run", at("q.json"), "--input", at("t.ndjson"), "--to", at("out.avro")); got.exit != exitOK {
		t.Fatalf("exit %d: %s", got.exit, got.err)
	}
	file, err := os.Open(at("out.avro"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	other, err := os.Create(at("other"))
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	mode := func(f *os.File) os.FileMode {
		info, err := f.Stat()
		if err != nil {
			t.Fatal(err)
		}
		return info.Mode()
	}
	if got, want := mode(file), mode(other); got != want {
		t.Errorf("the file has mode %v, others that the user makes have %v", got, want)
	}
	in, err := container.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"\x02\x02", "\x02\x04"} { // the union's long, and its value
		if record, err := in.Next(); err != nil || string(record) != want {
			t.Errorf("%q, %v instead of %q", record, err, want)
		}
	}
}
