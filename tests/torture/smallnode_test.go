package torture

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"leat/internal/testenv"
)

const (
	smallNodeBytes = 512 << 20
	smallNodeTime  = 10 * time.Minute

	spillingQueries = 20
	// Each of them joins the orders with themselves, or groups them by their notes. Together they have more state than
	// the node has memory.
	orderRecords, orderBytes = 20_000, 1000
	// All requests have the same user.
	guestRecords, guestBytes = 11_000, 20_000
)

// smallNode is a lone node with smallNodeBytes of memory.
type smallNode struct {
	*node
	dir, kafka   string
	within, args []string
}

// TestSmallNode: a node with 512 MiB gets spilling queries, a hot key, large SELECTs, 200 Kafka clients and ever more
// keys at once. It stays within its memory, answers small requests throughout, and loses nothing that it has
// acknowledged. It is killed under this load once it refuses keys, and gets the same load after its start.
func TestSmallNode(t *testing.T) {
	testenv.Slow(t)
	ctx, cancel := context.WithTimeout(t.Context(), smallNodeTime)
	defer cancel()
	n := newSmallNode(t)
	n.start(t)
	n.prepare(t)
	load := &smallNodeLoad{t: t}
	n.underLoad(ctx, t, load, n.createQueries, func() bool { return load.refusedKeys.Load() > 0 })
	n.start(t)
	c := dial(t, n.url)
	n.underLoad(ctx, t, load, func(*testing.T) {}, func() bool { return queriesHaveCompleted(t, c) })
	n.start(t)
	load.checkKeys(n)
	load.checkRecords(ctx, n)
	c = dial(t, n.url)
	for i := range spillingQueries {
		wantSum(t, c, fmt.Sprint("q", i), orderRecords*orderBytes)
	}
	wantSum(t, c, "guest", guestRecords*guestBytes)
	wantSum(t, c, "notes", guestRecords)
	n.checkPeak(t)
	if load.selects.Load() == 0 {
		t.Error("no large SELECT was answered")
	}
	t.Logf("summary: %s: %s", t.Name(), load)
}

// newSmallNode limits the node with a control group if it can, and otherwise with its own flag.
func newSmallNode(t *testing.T) *smallNode {
	port := strconv.Itoa(testenv.Ports(t, 1))
	n := &smallNode{dir: t.TempDir(), kafka: "127.0.0.1:" + port, args: []string{"--kafka-port", port}}
	var err error
	if n.within, err = withinControlGroup(t, smallNodeBytes); err != nil {
		t.Logf("no control group: %v", err)
		n.args = append(n.args, "--max-memory-bytes", strconv.Itoa(smallNodeBytes))
	}
	return n
}

func (n *smallNode) start(t *testing.T) {
	n.node = spawn(t, n.within, []string{"GOGC="}, n.dir, n.args...)
	n.url = n.Ready(t)
}

// checkPeak fails where a control group would have killed the node. The kernel can drop the pages of the program, so
// they do not count.
func (n *smallNode) checkPeak(t *testing.T) {
	peak, program := n.statusBytes(t, "VmHWM"), n.statusBytes(t, "RssFile")
	t.Logf("summary: %s: the node has taken at most %d MiB, of which %d are its program", t.Name(), peak>>20, program>>20)
	if peak-program > smallNodeBytes {
		t.Errorf("the node has taken %d MiB besides its program", (peak-program)>>20)
	}
}

// prepare stores the input of the queries, and what the small requests read.
func (n *smallNode) prepare(t *testing.T) {
	c := dial(t, n.url)
	c.must(t, http.MethodPost, "/sql", nil, `CREATE TABLE orders (id bigint, t bigint, who text, note text);
		CREATE TABLE sales (shop int); INSERT INTO sales VALUES (1), (2);
		CREATE MATERIALIZED VIEW totals AS SELECT shop, count(*) AS n FROM sales GROUP BY shop`)
	c.must(t, http.MethodPost, "/kv/config/theme", nil, "light")
	c.must(t, http.MethodPost, "/broker/topics", nil, `{"name":"events","partitions":8}`)
	for _, topic := range []string{"requests", "logins", "pings"} {
		c.must(t, http.MethodPost, "/broker/topics", nil, `{"name":"`+topic+`","partitions":1}`)
	}
	fill := func(topic string, records, bytes int) {
		var lines strings.Builder
		for id := range records {
			fmt.Fprintf(&lines, `{"id":%d,"t":%d,"who":"guest","note":"%0*d"}`+"\n", id, 1_700_000_000_000+id, bytes, id)
			if lines.Len() > 1<<20 || id == records-1 {
				c.must(t, http.MethodPost, "/broker/topics/"+topic+"/produce-ndjson?timeout_ms=30000", nil, lines.String())
				lines.Reset()
			}
		}
	}
	fill("orders", orderRecords, orderBytes)
	fill("requests", guestRecords, guestBytes)
	fill("logins", 1, 1)
}

