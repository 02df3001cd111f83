package protocols

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// readScene is a node whose topic "t" has one partition, which transactional producers write. Each record has a word
// that begins with "kept" or "aborted".
type readScene struct {
	*testing.T
	node *kafkaNode
	http *nodetest.Client
	kept []string // the words that readers have to show
}

func (s *readScene) check(_ any, err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// begin writes a word several times in a transaction, and returns the function that ends it.
func (s *readScene) begin(id, word string, times int) func(kgo.TransactionEndTry) {
	c := s.node.client(s, kgo.TransactionalID(id))
	s.check(nil, c.BeginTransaction())
	records := make([]*kgo.Record, times)
	for i := range records {
		records[i] = &kgo.Record{Topic: "t", Key: []byte(word), Value: fmt.Appendf(nil, `{"w":%q}`, word)}
	}
	s.check(nil, c.ProduceSync(nodetest.Deadline(s), records...).FirstErr())
	return func(how kgo.TransactionEndTry) { s.check(nil, c.EndTransaction(nodetest.Deadline(s), how)) }
}

// open sends a POST, or a GET if there is no body.
func (s *readScene) open(path, body string) io.ReadCloser {
	method := http.MethodPost
	if body == "" {
		method = http.MethodGet
	}
	request, err := http.NewRequestWithContext(nodetest.Deadline(s), method, s.node.URL+path, strings.NewReader(body))
	s.check(nil, err)
	response, err := http.DefaultClient.Do(request)
	s.check(nil, err)
	return response.Body
}

func (s *readScene) call(path, body string) string {
	answer := s.open(path, body)
	defer answer.Close()
	text, err := io.ReadAll(answer)
	s.check(nil, err)
	return string(text)
}

func (s *readScene) cli(args ...string) string {
	o := leat(s, append(args, "--server", s.node.URL)...)
	return o.out + o.err
}

// wantNamed runs a command until it writes to standard error, where it has to name the transaction "pending".
func (s *readScene) wantNamed(args ...string) {
	ctx, cancel := context.WithCancel(nodetest.Deadline(s))
	cmd := nodetest.Tested.Command(ctx, s, append(args, "--server", s.node.URL)...)
	notes, err := cmd.StderrPipe()
	s.check(nil, err)
	s.check(nil, cmd.Start())
	if line, _ := bufio.NewReader(notes).ReadString('\n'); !strings.Contains(line, `transaction "pending"`) {
		s.Errorf("%v says %q", args, line)
	}
	cancel()
	s.check(io.ReadAll(notes))
	_ = cmd.Wait() // it reports that ctx has ended
}

// transactionReader is one way to read the topic. It returns what the user sees.
type transactionReader struct {
	name string
	read func() string
	// names says that it names an open transaction, and later that it may take a moment to show new records.
	names, later bool
}

// collecting returns a reader that shows everything that step has returned so far, and then the answer to a GET.
func (s *readScene) collecting(path string, step func() []client.Record) func() string {
	var all string
	return func() string {
		for _, r := range step() {
			all += string(r.Value)
		}
		return all + s.call(path, "")
	}
}

func (s *readScene) groupReaders() []transactionReader {
	ctx, queue := s.Context(), s.http.Queue("t", "queue")
	member := s.http.NewMember(client.MemberOptions{Topic: "t", Group: "shared", Name: "m"})
	return []transactionReader{
		{name: "group", names: true, read: s.collecting("/broker/consume/t/group/0?wait_ms=5", func() []client.Record {
			page, err := s.http.Fetch(ctx, client.Fetch{Topic: "t", Group: "group"})
			s.check(nil, err)
			for _, r := range page.Records {
				s.check(s.http.Commit(ctx, "t", "group", 0, r.Offset))
			}
			return page.Records
		})},
		{name: "member", names: true, read: s.collecting("/broker/consume/t/shared?member=m&wait_ms=5", func() []client.Record {
			batch, err := member.Poll(ctx, 0)
			s.check(nil, err)
			s.check(nil, member.Commit(ctx, batch.Records))
			return batch.Records
		})},
		{name: "queue", names: true, read: s.collecting("/broker/queue/t/queue?wait_ms=5", func() (all []client.Record) {
			jobs, err := queue.Take(ctx, client.TakeOptions{Limit: len(s.kept)})
			s.check(nil, err)
			for _, job := range slices.Backward(jobs) {
				s.check(queue.Ack(ctx, job))
				all = append(all, job.Record)
			}
			return all
		})},
	}
}

func (s *readScene) readers() []transactionReader {
	call := func(path, body string) func() string { // N stands for the number of visible records
		return func() string { return s.call(strings.ReplaceAll(path, "N", fmt.Sprint(len(s.kept))), body) }
	}
	s.check(s.http.SQL(s.Context(), "CREATE MATERIALIZED VIEW v AS SELECT w, count(*) AS n FROM t GROUP BY w"))
	s.http.MustStart(s, []byte(`{"name":"q","source":{"topic":"t"},"sink":{"topic":"copy"}}`))
	body := s.open("/broker/stream/t/0?offset=0", "")
	s.Cleanup(func() { body.Close() })
	stream, streamed := bufio.NewScanner(body), ""
	const sql = "/sql?timeout_ms=400" // a statement waits for half of its time
	return append(s.groupReaders(), []transactionReader{
		{name: "consume", read: call("/broker/consume/t/none/0?offset=0&limit=N", "")},
		{name: "consume from a time", read: call("/broker/consume/t/none/0?from=1700000000000", "")},
		{name: "stream", read: func() string {
			for !strings.Contains(streamed, s.kept[len(s.kept)-1]) && stream.Scan() {
				streamed += stream.Text()
			}
			return streamed
		}},
		{name: "leat consume", names: true, read: func() string { return s.cli("consume", "t", "-o", "json") }},
		{name: "newest records", read: call("/broker/topics/t/records?limit=N", "")},
		{name: "search", read: call("/broker/topics/t/search?text=w", "")},
		{name: "one-time query", read: call("/broker/query",
			`{"source":{"topic":"t","partition":0,"offset":0},"transform":{"left_fields":["w"],"emit_rows":9}}`)},
		{name: "run", names: true, later: true, read: call("/queries/run", `{"source":{"topic":"t"}}`)},
		{name: "preview", names: true, read: call("/queries/preview?records=N", `{"name":"p","source":{"topic":"t"}}`)},
		{name: "results", names: true, later: true, read: func() string {
			return s.call("/queries/q/results", "") + call("/queries/q/results?offset=N", "")()
		}},
		{name: "sink", later: true, read: call("/broker/topics/copy/records", "")},
		{name: "view", later: true, read: call("/queries/v/view", "")},
		{name: "SELECT", names: true, later: true, read: call(sql, "SELECT w FROM t")},
		{name: "SELECT by key", names: true, later: true,
			read: call(sql, "SELECT w FROM t WHERE w IN ('kept1', 'kept2', 'kept3', 'kept4', 'aborted')")},
		{name: "SELECT from a view", names: true, later: true, read: call(sql, "SELECT w FROM v")},
	}...)
}

// want checks that every reader shows each kept word once, and that no lag is left. held says that the transaction
// "pending" is open.
func (s *readScene) want(readers []transactionReader, held bool) {
	s.Helper()
	word, loss := regexp.MustCompile(`w\\?": ?\\?"(\w+)`), regexp.MustCompile(`skipped|past_end|is behind|"value":""`)
	for _, r := range readers {
		check := func() error {
			text, words := r.read(), []string{}
			for _, match := range word.FindAllStringSubmatch(text, -1) {
				words = append(words, match[1])
			}
			slices.Sort(words)
			if !slices.Equal(words, s.kept) || r.names && strings.Contains(text, "pending") != held || loss.MatchString(text) {
				return fmt.Errorf("%s shows %.900s\nwant %v, held: %t", r.name, text, s.kept, held)
			}
			return nil
		}
		if r.later {
			testenv.Succeeds(s, r.name, check)
		} else if err := check(); err != nil {
			s.Error(err)
		}
	}
	lag := regexp.MustCompile(`"lag": ?[1-9]`)
	testenv.Succeeds(s, "no lag is left", func() error {
		for _, text := range []string{
			s.call("/queries/q", ""), s.call("/queries/v", ""), s.call("/broker/topics/t/groups", ""),
			s.cli("group", "show", "group", "t", "-o", "json"), s.cli("topic", "describe", "t") + s.call("/broker/groups", ""),
		} {
			if lag.MatchString(text) || strings.Contains(text, "pending") != held {
				return fmt.Errorf("held: %t, but the status is %s", held, text)
			}
		}
		return nil
	})
}

// TestReadersOfTransactions takes every reader past aborted records at the beginning, in the middle and at the end of a
// partition, and up to an open transaction.
func TestReadersOfTransactions(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := startKafka(t, t.TempDir(), 0)
	s := &readScene{T: t, node: n, http: nodetest.Dial(t, n.URL), kept: []string{"kept1", "kept2"}}
	s.check(s.http.CreateTopic(t.Context(), "t", new(1)))
	s.check(s.http.SQL(t.Context(), "CREATE TABLE t (w text PRIMARY KEY)"))
	s.begin("a", "aborted", 1)(kgo.TryAbort)
	s.begin("b", "kept1", 1)(kgo.TryCommit)
	end := s.begin("c", "aborted", 17_000) // more than the window of a queue
	s.begin("d", "kept2", 1)(kgo.TryCommit)
	end(kgo.TryAbort)
	s.awaitStable()
	readers := s.readers()
	s.want(readers, false)

	end = s.begin("pending", "kept3", 1)
	if got := s.call("/sql", "SELECT w FROM t"); strings.Contains(got, "notices") {
		t.Errorf("a SELECT has waited although only uncommitted records were withheld: %s", got)
	}
	s.check(s.http.SQL(t.Context(), "INSERT INTO t VALUES ('kept4') ON CONFLICT (w) DO UPDATE SET w = excluded.w"))
	s.want(readers, true)
	s.wantNamed("queue", "take", "t", "queue")
	s.wantNamed("consume", "t", "--follow")
	s.wantNamed("consume", "t", "--follow", "--share", "--group", "followers")
	testenv.Eventually(t, "a DELETE that cannot see an inserted row is refused", func() bool {
		return strings.Contains(s.call("/sql?timeout_ms=400", "DELETE FROM t"), "55P03")
	})
	s.check(s.http.DeleteGroup(t.Context(), "t", "followers"))
	end(kgo.TryCommit)
	s.kept = append(s.kept, "kept3", "kept4")
	s.awaitStable()
	s.want(readers, false)

	s.begin("e", "aborted", 3)(kgo.TryAbort)
	s.awaitStable()
	s.want(readers, false)

	// Nobody has lost a record if only hidden ones are deleted before they are read.
	s.check(s.http.Queries().Pause(t.Context(), "q"))
	s.begin("f", "aborted", 3)(kgo.TryAbort)
	s.check(s.http.DeleteBefore(t.Context(), "t", 0, s.awaitStable()))
	s.check(s.http.Queries().Resume(t.Context(), "q"))
	resuming := []string{"group", "member", "queue", "results"}
	s.want(slices.DeleteFunc(readers, func(r transactionReader) bool { return !slices.Contains(resuming, r.name) }), false)
}

// awaitStable returns the end of the partition once all transactions have ended there.
func (s *readScene) awaitStable() (end int64) {
	testenv.Succeeds(s, "the transactions end", func() error {
		topic, err := s.http.Topic(s.Context(), "t")
		s.check(nil, err)
		end = topic.Partitions[0].Next
		if topic.Partitions[0].HeldBy != nil {
			return fmt.Errorf("%v", topic.Partitions[0].HeldBy)
		}
		return nil
	})
	return end
}
