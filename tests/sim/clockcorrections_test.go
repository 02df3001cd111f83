package sim_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"leat/cluster/logtime"
	"leat/cmd/server"
	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/faults"
	"leat/tests/sim/kafkaclient"
)

// expiring is a thing that ends between 15 and 50 minutes after it was made.
type expiring struct {
	name     string
	hasEnded func() bool
}

// makeExpiring makes one thing of each kind that ends by time. The nodes keep one backup in the folder backups.
func makeExpiring(c *sim.Cluster, backups string) []expiring {
	const ttlMs = 3_000_000
	post := func(path, body string) sim.Response { return c.Admin.Retry("POST", path, body) }
	answers := func(path, text string) bool {
		return strings.Contains(string(c.Admin.Retry("GET", path, "").Body), text)
	}
	rows := func(query string) func() bool {
		return func() bool { return answers("/queries/"+query+"/results", `"n":1`) }
	}
	for _, topic := range []string{"aging", "events", "jobs", "pending"} {
		c.CreateTopic(topic, 1)
	}
	post("/broker/retention", fmt.Sprintf(`{"topic":"aging","ttl_ms":%d}`, ttlMs))
	post("/broker/topics/aging/produce", `"old"`)
	post(fmt.Sprintf("/kv/app/session?ttl_ms=%d", ttlMs), "1")
	for name, source := range map[string]string{
		"appended": ``,
		"delayed":  `,"event_time":"at","max_delay":"5s"`,
		"idle":     `,"event_time":"at","idle_timeout":"50m","idle_advance":true`,
	} { // a simulation begins at a full hour
		post("/queries", fmt.Sprintf(
			`{"name":%q,"source":{"topic":"events"%s},"window":{"tumbling":"50m"},"aggregate":{"n":"count()"}}`, name, source))
	}
	post("/broker/topics/jobs/produce", "1")
	lease := fmt.Sprintf("/broker/queue/jobs/workers?lease_ms=%d", ttlMs)
	if !answers(lease, `"attempt":1`) {
		c.Fatalf("no job is leased")
	}
	producer, err := kafkaclient.NewTransactor(c, c.NewClient("producer"), "open", 15*time.Minute)
	c.Must(err)
	c.Must(producer.Produce("pending", 0, []byte("1")))
	producer.Close()
	firstBackup := func() string {
		files, err := os.ReadDir(backups)
		c.Must(err)
		for _, f := range files {
			if strings.HasSuffix(f.Name(), ".backup") {
				return f.Name()
			}
		}
		return ""
	}
	testenv.Eventually(c.T, "there is a backup", func() bool { return firstBackup() != "" })
	backup, began := firstBackup(), time.Now()
	post("/broker/topics/events/produce", fmt.Sprintf(`{"at":%d}`, began.UnixMilli()))
	later := fmt.Sprintf(`SELECT CASE WHEN now() > to_timestamp(%d) THEN 'after' END`, began.Unix()+ttlMs/1000)
	return []expiring{
		{"a record", func() bool { return answers("/broker/consume/aging/check/0", `"count":0`) }},
		{"a key", func() bool { return c.Admin.Call("GET", "/kv/app/session", "").Status == 404 }},
		{"a lease", func() bool { return answers(lease, `"attempt":2`) }},
		{"a transaction", func() bool { return !answers("/transactions", `"open"`) }},
		{"a backup", func() bool { return firstBackup() != backup }},
		{"a window by append time", rows("appended")},
		{"a window with max_delay", rows("delayed")},
		{"a window with idle_advance", rows("idle")},
		{"now() in a statement", func() bool { return strings.Contains(string(post("/sql", later).Body), `"after"`) }},
	}
}

func setClocks(offset time.Duration, nodes ...*sim.Node) {
	for _, n := range nodes {
		n.Clock.SetOffset(offset)
	}
}

