package durable

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"leat/log"
)

// TestMend: a file and its copy survive damage to one after the other, with a start between. A file without a copy, as
// release 0.1 wrote it, stays alone.
func TestMend(t *testing.T) {
	t.Parallel()
	name, want := filepath.Join(t.TempDir(), "f"), []byte("whole")
	check := func(data []byte) ([]byte, error) {
		if !bytes.Equal(data, want) {
			return nil, errors.New("damaged")
		}
		return data, nil
	}
	if err := WriteFile(log.OS(), name, want); err != nil {
		t.Fatal(err)
	}
	if _, err := Mend(log.OS(), name, check); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(name + copySuffix); !os.IsNotExist(err) {
		t.Errorf("a copy appears: %v", err)
	}
	if err := WriteTwice(log.OS(), name, want); err != nil {
		t.Fatal(err)
	}
	for _, damaged := range []string{name, name + copySuffix, name} {
		if err := os.WriteFile(damaged, []byte("whale"), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Mend(log.OS(), name, check); err != nil {
			t.Fatal(err)
		}
		if got, err := ReadTwice(log.OS(), name, check); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("after damage to %s: %q, %v", filepath.Base(damaged), got, err)
		}
	}
}
