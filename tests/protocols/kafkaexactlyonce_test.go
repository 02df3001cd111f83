package protocols

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// TestKafkaClientStreamsExactlyOnce starts Kafka Streams without its files each time. So it restores its counts from
// the changelog, and has a new transactional ID: the transaction that it has left open has to time out.
func TestKafkaClientStreamsExactlyOnce(t *testing.T) {
	c := downloadKafkaClients(t, "kafka", maven("streams"))
	checkExactlyOnce(t, []string{"counts"}, func(brokers string) *exec.Cmd {
		cmd := exec.Command("java", append(jvm(256, "jars"), "Count.java", brokers, t.TempDir(),
			"processing.guarantee", "exactly_once_v2", "commit.interval.ms", "500", "linger.ms", "5",
			"statestore.cache.max.bytes", "0", // it writes each count
			"group.instance.id", "only")...) // it need not wait for the session of its predecessor
		cmd.Dir = filepath.Join(c.dir, "streams")
		return cmd
	})
}

// flinkCounts counts words into two topics, one for each way in which Flink names transactions. After a recovery, the
// first finds those that it has to abort by trying IDs, and the second with DescribeProducers and ListTransactions.
const flinkCounts = `
CREATE TABLE words (word STRING) WITH ('connector' = 'kafka', 'topic' = 'words', 'format' = 'raw',
	'properties.bootstrap.servers' = '%[1]s', 'scan.startup.mode' = 'earliest-offset');
CREATE TABLE counts (word STRING, n STRING, PRIMARY KEY (word) NOT ENFORCED) WITH ('connector' = 'upsert-kafka',
	'topic' = 'counts', 'key.format' = 'raw', 'value.format' = 'raw', 'value.fields-include' = 'EXCEPT_KEY',
	'properties.bootstrap.servers' = '%[1]s', 'sink.delivery-guarantee' = 'exactly-once',
	'sink.transactional-id-prefix' = 'counts');
CREATE TABLE pooled WITH ('topic' = 'pooled', 'sink.transactional-id-prefix' = 'pooled',
	'sink.transaction-naming-strategy' = 'POOLING') LIKE counts;
CREATE VIEW counted AS SELECT word, CAST(COUNT(*) AS STRING) FROM words GROUP BY word;
EXECUTE STATEMENT SET BEGIN INSERT INTO counts SELECT * FROM counted; INSERT INTO pooled SELECT * FROM counted; END`

// TestKafkaClientFlinkExactlyOnce starts Flink from its latest checkpoint each time. It then commits the transactions
// of that checkpoint again and aborts later ones, which would otherwise stay open for an hour.
func TestKafkaClientFlinkExactlyOnce(t *testing.T) {
	c := downloadKafkaClients(t, "kafka", maven("flink"))
	var checkpoints string // the directory of the latest process
	checkExactlyOnce(t, []string{"counts", "pooled"}, func(brokers string) *exec.Cmd {
		args := append(jvm(512, "jars"), "--add-opens=java.base/java.util=ALL-UNNAMED", "-Djava.io.tmpdir="+t.TempDir(),
			"Sql.java", "parallelism.default", "1", "execution.buffer-timeout.interval", "5ms",
			"execution.checkpointing.interval", "500ms", "execution.checkpointing.min-pause", "500ms")
		if checkpoints != "" {
			args = append(args, "execution.state-recovery.path", latestFlinkCheckpoint(t, checkpoints))
		}
		checkpoints = t.TempDir()
		cmd := exec.Command("java", append(args, "execution.checkpointing.dir", "file://"+checkpoints)...)
		cmd.Dir, cmd.Stdin = filepath.Join(c.dir, "flink"), strings.NewReader(fmt.Sprintf(flinkCounts, brokers))
		return cmd
	})
}

func latestFlinkCheckpoint(t *testing.T, dir string) (url string) {
	t.Helper()
	complete, err := filepath.Glob(filepath.Join(dir, "*", "chk-*", "_metadata"))
	if len(complete) == 0 {
		t.Fatalf("Flink has left no checkpoint: %v", err)
	}
	byNumber := func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) }
	return "file://" + slices.MaxFunc(complete, byNumber)
}

// checkExactlyOnce runs a program that counts the values in topic "words", and writes each new count to all outputs. It
// kills the program and each node of a cluster while transactions are open. The committed counts of every word have to
// be 1, 2, 3 and so on, up to the number of its records.
func checkExactlyOnce(t *testing.T, outputs []string, command func(brokers string) *exec.Cmd) {
	nodes := startKafkaNodes(t, [3]int{1, 1, 1})
	var brokers []string
	for _, n := range nodes {
		brokers = append(brokers, n.address())
	}
	w := newWordCount(t, nodes[0], brokers, outputs)
	start := func() { w.start(command(strings.Join(brokers, ","))) }
	start()
	w.awaitCommit("the start")
	for i, n := range nodes {
		w.awaitOpenTransaction()
		n.Kill()
		w.awaitCommit(fmt.Sprint("the kill of node ", i))
		n.relaunch(t)
		n.Ready(t)
	}
	// The program may commit just before it is killed. That proves too little, so it is then killed again.
	for attempt, before := 1, w.repeated; w.repeated == before; attempt++ {
		if attempt > 5 {
			t.Fatal("no kill of the program has left records to abort")
		}
		w.awaitOpenTransaction()
		w.program.Kill()
		for _, n := range nodes {
			n.Kill()
		}
		for _, n := range nodes {
			n.relaunch(t)
		}
		for _, n := range nodes {
			n.Ready(t)
		}
		start()
		w.awaitCommit("the kill of the program and all nodes")
	}
	w.await("all words are counted", func() bool { return w.reached(w.counts, w.sent) })
	// If a record was counted twice, the surplus count is committed no later than those of further records.
	w.send()
	w.await("the last words are counted", func() bool { return w.reached(w.counts, w.sent) })
}

