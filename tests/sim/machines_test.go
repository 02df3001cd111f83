package sim_test

import (
	"strings"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/tests/sim"
)

// These tests show that the simulated faults of a machine reach the product.

func TestClockOffset(t *testing.T) {
	testenv.VirtualTime(t, func(t *testing.T) {
		var clock sim.Clock
		before := clock.Now()
		clock.SetOffset(-time.Hour)
		after := <-clock.After(time.Second)
		if after.Sub(before) != time.Second || after.UnixNano() != time.Now().Add(-time.Hour).UnixNano() {
			t.Errorf("a second after %s, the clock shows %s", before, after)
		}
	})
}

func TestDiskFaultsReachWrites(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		c := sim.Start(t, seed, 1)
		disk := c.Nodes()[0].Disk
		write := func() sim.Response { return c.Admin.Call("POST", "/kv/space/key", "value") }
		disk.SetSyncDelay(time.Second)
		began := time.Now()
		if r := write(); r.Status != 200 || time.Since(began) < time.Second {
			t.Errorf("a slow disk gives %s after %s", r, time.Since(began))
		}
		disk.Hang()
		if r := write(); r.Status == 200 {
			t.Errorf("a hanging disk gives %s", r)
		}
		disk.Heal()
		disk.Fill(16 << 20)
		testenv.Eventually(t, "the disk is full", func() bool { return write().Code() == "disk_full" })
		disk.Heal()
		testenv.Succeeds(t, "the disk has room", func() error { return write().Failure() })
	})
}

// TestFreezeIsNoticed: a write that has waited in the socket of a frozen node is refused.
func TestFreezeIsNoticed(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		c := sim.Start(t, seed, 3)
		n := c.Nodes()[0]
		c.Admin.Header.Set("Leat-Forward", "1")
		c.Admin.HTTP.Timeout = time.Minute
		time.AfterFunc(10*time.Second, n.Freeze())
		if r := c.Admin.CallAt(n, "POST", "/kv/space/key", "value"); !strings.Contains(r.String(), "was frozen") {
			t.Errorf("the node answers %s", r)
		}
	})
}
