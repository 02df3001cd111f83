package commands

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/client"
	"leat/cmd/server"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

var alertScenes = []alertScene{
	{"queries", playQueries, []string{
		"LeatQueryFailed", "LeatQueryStateNearLimit", "LeatQueryRowsAreOverdue", "LeatSinkSkipsRows", "LeatSinkWaits",
		"LeatGroupFallsBehind", "LeatTransactionStaysOpen", "LeatManyAbortedRanges", "LeatQueryLeavesOutRows",
		"LeatQueueSkipsJobs",
	}},
	{"a lone node", playLoneNode, []string{
		"LeatBackupIsOld", "LeatRecordsAreDamaged", "LeatNodeIsDown", "LeatClusterIsGone",
	}},
	{"an object store", playObjectStore, []string{
		"LeatObjectIsLost", "LeatObjectStoreIsDown", "LeatRecordsDoNotMove", "LeatSweepFails",
	}},
	{"restarts", playRestarts, []string{"LeatNodeKeepsRestarting"}},
	{"a wrong clock", playWrongClock, []string{"LeatClockIsWrong"}},
	{"old certificates", playOldCertificates, []string{"LeatCertificateExpires", "LeatReloadIsRefused"}},
	{"a hanging disk", playHangingDisk, []string{"LeatDiskHangs"}},
	{"a full disk", playFullDisk, []string{"LeatDiskFillsUp", "LeatDiskIsFull", "LeatQueryIsStuck", "LeatQueryFallsBehind"}},
	{"a full member", playFullMember, []string{"LeatDiskIsFull", "LeatReplicaFallsBehind", "LeatNodeStaysBehind"}},
	{"members", playMembers, []string{
		"LeatRecordsWereRepaired", "LeatNodeIsCutOff", "LeatNodeIsNotReady", "LeatReplicaDiverged",
		"LeatMemberIsUnreachable", "LeatShardHasNoLeader",
	}},
	{"Postgres", playPostgres, []string{
		"LeatResultIsStale", "LeatSourceRetainsWAL", "LeatSourceSlotAtRisk", "LeatSourceFails", "LeatSourceNotMeasured",
		"LeatSourceNotDeleted",
	}},
	{"Kafka", playKafka, []string{"LeatSourceTopicWaits", "LeatSourceFallsBehind", "LeatSourceTableStopped"}},
}

// briefly returns the context of a request that may fail because of the fault in the scene.
func (s *alertStage) briefly() context.Context {
	ctx, cancel := context.WithTimeout(s.Context(), 2*time.Second)
	s.Cleanup(cancel)
	return ctx
}

// produce stores records in a topic, which has one partition if it is new.
func (s *alertStage) produce(c *nodetest.Client, topic string, values ...string) {
	s.Helper()
	testenv.Succeeds(s, "records are stored in "+topic, func() error {
		_, _ = c.CreateTopic(s.Context(), topic, new(1)) // it may exist
		_, err := c.ProduceLines(s.Context(), topic, []byte(strings.Join(values, "\n")), client.ProduceOptions{})
		return err
	})
}

func instance(url string) string {
	return fmt.Sprintf("{instance=%q}", strings.TrimPrefix(url, "http://"))
}

