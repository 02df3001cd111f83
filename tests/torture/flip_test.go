package torture

import (
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"leat/internal/testenv"
)

// TestFlippedBytes: under load, a random byte in any file of one of three running nodes changes. Writes go on, or resume
// as after a kill. Then the node is killed and started again: it has everything, with the help of the others, or it
// refuses to start, names the file and rejoins. LEAT_FAULT_ROUNDS says how often.
func TestFlippedBytes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	if !apart(t) {
		return
	}
	rounds := variable(t, "LEAT_FAULT_ROUNDS", 1)
	r := testenv.Rand(t)
	w := newWorld()
	told := w.summarize(t)
	f := startApart(t, 3, 0)
	f.dial(t).must(t, http.MethodPost, "/broker/topics", nil, `{"name":"events","partitions":2}`)
	f.level(t, "events")
	for w.round = range rounds {
		before := w.answered.Load()
		stop := w.loadCluster(t, f, r, w.large())
		w.going(t, before+200)
		victim := r.IntN(len(f.nodes))
		file, at := f.flip(t, victim, r)
		flipped := time.Now()
		w.probe(t, f, w.plain)
		w.probe(t, f, w.mixed)
		took := time.Since(flipped)
		<-time.After(time.Duration(r.Int64N(int64(time.Second))))
		became := "it ends by itself"
		if f.nodes[victim].hasExited() {
			f.refused(t, victim, file)
		} else {
			f.kill(victim)
			killed := time.Now()
			w.probeBut(t, f, w.plain, victim)
			told.round("R6 a killed node, for comparison", time.Since(killed))
			became = w.restartDamaged(t, f, victim, file)
		}
		stop()
		if became == tells {
			t.Errorf("with byte %d of %s flipped, node %d does not get its records from the others", at, file, victim)
		}
		// The raft log is verified later, too.
		if became != whole || strings.HasSuffix(file, ".wal") {
			f.rejoin(t, victim)
		}
		w.decide(t, f, w.round == rounds-1)
		told.round("R6 a flipped byte: "+kindOf(file), took)
		t.Logf("byte %d of %s of node %d: writes go on after %s, %s", at, file, victim, took.Round(time.Millisecond), became)
	}
	f.end(t)
	f.sameRecords(t, len(f.nodes))
}

// kindOf is the path of a file without its numbers.
func kindOf(file string) string {
	parts := strings.Split(file, "/")
	for i, part := range parts {
		ext := filepath.Ext(part)
		if strings.ContainsAny(part, "0123456789") {
			parts[i] = "*" + ext
		}
	}
	return strings.Join(parts, "/")
}

// flip changes a random byte of a random file of a node, which may be running, and returns the name of the file below
// the node's directory.
func (f *fleet) flip(t *testing.T, i int, r *rand.Rand) (name string, at int64) {
	t.Helper()
	dir := filepath.Join(f.dir, fmt.Sprintf("n%d", i))
	byKind := make(map[string][]string)
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if os.IsNotExist(err) { // removed meanwhile
			return nil
		}
		if err != nil || d.IsDir() {
			return err
		}
		if info, err := d.Info(); err == nil && info.Size() > 0 && !strings.HasSuffix(path, ".tmp") {
			kind := kindOf(strings.TrimPrefix(path, dir+"/"))
			byKind[kind] = append(byKind[kind], path)
		}
		return nil
	})
	if err != nil || len(byKind) == 0 {
		t.Fatalf("no files in %s, %v", dir, err)
	}
	// A file of each kind is as likely as one of another.
	kinds := slices.Sorted(maps.Keys(byKind))
	some := byKind[kinds[r.IntN(len(kinds))]]
	path := some[r.IntN(len(some))]
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if os.IsNotExist(err) {
		return f.flip(t, i, r)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		t.Fatal(err)
	}
	at = r.Int64N(max(1, info.Size()))
	b := make([]byte, 1)
	if _, err := file.ReadAt(b, at); err != nil {
		return f.flip(t, i, r) // it was cut meanwhile
	}
	b[0] ^= byte(1 + r.IntN(255))
	if _, err := file.WriteAt(b, at); err != nil {
		t.Fatal(err)
	}
	return strings.TrimPrefix(path, dir+"/"), at
}
