// Package keys reads, writes and watches keys over HTTP.
package keys

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"leat/internal/testenv"
	"leat/tests/history"
	"leat/tests/sim"
)

const (
	watched = "keys"
	pause   = 250 * time.Millisecond
)

// Workload checks that each key is a linearizable register with compare-and-swap and a TTL, and that watchers miss no
// change. Expiry may take as long as a fault and the recovery from it.
func Workload() sim.Workload { return ExpiringWithin(2 * sim.ProgressLimit) }

// ExpiringWithin is Workload with a limit on how long a key may outlive its TTL.
func ExpiringWithin(late time.Duration) sim.Workload {
	return sim.Workload{Name: "keys", Start: func(c *sim.Cluster) func() { return start(c, late) }}
}

func start(c *sim.Cluster, late time.Duration) (check func()) {
	registers := history.NewRegisters(watched, "keys_a", watched, "keys_b")
	for range 3 {
		c.GoRecorder("keys/client", pause, registers.Step)
	}
	c.GoRecorder("keys/expiry", pause, expirer(registers))
	c.Go("keys/overlap", pause/2, overlapper(c, registers))
	w := &watcher{cluster: c}
	c.Go("keys/watcher", pause/5, w.step)
	return func() {
		for _, n := range c.Nodes() {
			testenv.Succeeds(c.T, "all keys are read", func() error {
				_, err := registers.ReadAll(c.Admin.RecorderAt(n))
				return err
			})
		}
		operations, err := registers.Check(late)
		c.Must(err)
		c.Complete("the watcher is up to date", func(client *history.Client) error {
			_ = w.step(c.Admin) // there may be no more changes
			versions, err := registers.ReadAll(client)
			if err != nil {
				return err
			}
			return w.compare(versions)
		})
		changes := 0
		for _, watch := range w.watches {
			c.Must(registers.CheckWatch(*watch))
			changes += len(watch.Changes)
		}
		c.Logf("keys: %d operations; %d changes in %d watches", operations, changes, len(w.watches))
	}
}

// expirer returns a step that sets a key with a TTL, and makes progress when that has expired.
func expirer(registers *history.Registers) history.Step {
	const ttl, putsPerKey = 200 * time.Millisecond, 8
	key, puts, exists := "", 0, false
	return func(c *history.Client) error {
		if !exists {
			puts++
			key = fmt.Sprintf("%s/brief%d", watched, puts/putsPerKey)
			if _, err := registers.Put(c, key, ttl); err != nil {
				return err
			}
			exists = true
			time.Sleep(2 * ttl)
		}
		version, err := registers.Version(c, key)
		if version != 0 {
			return errors.New(key + " has not expired")
		}
		exists = err != nil
		return err
	}
}

// overlapper returns a step that writes a key at one node, and reads it at another while an earlier read is in progress
// there. Reads share their confirmation by the leader, and must not share one that is older than the write.
func overlapper(c *sim.Cluster, registers *history.Registers) func(*sim.Client) error {
	const maxReadTime = 300 * time.Millisecond
	reader, writer, steps := c.NewClient("keys/overlap"), c.NewClient("keys/overlap"), 0
	writer.HTTP.Timeout = time.Second
	return func(client *sim.Client) error {
		steps++
		n, key := client.Node(), fmt.Sprintf("keys_%c/overlap%d", 'a'+steps%2, steps/8)
		client.FailOver()
		began := time.Now()
		if _, err := registers.Version(client.RecorderAt(n), key); err != nil {
			return err
		}
		readTime := min(time.Since(began), maxReadTime)
		var reading sync.WaitGroup
		defer reading.Wait()
		reading.Go(func() { _, _ = registers.Version(reader.RecorderAt(n), key) }) // the history has its outcome
		// The write has to reach the leader after that read's request for a confirmation.
		time.Sleep(time.Duration(client.Rand.Float64() * 0.7 * float64(readTime)))
		if _, err := registers.Put(writer.RecorderAt(client.Node()), key, 0); err != nil {
			return nil // the first read is progress, because no two adjacent nodes need to be up
		}
		_, err := registers.Version(client.RecorderAt(n), key)
		return err
	}
}