func playQueries(s *alertStage) {
	var status atomic.Int32
	status.Store(http.StatusOK)
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(status.Load())) }))
	s.Cleanup(hook.Close)
	broker := strconv.Itoa(testenv.Ports(s, 1))
	n := start(s, s.TempDir(), "--kafka-port", broker, "--webhook-allow", strings.TrimPrefix(hook.URL, "http://"))
	c, ctx := nodetest.Dial(s, n.URL), s.Context()
	for _, topic := range []string{"events", "large", "growing", "due", "held", "timed"} {
		s.produce(c, topic, `{"id":"first","at":0}`)
	}
	const counts = `"group_by":["id"],"aggregate":{"n":"count()"},"emit":"changes","max_disk_bytes":"1MiB"}`
	for _, spec := range []string{
		`{"name":"hook","source":{"topic":"events"},"sink":{"webhook":"` + hook.URL + `"}}`,
		`{"name":"keys","source":{"topic":"events"},"sink":{"kv":"keys","key":"id"},"on_error":{"topic":"errors"}}`,
		`{"name":"timer","source":{"topic":"due"},"filter":"at < now() - duration('3s')"}`,
		`{"name":"seconds","source":{"topic":"timed","event_time":"at","max_out_of_orderness":"0s"},` +
			`"window":{"tumbling":"1s"},"aggregate":{"n":"count()"}}`,
		`{"name":"large","source":{"topic":"large"},` + counts,
		`{"name":"growing","source":{"topic":"growing"},` + counts,
	} {
		c.MustStart(s, []byte(spec))
	}
	_, err := c.Commit(ctx, "events", "billing", 0, 1)
	s.check(err)
	s.produce(c, "jobs", "first")
	_, err = c.Queue("jobs", "mail").Configure(ctx, client.QueueSettings{})
	s.check(err)
	s.watch(n.URL)

	status.Store(http.StatusServiceUnavailable)
	ids := func(kib int) (records []string) {
		for i := range kib {
			records = append(records, fmt.Sprintf(`{"id":"%01000d"}`, i))
		}
		return records
	}
	s.produce(c, "large", ids(2000)...)
	s.produce(c, "growing", ids(900)...)
	producer, err := kgo.NewClient(kgo.SeedBrokers("127.0.0.1:"+broker), kgo.TransactionalID("shop"),
		kgo.TransactionTimeout(10*time.Minute), kgo.DefaultProduceTopic("held"))
	s.check(err)
	s.Cleanup(producer.Close)
	begin := func(topic string) {
		s.check(producer.BeginTransaction())
		s.check(producer.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("{}")}).FirstErr())
	}
	for range 4 {
		begin("held")
		s.check(producer.EndTransaction(ctx, kgo.TryAbort))
		s.produce(c, "held", "{}") // so that the aborted ranges are not merged
	}
	// The open transaction holds now() back before the row is due.
	s.produce(c, "due", fmt.Sprintf(`{"at":%d}`, time.Now().Add(5*time.Second).UnixMilli()))
	begin("due")
	jobs := int64(1)
	leaveOutRows := func() {
		s.produce(c, "jobs", "next")
		jobs++
		_, err := c.DeleteBefore(ctx, "jobs", 0, jobs)
		s.check(err)
		s.produce(c, "events", `{"id":null}`, `{"id":null}`)
		s.produce(c, "timed", `{"at":5000}`, `{"at":0}`, `{"at":"never"}`)
	}
	s.fires(leaveOutRows,
		`LeatQueryLeavesOutRows{query="seconds",rows="late"}`, `LeatQueryLeavesOutRows{query="seconds",rows="dead_lettered"}`,
		`LeatQueryFailed{query="large"}`, `LeatQueryStateNearLimit{query="growing"}`, `LeatQueryRowsAreOverdue{query="timer"}`,
		`LeatSinkSkipsRows{query="keys"}`, `LeatSinkWaits{query="hook"}`, `LeatGroupFallsBehind{group="billing"}`,
		`LeatTransactionStaysOpen{topic="due"}`, "LeatManyAbortedRanges", `LeatQueueSkipsJobs{group="mail"}`)
}

// damage flips a bit of a text in the segments of a node, and reports whether they have it.
func (s *alertStage) damage(dir, text string) (found bool) {
	s.Helper()
	s.check(filepath.WalkDir(filepath.Join(dir, "shards"), func(path string, _ fs.DirEntry, _ error) error {
		content, _ := os.ReadFile(path) // fails for folders, and for files that the node has deleted meanwhile
		at := bytes.Index(content, []byte(text))
		if at < 0 {
			return nil
		}
		file, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		defer file.Close()
		found = true
		_, err = file.WriteAt([]byte{content[at] ^ 1}, int64(at))
		return err
	}))
	return found
}

func playLoneNode(s *alertStage) {
	dir, place, record := s.TempDir(), filepath.Join(s.TempDir(), "backups"), rand.Text()
	n := start(s, dir, "--backup-to", place, "--backup-every", "3s")
	c := nodetest.Dial(s, n.URL)
	s.produce(c, "orders", record)
	s.watch(n.URL)

	testenv.Succeeds(s, "a file replaces the folder of the backups", func() error {
		_ = os.RemoveAll(place) // the node may create it again
		return os.WriteFile(place, nil, 0o600)
	})
	testenv.Eventually(s, "the record is in a segment", func() bool { return s.damage(dir, record) })
	s.fires(func() { _, _ = c.Fetch(s.briefly(), client.Fetch{Topic: "orders", Offset: new(int64(0))}) },
		"LeatBackupIsOld", "LeatRecordsAreDamaged"+instance(n.URL))
	n.Kill()
	s.fires(nil, "LeatNodeIsDown"+instance(n.URL))
	s.discover()
	s.fires(nil, "LeatClusterIsGone")
}

