package faults

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"leat/tests/sim"
)

const (
	pageBytes = 4096
	// verifyTime is how long a node takes after its start to verify its few records and its raft log.
	verifyTime = 5 * time.Second
)

// numberedName matches an element of a path that has a number. Its group is the extension.
var numberedName = regexp.MustCompile(`[^/.]*\d[^/.]*(\.[a-z]+)?`)

// Damage returns the faults that change a random file of one node. The node then has to serve everything, with the help
// of the others, or to exit with the name of the file. In that case it rejoins.
func Damage() []sim.Fault {
	return []sim.Fault{
		DamagedFile(""),
		{Name: "flipped-byte", Inject: flipWhileRunning},
	}
}

// DamagedFile returns the fault that kills a node, and damages a bit, a page or the tail of a file that matches a
// pattern of Node.Glob. "" stands for all files.
func DamagedFile(pattern string) sim.Fault {
	ways := []func([]byte, *rand.Rand) []byte{flipBit, clearPage, cutTail}
	return sim.Fault{Name: "damaged-file", Inject: func(c *sim.Cluster) func() {
		p, n := prepareDamage(c)
		if len(n.Glob("raft/index")) == 0 { // a small raft log saves its index only at a shutdown
			n.Stop()
			n.Start()
			c.AwaitSettled()
		}
		sim.Kill(n)
		name := chooseFile(c, n, pattern)
		way := c.Rand.IntN(len(ways))
		c.Logf("%s of %s on %s is damaged", []string{"a bit", "a page", "the tail"}[way], name, n)
		contents := ways[way](n.ReadFile(name), c.Rand)
		file, err := n.Disk.Open(n.Path(name))
		c.Must(err)
		_, err = file.WriteAt(contents, 0)
		c.Must(errors.Join(err, file.Truncate(int64(len(contents))), file.Sync(), file.Close()))
		return func() {
			n.AllowExit(true)
			n.Start()
			recoverFromDamage(p, n, name)
		}
	}}
}

func flipBit(contents []byte, r *rand.Rand) []byte {
	contents[r.IntN(len(contents))] ^= 1 << r.IntN(8)
	return contents
}

func clearPage(contents []byte, r *rand.Rand) []byte {
	at := r.IntN(len(contents)) / pageBytes * pageBytes
	clear(contents[at:min(at+pageBytes, len(contents))])
	return contents
}

func cutTail(contents []byte, r *rand.Rand) []byte {
	return contents[:len(contents)-1-r.IntN((len(contents)+2)/3)]
}

// flipWhileRunning changes a byte under a running node, which is later killed and started again.
func flipWhileRunning(c *sim.Cluster) func() {
	p, n := prepareDamage(c)
	n.AllowExit(true)
	synctest.Wait() // the node changes no file until time passes
	name := chooseFile(c, n, "")
	contents := n.ReadFile(name)
	at := c.Rand.IntN(len(contents))
	c.Logf("byte %d of %s on %s is flipped", at, name, n)
	file, err := n.Disk.Open(n.Path(name))
	c.Must(err)
	_, err = file.WriteAt([]byte{contents[at] ^ byte(1+c.Rand.IntN(255))}, int64(at))
	c.Must(errors.Join(err, file.Sync(), file.Close()))
	return func() {
		if exited, _ := n.Exited(); !exited {
			sim.Kill(n)
			n.Start()
		}
		recoverFromDamage(p, n, name)
	}
}

// prepareDamage returns a node that has stored a large append, and so has payload files.
func prepareDamage(c *sim.Cluster) (*probe, *sim.Node) {
	p := newProbe(c)
	c.Admin.Retry("POST", p.batchPath()+"&idempotency_key=ballast", ballast(ballastRecords/4))
	time.Sleep(compactionInterval)
	leader, followers := c.Replicas(p.shard)
	n := append(followers, leader)[c.Rand.IntN(len(followers)+1)]
	n.AllowDamage()
	return p, n
}

// chooseFile returns a file that is not empty. Each kind of file is as likely as any other.
func chooseFile(c *sim.Cluster, n *sim.Node, pattern string) string {
	names, byKind := n.Files(), make(map[string][]string)
	if pattern != "" {
		names = n.Glob(pattern)
	}
	for _, name := range names {
		if info, err := n.Disk.Lstat(n.Path(name)); err == nil && info.Size() > 0 && !strings.HasPrefix(name, "before-") {
			kind := numberedName.ReplaceAllString(name, "*$1")
			byKind[kind] = append(byKind[kind], name)
		}
	}
	if len(byKind) == 0 {
		c.Fatalf("%s has no file %s", n, pattern)
	}
	kinds := slices.Sorted(maps.Keys(byKind))
	names = byKind[kinds[c.Rand.IntN(len(kinds))]]
	return names[c.Rand.IntN(len(names))]
}

// awaitReadyOrExit waits until a node that may exit is ready and has verified its files. It returns the reason if the
// node has exited instead. Afterwards the node must not exit.
func awaitReadyOrExit(c *sim.Cluster, n *sim.Node) error {
	c.Within(sim.SettleLimit, n.ID+" is ready or exits", func() error {
		if exited, _ := n.Exited(); exited {
			return nil
		}
		return c.Admin.CallAt(n, "GET", "/ready", "").Failure()
	})
	time.Sleep(verifyTime)
	exited, reason := n.Exited()
	n.AllowExit(false)
	if exited && reason == nil {
		c.Fatalf("%s has exited without a reason", n)
	}
	return reason
}

// recoverFromDamage waits until a node has verified its files, and lets it rejoin if it has exited.
func recoverFromDamage(p *probe, n *sim.Node, name string) {
	c := p.cluster
	if reason := awaitReadyOrExit(c, n); reason != nil {
		text := reason.Error()
		if !strings.Contains(text, filepath.Base(name)) && !strings.Contains(text, filepath.Dir(name)+" ends") {
			c.Fatalf("%s has exited without naming %s: %s", n, name, text)
		}
		c.Rejoin(n)
		n.Start()
	}
	c.AwaitSettled()
	c.Within(sim.ProgressLimit, n.ID+" has the large append", func() error { return p.checkBallast(n) })
	p.delete()
}

func (p *probe) checkBallast(n *sim.Node) error {
	var page struct{ Messages []struct{ Value string } }
	path := fmt.Sprintf("/broker/consume/%s/probe/%d?offset=1", p.topic, p.partition)
	if err := p.cluster.Admin.CallAt(n, "GET", path, "").Decode(&page); err != nil {
		return err
	}
	for i, m := range page.Messages {
		if m.Value+"\n" != ballast(1) {
			p.cluster.Fatalf("%s serves a damaged record at offset %d", n, i+1)
		}
	}
	if len(page.Messages) != ballastRecords/4 {
		return fmt.Errorf("it has %d records", len(page.Messages))
	}
	return nil
}