func (n *smallNode) createQueries(t *testing.T) {
	const window = `"window":{"tumbling":"1d"}`
	source := func(topic string) string { return `{"topic":"` + topic + `","event_time":"t","until":"end"}` }
	join := func(left, right, key, size string) string {
		return fmt.Sprintf(`"join":{"left":%s,"right":%s,"on":[[%q,%[3]q]],%s},"select":{"size":%q}`,
			source(left), source(right), key, window, size)
	}
	specs := map[string]string{
		"guest": join("requests", "logins", "who", "len(left.note)"),
		"notes": `"source":` + source("requests") + `,` + window + `,"aggregate":{"size":"count_distinct(note)"}`,
	}
	for i := range spillingQueries {
		spec := join("orders", "orders", "id", "left.note == right.note ? len(left.note) : 0")
		if i%4 == 0 {
			spec = `"source":` + source("orders") + `,` + window +
				`,"group_by":["note"],"aggregate":{"n":"count()"},"select":{"size":"n * len(note)"}`
		}
		specs[fmt.Sprint("q", i)] = spec
	}
	c := dial(t, n.url)
	for name, spec := range specs {
		a := c.call(t.Context(), http.MethodPost, "/queries", nil, `{"name":"`+name+`",`+spec+`}`)
		if a.status != http.StatusCreated {
			t.Fatalf("query %s: status %d, %v: %.300s", name, a.status, a.err, a.body)
		}
	}
}

// underLoad calls begin, and runs the load until done reports true. Then it kills the node.
func (n *smallNode) underLoad(
	ctx context.Context, t *testing.T, load *smallNodeLoad, begin func(*testing.T), done func() bool,
) {
	ctx, stop := context.WithCancel(ctx)
	var clients sync.WaitGroup
	defer clients.Wait()
	defer n.Kill()
	defer stop()
	begin(t)
	load.start(ctx, n, &clients)
	for load.unserved.Load() > 0 || !done() {
		if n.hasExited() {
			crash, _ := os.ReadFile(filepath.Join(n.dir, "crash.txt"))
			t.Fatalf("the node has ended with %v\n%.3000s", n.Cmd.ProcessState, crash)
		}
		if ctx.Err() != nil || t.Failed() {
			t.Fatalf("%v: %d clients have not been served; %s\n%s", ctx.Err(), load.unserved.Load(), load,
				dial(t, n.url).call(t.Context(), http.MethodGet, "/cluster", nil, "").body)
		}
		<-time.After(200 * time.Millisecond)
	}
	n.checkPeak(t)
}

func queriesHaveCompleted(t *testing.T, c *client) bool {
	var list struct {
		Queries []struct{ Name, State, Error string }
	}
	if err := c.call(t.Context(), http.MethodGet, "/queries", nil, "").read(&list); err != nil {
		t.Error(err)
	}
	completed := 0
	for _, q := range list.Queries {
		switch q.State {
		case "failed":
			t.Errorf("query %s has failed: %s", q.Name, q.Error)
		case "completed":
			completed++
		}
	}
	return completed == spillingQueries+2
}

// wantSum checks the sum of the column size in the results of a query.
func wantSum(t *testing.T, c *client, query string, want int) {
	t.Helper()
	a := c.must(t, http.MethodPost, "/sql", nil, "SELECT 'sum ' || sum(size::bigint) FROM "+query)
	if !strings.Contains(string(a.body), fmt.Sprintf(`"sum %d"`, want)) {
		t.Errorf("query %s: %s, want %d", query, a.body, want)
	}
}