func playObjectStore(s *alertStage) {
	place := filepath.Join(s.TempDir(), "objects")
	n := start(s, s.TempDir(), "--tier-to", place, "--tier-keep", "8s")
	c := nodetest.Dial(s, n.URL)
	for _, topic := range []string{"first", "second"} {
		s.produce(c, topic, slices.Repeat([]string{strings.Repeat("x", 1000)}, 1500)...)
	}
	move := func(topic string) {
		_, err := c.SetRetention(s.Context(), client.Retention{Topic: topic, Tiering: client.Tiering{LocalTTL: new(time.Second)}})
		s.check(err)
	}
	move("first")
	s.watch(n.URL)
	s.until("the records have moved", func() bool {
		topic, err := c.Topic(s.Context(), "first")
		return err == nil && topic.Partitions[0].TieredBytes > 0
	})

	objects, err := filepath.Glob(filepath.Join(place, "*/*/*/*.leat"))
	s.check(err)
	for _, name := range objects {
		s.check(os.Remove(name))
	}
	s.fires(nil, "LeatObjectIsLost")
	s.check(os.Rename(place, place+".unmounted"))
	move("second")
	s.fires(nil, "LeatObjectStoreIsDown"+instance(n.URL), "LeatRecordsDoNotMove"+instance(n.URL), "LeatSweepFails")
}

func playRestarts(s *alertStage) {
	dir, port := s.TempDir(), strconv.Itoa(testenv.Ports(s, 1))
	n := start(s, dir, "--port", port)
	s.watch(n.URL)
	s.fires(func() { // a slow start can outlast the scaled range of the rule
		n.Kill()
		began := time.Now().Unix()
		n = start(s, dir, "--port", port)
		scraped := fmt.Sprintf("count_over_time((timestamp(leat_ready) > %d)[3s:1s]) >= 2", began+1)
		s.until("the node is scraped", func() bool { return s.ask(scraped) != "[]" })
	}, "LeatNodeKeepsRestarting"+instance(n.URL))
}

// settableClock is the clock of the machine with an error.
type settableClock struct {
	server.WallClock
	ahead atomic.Int64 // a time.Duration
}

func (c *settableClock) Now() time.Time {
	return time.Now().Round(0).Add(time.Duration(c.ahead.Load()))
}

// playWrongClock runs its node in the test's process, because a process cannot be given a wall clock of its own.
func playWrongClock(s *alertStage) {
	clock := new(settableClock)
	settings := server.Settings{Host: "127.0.0.1", DataDir: s.TempDir(), Machine: server.Machine{Clock: clock}}
	listener, err := server.Listen(settings)
	s.check(err)
	n, err := server.Open(s.Context(), settings, listener, slog.New(slog.DiscardHandler), nil)
	s.check(err)
	ended := make(chan error, 1)
	go func() { ended <- n.Run(s.Context(), func() error { return nil }) }()
	s.Cleanup(func() { s.check(<-ended) })
	s.watch(n.URL)
	clock.ahead.Store(int64(time.Hour))
	s.fires(nil, "LeatClockIsWrong"+instance(n.URL))
}

// playHangingDisk takes a lease on the file that a node writes to test an idle disk. Opening that file then blocks.
func playHangingDisk(s *alertStage) {
	dir := s.TempDir()
	n := start(s, dir)
	s.watch(n.URL)
	file, err := os.Create(filepath.Join(dir, "leased")) // a new file, because the node keeps the old one open
	s.check(err)
	defer file.Close()
	if _, _, errno := syscall.Syscall(syscall.SYS_FCNTL, file.Fd(), syscall.F_SETLEASE, syscall.F_WRLCK); errno != 0 {
		s.Fatalf("take a lease: %v", errno)
	}
	s.check(os.Rename(file.Name(), filepath.Join(dir, "lock")))
	s.fires(nil, "LeatDiskHangs"+instance(n.URL))
}

