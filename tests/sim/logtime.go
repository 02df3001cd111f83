package sim

import (
	"fmt"
	"time"
)

// logTimeError is how far log time may be from the true time while the clocks are correct.
const logTimeError = 250 * time.Millisecond

// AwaitLogTime waits until the log time of all shards on all running nodes is ahead of the true time by want.
func (c *Cluster) AwaitLogTime(want, limit time.Duration) {
	c.Within(limit, fmt.Sprintf("log time is %s ahead", want), func() error {
		for _, n := range c.Nodes() {
			if !n.Running() {
				continue
			}
			var state struct {
				Shards []struct {
					Shard    uint64
					OffsetMs int64 `json:"log_time_offset_ms"`
				}
			}
			if err := c.Admin.CallAt(n, "GET", "/cluster", "").Decode(&state); err != nil {
				return err
			}
			for _, s := range state.Shards {
				ahead := time.Duration(s.OffsetMs)*time.Millisecond + n.Clock.Offset()
				if (ahead - want).Abs() > logTimeError {
					return fmt.Errorf("that of shard %d on %s is %s ahead", s.Shard, n, ahead)
				}
			}
		}
		return nil
	})
}

// Skip lets time pass at once on all nodes, as if their machines had slept, and waits until log time has followed.
// Unlike time.Sleep, it costs the same for any d. All nodes have to be running, with correct clocks.
func (c *Cluster) Skip(d time.Duration) {
	nodes := c.Nodes()
	for _, n := range nodes {
		n.Clock.Sleep(d)
	}
	c.AwaitLogTime(nodes[0].Clock.Offset(), ProgressLimit)
}

// Lock is a key with a TTL.
type Lock struct {
	Path    string
	cluster *Cluster
	until   time.Time // it must not expire before this time
}

// TakeLock writes a new key with a TTL.
func (c *Cluster) TakeLock(ttl time.Duration) Lock {
	lock := Lock{Path: fmt.Sprintf("/kv/locks/%x", c.Rand.Uint64()), cluster: c}
	c.Within(ProgressLimit, "a lock is taken", func() error {
		lock.until = time.Now().Add(ttl - logTimeError)
		return c.Admin.Call("POST", fmt.Sprintf("%s?ttl_ms=%d", lock.Path, ttl.Milliseconds()), "mine").Failure()
	})
	return lock
}

// CheckHeld fails the simulation if the lock has ended early. It reports whether the lock exists.
func (l Lock) CheckHeld() (held bool) {
	c := l.cluster
	c.Within(ProgressLimit, "a lock is read", func() error {
		r := c.Admin.Call("GET", l.Path, "")
		if held = r.Status != 404; held {
			return r.Failure()
		}
		return nil
	})
	if early := time.Until(l.until); !held && early > 0 {
		c.Fatalf("the lock %s has ended %s early", l.Path, early)
	}
	return held
}

// AwaitEnd waits until the lock has ended. The simulation fails if that is early, or later than the limit allows.
func (l Lock) AwaitEnd(late time.Duration) {
	for l.CheckHeld() {
		if time.Since(l.until) > late {
			l.cluster.Fatalf("the lock %s is held %s after its end", l.Path, time.Since(l.until))
		}
		time.Sleep(logTimeError)
	}
}