// TestWhenAJumpIsBelieved: nothing ends while a jump is in doubt, and everything ends once it is believed.
func TestWhenAJumpIsBelieved(t *testing.T) {
	testenv.Slow(t)
	for name, c := range map[string]struct {
		nodes   int
		believe func(nodes []*sim.Node) // the clock of the first node is an hour ahead
	}{
		"after-ten-minutes": {1, func([]*sim.Node) { time.Sleep(logtime.BelieveAfter) }},
		"after-sleep": {1, func(nodes []*sim.Node) {
			nodes[0].Clock.SetOffset(0)
			nodes[0].Clock.Sleep(time.Hour)
		}},
		"at-the-start": {1, func(nodes []*sim.Node) {
			nodes[0].Stop()
			nodes[0].Start()
		}},
		"with-a-majority": {3, func(nodes []*sim.Node) { nodes[1].Clock.SetOffset(time.Hour) }},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Test(t, func(t *testing.T, seed uint64) {
				backups := t.TempDir()
				cluster := sim.Start(t, seed, c.nodes, func(s *server.Settings) {
					s.Backups = server.Backups{To: backups, Every: "50m", Keep: 1}
				})
				things, nodes := makeExpiring(cluster, backups), cluster.Shuffled()
				for _, offset := range []time.Duration{time.Hour, 0, -time.Hour, 0, time.Hour} {
					nodes[0].Clock.SetOffset(offset)
					time.Sleep(70 * time.Second) // a node looks at its backups once a minute
					cluster.AwaitLogTime(0, 0)
					for _, thing := range things {
						if thing.hasEnded() {
							cluster.Fatalf("with a clock that is %s ahead, %s has ended", offset, thing.name)
						}
					}
				}
				c.believe(nodes)
				cluster.AwaitLogTime(time.Hour, sim.ProgressLimit)
				for _, thing := range things {
					cluster.Within(2*time.Minute, thing.name+" ends", func() error {
						if !thing.hasEnded() {
							time.Sleep(time.Second)
							return errors.New("it has not")
						}
						return nil
					})
				}
			})
		})
	}
}

// TestSlowClockAtStart runs its fault on three nodes, where the two that return are divided about the time.
func TestSlowClockAtStart(t *testing.T) {
	sim.Test(t, sim.Scenario{Faults: faults.Named("slow-clock-at-start")}.Run)
}

// TestCorrectedClocks: log time has followed clocks that were ahead. After their correction locks still end, and log
// time returns to the true time, so that live records are no longer late.
func TestCorrectedClocks(t *testing.T) {
	testenv.Slow(t)
	const ahead = 20 * time.Second
	restart := func(c *sim.Cluster) {
		sim.Kill(c.Nodes()...)
		c.StartAll()
	}
	for name, c := range map[string]struct {
		nodes                int
		afterJump, corrected func(*sim.Cluster)
	}{
		"running":  {3, func(*sim.Cluster) {}, func(*sim.Cluster) {}},
		"failover": {3, func(*sim.Cluster) {}, func(c *sim.Cluster) { c.Shuffled()[0].Stop() }},
		"restart":  {3, restart, restart},
		"lone":     {1, restart, restart},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Test(t, func(t *testing.T, seed uint64) {
				cluster := sim.Start(t, seed, c.nodes)
				cluster.CreateTopic("clicks", 1)
				cluster.Admin.Retry("POST", "/queries", `{"name":"rate","source":{"topic":"clicks","event_time":"at",
					"max_delay":"5s"},"window":{"tumbling":"1s"},"aggregate":{"n":"count()"}}`)
				sent := 0
				sendAndCountLate := func() int {
					cluster.Admin.Retry("POST", "/broker/topics/clicks/produce", fmt.Sprintf(`{"at":%d}`, time.Now().UnixMilli()))
					sent++
					var status struct{ Rows struct{ In, Late int } }
					cluster.Within(sim.ProgressLimit, "the query reads a record", func() error {
						if err := cluster.Admin.Call("GET", "/queries/rate", "").Decode(&status); err != nil || status.Rows.In < sent {
							return fmt.Errorf("%+v, %v", status, err)
						}
						return nil
					})
					return status.Rows.Late
				}
				setClocks(ahead, cluster.Nodes()...)
				c.afterJump(cluster)
				cluster.AwaitLogTime(ahead, sim.ProgressLimit)
				sendAndCountLate()
				setClocks(0, cluster.Nodes()...)
				corrected := time.Now()
				c.corrected(cluster)
				cluster.TakeLock(2 * time.Second).AwaitEnd(4 * time.Second)
				cluster.AwaitLogTime(0, time.Until(corrected.Add(2*ahead+5*time.Second)))
				if before, after := sendAndCountLate(), sendAndCountLate(); after != before {
					cluster.Fatalf("live records are still late")
				}
			})
		})
	}
}