// smallDisk is a file system of 128 MiB that only one node sees.
type smallDisk struct {
	*alertStage
	node *testenv.Process
	path string // by which the test reaches it
}

// launchOnSmallDisk starts a node in a mount namespace of its own.
func (s *alertStage) launchOnSmallDisk(args ...string) *smallDisk {
	s.Helper()
	testenv.Tool(s, "mount")
	dir := s.TempDir()
	inNamespace := func(args ...string) *exec.Cmd {
		cmd := exec.Command("sh", append([]string{"-c", `mount -t tmpfs -o size=128m tmpfs "$0" && exec "$@"`, dir}, args...)...)
		cmd.Env, cmd.SysProcAttr = []string{"PATH=" + os.Getenv("PATH")}, emptyRoot(s.T, "")
		cmd.SysProcAttr.Credential, cmd.SysProcAttr.Unshareflags = nil, syscall.CLONE_NEWNS
		return cmd
	}
	if out, err := inNamespace("true").CombinedOutput(); err != nil {
		s.Skipf("SKIPPED: this user may not mount a small disk to fill: %v: %s", err, out)
	}
	serve := []string{nodetest.Released.MustPath(s), "serve", "--port", "0", "--data-dir", filepath.Join(dir, "data")}
	node := testenv.Start(s, inNamespace(append(serve, args...)...))
	return &smallDisk{s, node, fmt.Sprintf("/proc/%d/root%s", node.Cmd.Process.Pid, dir)}
}

// leave sets the size of a file so that a number of bytes are free.
func (d *smallDisk) leave(free int64) {
	d.Helper()
	file, err := os.OpenFile(filepath.Join(d.path, "filler"), os.O_WRONLY|os.O_CREATE, 0o600)
	d.check(err)
	defer file.Close()
	var disk syscall.Statfs_t
	d.check(syscall.Statfs(d.path, &disk))
	info, err := file.Stat()
	d.check(err)
	size := max(1, info.Size()+int64(disk.Bavail)*disk.Frsize-free)
	d.check(file.Truncate(size))
	d.check(syscall.Fallocate(int(file.Fd()), 0, 0, size))
}

func playFullDisk(s *alertStage) {
	disk := s.launchOnSmallDisk()
	url := disk.node.Ready(s)
	c := nodetest.Dial(s, url)
	s.produce(c, "orders", `{"n":1}`)
	c.MustStart(s, []byte(`{"name":"copy","source":{"topic":"orders"},"select":{"text":"repeat('x', n)"}}`))
	s.watch(url)

	began := time.Now()
	s.fires(func() { // 8 MiB a second, and from the beginning before the reserve is reached
		disk.leave(120<<20 - time.Since(began).Milliseconds()%10_000*(8<<10))
	}, `LeatDiskFillsUp{node="1"}`)
	// More than the reserve of 24 MiB is free. The records fit, but the query's results do not.
	disk.leave(25 << 20)
	s.produce(c, "orders", slices.Repeat([]string{`{"n":900000}`}, 10)...)
	s.fires(nil, `LeatDiskIsFull{node="1"}`, `LeatQueryIsStuck{query="copy"}`, `LeatQueryFallsBehind{query="copy"}`)
	if got := leat(s, "", nil, "doctor", "--data-dir", s.TempDir(), "--server", url); !strings.Contains(got.out, "its disk is full") ||
		!strings.Contains(disk.node.Logs.String(), "the disk is almost full") {
		s.Errorf("doctor or the log is silent:\n%+v\n%s", got, disk.node.Logs)
	}
}

// threeMembers returns the arguments of the nodes a, b and c, and their URLs.
func (s *alertStage) threeMembers() (args [][]string, urls []string) {
	port, list := testenv.Ports(s, 6), []string(nil)
	for i, id := range []string{"a", "b", "c"} {
		list = append(list, fmt.Sprintf("%s:127.0.0.1:%d:1:%d", id, port+3+i, port+i))
		urls = append(urls, fmt.Sprint("http://127.0.0.1:", port+i))
		args = append(args, []string{"--node-id", id, "--port", strconv.Itoa(port + i), "--proxy-writes", "--compare-every", "1s"})
	}
	for i := range args {
		args[i] = append(args[i], "--nodes", strings.Join(list, ","))
	}
	return args, urls
}

