package repair

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/fsm"
	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log"
)

// padding gives each record an entry in the index of its segment. Damage extends to the next such entry.
const padding = 64 << 10

var (
	partition = state.PartitionID{Topic: 1}
	values    = []string{"first record", "second record", "third record", "fourth record"}
)

// node has a replica with the records in values, each in a frame of its own.
type node struct {
	*Shard
	t   *testing.T
	dir string
	log bytes.Buffer
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newNode(life context.Context, t *testing.T, others Others) *node {
	n := &node{t: t, dir: t.TempDir()}
	n.Shard = New(life, 2, others, slog.New(slog.NewTextHandler(&n.log, nil)))
	n.Use(fsm.New(fsm.Config{Shard: 2, Dir: n.dir, FS: log.OS(), Repairer: n.Shard}))
	_, err := n.machine.Open(nil)
	must(t, err)
	t.Cleanup(func() { _ = n.machine.Close() })
	n.apply(func(dst []byte) []byte { return proposal.EncodeOpen(dst, partition.Topic, []int32{0}) })
	for _, value := range values {
		a := proposal.Append{Partition: partition}
		a.Block.Add(nil, append([]byte(value), make([]byte, padding)...))
		n.apply(a.Encode)
	}
	must(t, n.machine.Sync())
	return n
}

func (n *node) apply(encode func([]byte) []byte) {
	index, entry := n.machine.Store().Applied()+1, proposal.Begin(nil)
	proposal.SetTime(entry, int64(index))
	_, err := n.machine.Update([]sm.Entry{{Index: index, Cmd: encode(entry)}})
	must(n.t, err)
}

// damage changes a record on the disk.
func (n *node) damage(offset int) *node {
	names, _ := filepath.Glob(filepath.Join(n.dir, "p", "*", "*.seg"))
	content, err := os.ReadFile(names[0])
	must(n.t, err)
	content[bytes.Index(content, []byte(values[offset]))] ^= 1
	must(n.t, os.WriteFile(names[0], content, 0o600))
	return n
}

func (n *node) read(offset log.Offset) (string, error) {
	p, _ := n.machine.Store().Partition(partition)
	frames, err := p.Read(offset, 1, nil)
	if err != nil {
		return "", err
	}
	records := frames.Records(offset)
	r, _ := records.Next()
	return strings.TrimRight(string(r.Value), "\x00"), records.Err()
}

func (n *node) want(damaged, repaired int) {
	n.t.Helper()
	if d, r := n.Damaged(); len(d) != damaged || r != repaired || n.IsDamaged() != (damaged > 0) {
		n.t.Errorf("damage %v and %d repairs, want %d and %d", d, r, damaged, repaired)
	}
}

// peers implements Others with the nodes a, b and c. A missing one refuses calls.
type peers struct {
	nodes map[string]*node
	calls int
	hang  bool
}

func (p *peers) Names() []string { return []string{"a", "b", "c"} }

func (p *peers) Records(ctx context.Context, name string, r *Range, a *Run) error {
	p.calls++
	if p.hang {
		<-ctx.Done()
	}
	if p.nodes[name] == nil {
		return errors.New("connection refused")
	}
	return p.nodes[name].Records(r, a)
}

func TestReadRepairs(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	others := &peers{nodes: map[string]*node{"b": newNode(ctx, t, nil).damage(1), "c": newNode(ctx, t, nil)}}
	n := newNode(ctx, t, others).damage(1)
	for range 2 { // the second read needs no other node
		if got, err := n.read(1); err != nil || got != values[1] || others.calls != 3 {
			t.Errorf("read %q, %v, with %d calls", got, err, others.calls)
		}
	}
	n.want(0, 1)
	if !strings.Contains(n.log.String(), "node=c") {
		t.Errorf("the log does not name the source: %s", &n.log)
	}
}

func TestDamageWithoutCopy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		others := &peers{}
		n := newNode(t.Context(), t, others).damage(1)
		for _, step := range []struct {
			after time.Duration
			calls int
		}{{0, 3}, {retryEvery - 1, 3}, {1, 6}} {
			time.Sleep(step.after)
			if _, err := n.read(1); !fault.Retryable(err) || others.calls != step.calls {
				t.Errorf("%v after %d calls, want %d", err, others.calls, step.calls)
			}
		}
		if count := strings.Count(n.log.String(), "level=ERROR"); count != 1 {
			t.Errorf("the damage was logged %d times", count)
		}
		cut, err := n.machine.Cut()
		must(t, err)
		if err := n.CheckBackup(cut); fault.KindOf(err) != fault.Corrupt {
			t.Errorf("a backup with damaged records: %v", err)
		}
		cut.Release()
		n.want(1, 0)
		n.apply(func(dst []byte) []byte { return proposal.EncodeDrop(dst, partition.Topic) })
		n.retry()
		n.want(0, 0)
	})
}

// TestSingleNode checks that clients are not told to wait for a repair that cannot come.
func TestSingleNode(t *testing.T) {
	t.Parallel()
	n := newNode(t.Context(), t, nil).damage(1)
	if _, err := n.read(1); fault.KindOf(err) != fault.Corrupt {
		t.Errorf("read of a damaged record: %v", err)
	}
	if got, err := n.read(2); err != nil || got != values[2] {
		t.Errorf("read after the damage: %q, %v", got, err)
	}
}

// TestCheck checks that the background finds damage that nobody reads, also after other damage, and repairs it when
// another node returns.
func TestCheck(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		others := &peers{}
		n, intact := newNode(t.Context(), t, others).damage(0).damage(2), newNode(t.Context(), t, nil)
		check := func(d time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), d)
			defer cancel()
			Check(ctx, func() []*Shard { return []*Shard{n.Shard} })
		}
		check(retryEvery / 2)
		if damaged, _ := n.Damaged(); len(damaged) == 0 || damaged[0].From != 0 || damaged[len(damaged)-1].To != 3 {
			t.Errorf("damage %v, want the records 0 and 2", damaged)
		}
		others.nodes = map[string]*node{"a": intact}
		check(3 * retryEvery) // the retry repairs the first place
		check(retryEvery)     // and the next check the second
		others.nodes = nil
		for offset, want := range values {
			if got, err := n.read(log.Offset(offset)); err != nil || got != want || n.IsDamaged() {
				t.Errorf("record %d after the repair: %q, %v", offset, got, err)
			}
		}
	})
}

func TestFetchEndsWithNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		life, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		began := time.Now()
		_, err := New(life, 2, &peers{hang: true}, slog.Default()).Fetch(partition, 0, 1)
		if err == nil || time.Since(began) != time.Second {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}
