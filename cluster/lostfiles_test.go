package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"leat/internal/fault"
	"leat/internal/testenv"
)

// TestSingleNodeDetectsLostFiles: a single node refuses to start after it has lost files. Each kind of loss is detected
// by a different check.
func TestSingleNodeDetectsLostFiles(t *testing.T) {
	t.Parallel()
	c := Config{Dir: t.TempDir(), CheckpointEvery: 10 * time.Millisecond}
	early := t.TempDir()
	write := func(t *testing.T) {
		r := start(t, c)
		if _, err := r.CreateTopic(within(t, testenv.Patience), "orders", 1); err != nil && fault.KindOf(err) != fault.Conflict {
			t.Fatal(err)
		}
		g := &group{t: t, nodes: []*running{r}}
		for range 200 {
			g.append("orders", 0, "x")
		}
		r.maintenance.CompactRaftLog(within(t, testenv.Patience))
		must(t, r.stop())
	}
	testenv.VirtualTime(t, func(t *testing.T) {
		write(t)
		must(t, os.CopyFS(early, os.DirFS(c.Dir)))
		write(t)
	})
	older := func(dir, name string) error {
		name = filepath.Join(dir, name)
		return errors.Join(os.RemoveAll(name), os.CopyFS(name, os.DirFS(strings.Replace(name, dir, early, 1))))
	}
	for _, lost := range []struct {
		name, code, says string
		do               func(dir string) error
	}{
		{"nothing", "", "", func(string) error { return nil }},
		{"the raft log and the state", "log_truncated", "is empty or missing", func(dir string) error {
			return errors.Join(os.RemoveAll(filepath.Join(dir, "raft")), os.RemoveAll(filepath.Join(dir, "shards")))
		}},
		{"the last half of the raft log", "log_truncated", "the raft log in ", func(dir string) error { return older(dir, "raft") }},
		{"the last half of the state", "corrupt", "the raft log relies on it", func(dir string) error { return older(dir, "shards") }},
		{"a byte of what names the directory for raft", "", "", func(dir string) error { return corruptLastByte(dir, "NODEHOST.ID") }},
		{"a byte of what describes the directory for raft", "", "", func(dir string) error { return corruptLastByte(dir, "dragonboat.ds") }},
		{"a bit of what the directory is", "", "", func(dir string) error {
			name := filepath.Join(dir, "identity.json")
			content, err := os.ReadFile(name)
			changed := strings.Replace(string(content), `"replica_id": 1`, `"replica_id": 3`, 1)
			return errors.Join(err, os.WriteFile(name, []byte(changed), 0o600))
		}},
		{"a bit of what the directory is, and the copy", "corrupt", "the checksum does not match", func(dir string) error {
			name := filepath.Join(dir, "identity.json")
			content, err := os.ReadFile(name)
			changed := strings.Replace(string(content), `"replica_id": 1`, `"replica_id": 3`, 1)
			return errors.Join(err, os.WriteFile(name, []byte(changed), 0o600), os.Remove(name+".copy"))
		}},
		{"a byte of a checkpoint", "", "", func(dir string) error {
			name := filepath.Join(dir, "shards", "2", "checkpoint")
			content, err := os.ReadFile(name)
			content[len(content)/2] ^= 4
			return errors.Join(err, os.WriteFile(name, content, 0o600))
		}},
	} {
		runVirtual(t, lost.name, func(t *testing.T) {
			again := c
			again.Dir = t.TempDir()
			must(t, errors.Join(os.CopyFS(again.Dir, os.DirFS(c.Dir)), lost.do(again.Dir)))
			n, err := Open(t.Context(), again)
			if err == nil {
				must(t, serve(t, n).stop())
			}
			if f := fault.As(err); (lost.code == "") != (err == nil) || f != nil && f.Code != lost.code || err != nil && !strings.Contains(err.Error(), lost.says) {
				t.Fatalf("the node starts with %v", err)
			}
		})
	}
}

// corruptLastByte changes the last byte of one of dragonboat's own files.
func corruptLastByte(dir, name string) error {
	name = filepath.Join(dir, "nodehost", name)
	content, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	content[len(content)-1] ^= 4
	return os.WriteFile(name, content, 0o600)
}