// playOldCertificates gives a cluster certificates that have a day left, and then one without its key.
func playOldCertificates(s *alertStage) {
	args, urls := s.threeMembers()
	secret := s.TempDir()
	mountSecret(s, secret, issueCertificates(s.T, time.Now()))
	var nodes []*nodetest.Node
	for i, id := range []string{"a", "b", "c"} {
		nodes = append(nodes, launch(s, s.TempDir(), append(args[i], raftTLSFlags(secret, id)...)...))
	}
	for _, n := range nodes {
		n.Ready(s)
	}
	s.watch(urls...)
	old := issueCertificates(s.T, time.Now().AddDate(-server.CertificateYears, 0, 1))
	mountSecret(s, secret, old)
	s.fires(nil, `LeatCertificateExpires{certificate="nodes"}`)
	mountSecret(s, secret, replacing(old, "node-b.key", ""))
	s.fires(nil, `LeatReloadIsRefused{flag="raft-tls"}`)
}

func playFullMember(s *alertStage) {
	args, urls := s.threeMembers()
	disk := s.launchOnSmallDisk(args[2]...)
	for _, n := range []*testenv.Process{launch(s, s.TempDir(), args[0]...).Process, launch(s, s.TempDir(), args[1]...).Process, disk.node} {
		n.Ready(s)
	}
	c := nodetest.Dial(s, urls[0])
	s.produce(c, "orders", "{}")
	s.watch(urls...)

	disk.leave(4 << 20) // less than a quarter of the reserve, so the node refuses raft entries
	s.fires(nil, `LeatDiskIsFull{node="c"}`)
	disk.node.Signal(s, syscall.SIGSTOP)
	large := strings.Repeat(rand.Text(), 1000) // small entries may be deletions, which the node still accepts
	s.produce(c, "orders", large)              // accepted once the node is unreachable
	disk.node.Signal(s, syscall.SIGCONT)
	s.fires(func() { _, _ = c.Produce(s.briefly(), "orders", []byte(large), client.ProduceOptions{}) },
		`LeatReplicaFallsBehind{node="c"}`, "LeatNodeStaysBehind"+instance(urls[2]))
}

// flipInMemory flips a bit of a text wherever the heap of a node has it, as faulty memory would.
func (s *alertStage) flipInMemory(n *nodetest.Node, text string) (found bool) {
	s.Helper()
	proc := fmt.Sprint("/proc/", n.Cmd.Process.Pid)
	memory, err := os.OpenFile(proc+"/mem", os.O_RDWR, 0)
	s.check(err)
	defer memory.Close()
	for line := range strings.Lines(readText(s.T, proc, "maps")) {
		var from, to int64
		const largest = 512 << 20 // larger mappings are reservations
		if _, err := fmt.Sscanf(line, "%x-%x rw-p", &from, &to); err != nil || to-from > largest {
			continue
		}
		content := make([]byte, to-from)
		read, _ := memory.ReadAt(content, from) // the mapping may have changed
		for at := 0; ; at++ {
			next := bytes.Index(content[at:read], []byte(text))
			if next < 0 {
				break
			}
			at += next
			_, err := memory.WriteAt([]byte{text[0] ^ 1}, from+int64(at))
			s.check(err)
			found = true
		}
	}
	return found
}

