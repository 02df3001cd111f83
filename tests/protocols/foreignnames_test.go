package protocols

import (
	"bufio"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// namingCall is a call whose answer names a view or a transaction with the prefix "pay", unless the token is limited.
type namingCall struct {
	method, path, body string
	instead            string // what the limited token gets
}

// send returns the body of the answer, or of a stream up to its first heartbeat.
func (c namingCall) send(t *testing.T, url, token string) string {
	request, _ := http.NewRequestWithContext(nodetest.Deadline(t), c.method, url+c.path, strings.NewReader(c.body))
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	text := ""
	for lines := bufio.NewReader(response.Body); err == nil && !strings.Contains(text, `{"heartbeat"`); {
		var line string
		line, err = lines.ReadString('\n')
		text += line
	}
	return text
}

func namingCalls() []namingCall {
	const noID, noName, sql = `"transactional_id":""`, "a transaction has been open", "/sql?timeout_ms=400"
	const refused, depends = "query_has_readers", "does not cover depends on it"
	return []namingCall{
		{"GET", "/broker/topics/shop.t", "", noID},
		{"GET", "/broker/topics/shop.t/groups", "", noID},
		{"GET", "/broker/consume/shop.t/g/0?offset=1", "", noID},
		{"GET", "/broker/consume/shop.t/g?member=m&wait_ms=5", "", noID},
		{"GET", "/broker/queue/shop.t/g?wait_ms=5", "", noID},
		{"GET", "/broker/stream/shop.t/0", "", noID},
		{"GET", "/transactions", "", `"transactions":[]`},
		{"GET", "/queries", "", noID},
		{"GET", "/queries/counts", "", noID},
		{"GET", "/queries/counts/results?offset=1", "", noName},
		{"GET", "/queries/counts/results?offset=1&follow=1", "", noName},
		{"POST", "/queries/run?timeout_ms=4000", `{"source":{"topic":"shop.t"}}`, "a transaction"},
		{"POST", "/queries/preview", `{"name":"p","source":{"topic":"shop.t"}}`, "a transaction"},
		{"POST", "/queries/validate", `{"name":"p","source":{"query":"pay_vie"}}`, "no stage or query"},
		{"DELETE", "/queries/counts", "", refused},
		{"PUT", "/queries/counts?state=rebuild", `{"name":"counts","sql":"SELECT 1 AS other FROM \"shop.t\""}`, refused},
		{"POST", sql, `SELECT * FROM "shop.t"`, noName},
		{"POST", sql, `SELECT * FROM counts`, noName},
		{"POST", sql, `DELETE FROM "shop.t"`, noName},
		{"POST", sql, `DROP MATERIALIZED VIEW counts`, depends},
		{"POST", sql, `DROP TABLE "shop.u"`, depends},
	}
}

// TestForeignNames makes calls about a topic that waits for the transaction of another team, and about objects that a
// view of that team reads.
func TestForeignNames(t *testing.T) {
	t.Parallel()
	port := testenv.Ports(t, 1)
	launched := launchWith(t, t.TempDir(), []string{"LEAT_TOKENS=root:shop@admin=shop."}, "--kafka-port", strconv.Itoa(port))
	launched.URL = launched.Ready(t)
	root := nodetest.DialAs(t, launched.URL, "root")
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(root.CreateTopic(t.Context(), "shop.t", new(1)))
	check(root.SQL(t.Context(), `CREATE TABLE "shop.t" (w text PRIMARY KEY); INSERT INTO "shop.t" VALUES ('a');
		CREATE TABLE "shop.u" (w text PRIMARY KEY); CREATE TABLE salaries (w text PRIMARY KEY);
		CREATE MATERIALIZED VIEW counts AS SELECT w, count(*) AS n FROM "shop.t" GROUP BY w;
		CREATE MATERIALIZED VIEW pay_view AS SELECT w, n FROM counts JOIN "shop.u" USING (w) JOIN salaries USING (w)`))
	check(root.Commit(t.Context(), "shop.t", "g", 0, 0))
	producer := (&kafkaNode{launched, port}).client(t, kgo.TransactionalID("pay_writer"),
		kgo.SASL(plain.Auth{User: "anybody", Pass: "root"}.AsMechanism()))
	check(nil, producer.BeginTransaction())
	check(nil, producer.ProduceSync(nodetest.Deadline(t), &kgo.Record{Topic: "shop.t", Value: []byte(`{"w":"b"}`)}).FirstErr())
	check(root.SQL(t.Context(), `INSERT INTO "shop.t" VALUES ('c') ON CONFLICT (w) DO UPDATE SET w = excluded.w`))
	testenv.Eventually(t, "the view has read what it can", func() bool {
		return strings.Contains(namingCall{"GET", "/queries/counts/results?offset=1", "", ""}.send(t, launched.URL, "root"), "pay_")
	})
	cascade := namingCall{"POST", "/sql", `DROP MATERIALIZED VIEW counts CASCADE`, ""}.send(t, launched.URL, "shop")
	if strings.Contains(cascade, "pay_") || !strings.Contains(cascade, "forbidden") {
		t.Errorf("DROP with CASCADE gives %s", cascade)
	}
	var running sync.WaitGroup // because a stream takes seconds until its first heartbeat
	defer running.Wait()
	for _, c := range namingCalls() {
		for token, named := range map[string]bool{"root": true, "shop": false} {
			compare := func() {
				got := c.send(t, launched.URL, token)
				if (strings.Contains(got, "pay_view") || strings.Contains(got, "pay_writer")) != named ||
					!named && !strings.Contains(got, c.instead) {
					t.Errorf("%s %s %s with the token %s gives %s", c.method, c.path, c.body, token, got)
				}
			}
			if strings.Contains(c.path, "follow") || strings.Contains(c.path, "stream") {
				running.Go(compare)
			} else {
				compare()
			}
		}
	}
}