// relaunch starts a node that has ended again, with the same arguments. It does not wait until the node is ready.
func (n *kafkaNode) relaunch(t *testing.T) {
	t.Helper()
	cmd := exec.Command(n.Cmd.Path, n.Cmd.Args[1:]...)
	cmd.Env = n.Cmd.Env
	n.Process = testenv.Start(t, cmd)
}

const (
	countedWords   = "abcdef" // each letter is a word
	wordPartitions = 3
)

// wordCount feeds a program that counts words, and checks its output.
type wordCount struct {
	t                      *testing.T
	program                *testenv.Process
	outputs                []string
	committed, uncommitted *kgo.Client    // read the outputs; the first also produces
	sent                   int            // records of each word
	counts, written        map[string]int // by topic and word, the highest count that each of the clients has read
	repeated               int            // counts that were written again, because their transaction was aborted
}

func newWordCount(t *testing.T, n *kafkaNode, brokers, outputs []string) *wordCount {
	for _, topic := range append([]string{"words"}, outputs...) {
		if _, err := nodetest.Dial(t, n.URL).CreateTopic(t.Context(), topic, new(wordPartitions)); err != nil {
			t.Fatal(err)
		}
	}
	client := func(level kgo.IsolationLevel) *kgo.Client {
		return n.client(t, kgo.SeedBrokers(brokers...), kgo.ConsumeTopics(outputs...), kgo.FetchIsolationLevel(level),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.FetchMaxWait(200*time.Millisecond),
			kgo.MetadataMinAge(200*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return time.Second / 5 }))
	}
	return &wordCount{t: t, outputs: outputs, counts: map[string]int{}, written: map[string]int{},
		committed: client(kgo.ReadCommitted()), uncommitted: client(kgo.ReadUncommitted())}
}

// start starts the program, and waits for the line that it prints when Java has loaded it.
func (w *wordCount) start(cmd *exec.Cmd) {
	w.program = testenv.Start(w.t, cmd)
	select {
	case line := <-w.program.First:
		if line != "" {
			return
		}
	case <-time.After(clientTime):
	}
	w.t.Fatalf("the program does not start:\n%s", w.program.Logs)
}

// send produces one more record of each word.
func (w *wordCount) send() {
	var records []*kgo.Record
	for i, word := range []byte(countedWords) {
		partition := int32((w.sent + i) % wordPartitions)
		records = append(records, &kgo.Record{Topic: "words", Partition: partition, Value: []byte{word}})
	}
	if err := w.committed.ProduceSync(nodetest.Deadline(w.t), records...).FirstErr(); err != nil {
		w.t.Fatal(err)
	}
	w.sent++
}

// read takes the counts that have arrived. It ignores errors, because the clients try again when a node is back.
func (w *wordCount) read() {
	each := func(c *kgo.Client, take func(key string, count int)) {
		ctx, cancel := context.WithTimeout(w.t.Context(), 20*time.Millisecond)
		defer cancel()
		for _, r := range c.PollFetches(ctx).Records() {
			count, err := strconv.Atoi(string(r.Value))
			if err != nil {
				w.t.Fatalf("offset %d of %s/%d: %v", r.Offset, r.Topic, r.Partition, err)
			}
			take(r.Topic+"/"+string(r.Key), count)
		}
	}
	each(w.uncommitted, func(key string, count int) {
		if count <= w.written[key] {
			w.repeated++
		}
		w.written[key] = max(w.written[key], count)
	})
	each(w.committed, func(key string, count int) {
		if count != w.counts[key]+1 || count > w.sent {
			w.t.Fatalf("%s has the count %d after %d, with %d records", key, count, w.counts[key], w.sent)
		}
		w.counts[key] = count
	})
}

// reached reports whether each word has at least this count in each output.
func (w *wordCount) reached(counts map[string]int, count int) bool {
	for _, topic := range w.outputs {
		for _, word := range countedWords {
			if counts[topic+"/"+string(word)] < count {
				return false
			}
		}
	}
	return true
}

func (w *wordCount) await(what string, holds func() bool) {
	w.t.Helper()
	testenv.Succeeds(w.t, what, func() error {
		w.read()
		if holds() {
			return nil
		}
		return fmt.Errorf("of %d records of each word, %v are written and %v committed; the program prints\n%s",
			w.sent, w.written, w.counts, w.program.Logs)
	})
}

// awaitCommit sends words until the counts of the first of them are committed.
func (w *wordCount) awaitCommit(after string) {
	w.t.Helper()
	began, want := time.Now(), w.sent+1
	w.await("counts are committed after "+after, func() bool {
		w.send()
		return w.reached(w.counts, want) && w.reached(w.written, want)
	})
	w.t.Logf("%.1f s after %s, new counts are committed; %d were aborted so far",
		time.Since(began).Seconds(), after, w.repeated)
}

// awaitOpenTransaction returns as soon as the program has written the counts of new words, but not committed them.
func (w *wordCount) awaitOpenTransaction() {
	w.t.Helper()
	w.send()
	w.await("a transaction is open", func() bool {
		if w.reached(w.counts, w.sent) {
			w.send()
		}
		return w.reached(w.written, w.sent)
	})
}