func playMembers(s *alertStage) {
	args, urls := s.threeMembers()
	var nodes []*nodetest.Node
	var dirs []string
	for i := range args {
		dirs = append(dirs, s.TempDir())
		nodes = append(nodes, nodetest.Released.Launch(s, dirs[i], args[i]...))
	}
	for _, n := range nodes {
		n.Ready(s)
	}
	c, record, value := nodetest.Dial(s, urls[0]), rand.Text(), rand.Text()
	s.produce(c, "orders", record)
	put := func(key, value string) error {
		_, err := c.KV("keys").Put(s.briefly(), key, []byte(value), client.WriteOptions{})
		return err
	}
	testenv.Succeeds(s, "a key is stored", func() error { return put("key", value) })
	s.watch(urls...)

	testenv.Eventually(s, "the record is in a segment", func() bool { return s.damage(dirs[0], record) })
	s.fires(func() { _, _ = c.Fetch(s.briefly(), client.Fetch{Topic: "orders", Offset: new(int64(0))}) },
		"LeatRecordsWereRepaired"+instance(urls[0]))

	for _, n := range nodes[1:] {
		n.Signal(s, syscall.SIGSTOP)
	}
	s.fires(nil, "LeatNodeIsCutOff"+instance(urls[0]), "LeatNodeIsNotReady"+instance(urls[0]))
	for _, n := range nodes[1:] {
		n.Signal(s, syscall.SIGCONT)
	}

	testenv.Eventually(s, "the value is in memory", func() bool { return s.flipInMemory(nodes[2], value) })
	s.fires(func() { _ = put(rand.Text(), "") }, // only shards that have changed are compared
		`LeatReplicaDiverged{node="c"}`, `LeatMemberIsUnreachable{node="c"}`)

	nodes[1].Kill()
	s.fires(nil, "LeatShardHasNoLeader")
}

func playPostgres(s *alertStage) {
	database := testenv.StartPostgres(s, "wal_level=logical", "max_slot_wal_keep_size=32MB")
	database.Query(s, "create table orders (id int primary key); insert into orders values (1)")
	n := start(s, s.TempDir(), "--postgres=shop="+database.Address)
	c, ctx := nodetest.Dial(s, n.URL), s.Context()
	for _, name := range []string{"paused", "failing", "deleted"} {
		_, err := c.Sources().Create(ctx, fmt.Appendf(nil, `{"name":%q,"postgres":"shop","tables":["orders"]}`, name))
		s.check(err)
	}
	c.MustStart(s, []byte(`{"name":"total","source":{"topic":"paused.orders","table":true},"aggregate":{"n":"count()"}}`))
	s.watch(n.URL)

	_, err := c.Sources().Pause(ctx, "paused")
	s.check(err)
	s.fires(nil, `LeatResultIsStale{query="total"}`)
	for id := range 3 { // segments of 16 MiB; the slot is only given up at a checkpoint
		database.Query(s, fmt.Sprintf("insert into orders values (%d); select pg_switch_wal()", 2+id))
	}
	s.fires(nil, `LeatSourceRetainsWAL{source="paused"}`, `LeatSourceSlotAtRisk{source="paused"}`)
	database.Crash(s)
	_, _ = c.Sources().Delete(s.briefly(), "deleted", client.DeleteSourceOptions{}) // it cannot finish
	s.fires(nil, `LeatSourceFails{source="failing"}`, `LeatSourceNotMeasured{source="failing"}`, `LeatSourceNotDeleted{source="deleted"}`)
}

// playKafka uses one node as the broker and another as the schema registry.
func playKafka(s *alertStage) {
	port := strconv.Itoa(testenv.Ports(s, 1))
	broker, registry := nodetest.Dial(s, start(s, s.TempDir(), "--kafka-port", port).URL), start(s, s.TempDir())
	n := start(s, s.TempDir(), "--kafka=prod=kafka://127.0.0.1:"+port, "--kafka-registry=prod="+registry.URL)
	c, ctx := nodetest.Dial(s, n.URL), s.Context()
	for _, name := range []string{"waiting", "behind", "replaced"} {
		s.produce(broker, name, "{}")
		_, err := c.Sources().Create(ctx, fmt.Appendf(nil, `{"name":%q,"kafka":"prod","topics":[%[1]q]}`, name))
		s.check(err)
	}
	s.watch(n.URL)

	registry.Kill()
	_, err := broker.Produce(ctx, "waiting", []byte("\x00\x00\x00\x00\x07\x02"), client.ProduceOptions{}) // has schema 7
	s.check(err)
	_, err = c.Sources().Pause(ctx, "behind")
	s.check(err)
	_, err = broker.DeleteTopic(ctx, "replaced")
	s.check(err)
	s.produce(broker, "replaced", "{}")
	s.fires(func() { s.produce(broker, "behind", "{}", "{}", "{}") },
		`LeatSourceTopicWaits{source="waiting",reason="registry"}`, `LeatSourceFallsBehind{source="behind"}`,
		`LeatSourceTableStopped{source="replaced"}`)
}
