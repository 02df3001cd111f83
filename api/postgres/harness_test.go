package postgres

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/api/access"
	"leat/api/gate"
	"leat/connectors"
	"leat/internal/memory"
	"leat/internal/testenv"
	"leat/queries/adhoc/statements"
	"leat/queries/manage"
	"leat/queries/node/workload"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// node is a server over a log in memory.
type node struct {
	*Server
	budget  *memory.Budget
	bus     *fakebus.Bus
	address string
	log     *testenv.Tail
	stop    func()
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func tokensOf(text string) access.Tokens {
	tokens, err := access.Parse(text)
	return must(tokens, err)
}

// testBudget is the size of each budget of a node.
const testBudget = 8 << 20

// start starts a node that runs one scan at a time.
func start(t testing.TB, tokens string, prepare ...func(*Server)) *node {
	b, listener := querytest.Bus(t, nil), must(net.Listen("tcp", "127.0.0.1:0"))
	n := &node{bus: b, address: listener.Addr().String(), log: &testenv.Tail{}, budget: memory.NewBudget(256 << 20)}
	logger := slog.New(slog.NewTextHandler(n.log, nil))
	m := manage.NewManager(manage.ManagerConfig{
		Topics: b, Docs: b, Sinks: b.Sinks(), Spaces: &fakebus.Spaces{}, Clock: querytest.BubbleClock{},
		Owner: "test", StateBytes: 64 << 20,
		SinkKinds: connectors.SinkKinds(), Moments: b,
	})
	n.Server = New(Config{
		Executor: statements.New(statements.Config{
			Queries: m, Log: b.SQL(), Logger: logger, Limits: statements.Limits{MemoryBytes: 32 << 20},
			Scheduler: workload.New(workload.Config{Memory: n.budget.Pool(memory.Statements), Places: 1}),
		}),
		Gate:   gate.New(tokensOf(tokens), gate.Limits{Connections: 1000, RequestBytes: testBudget, ResponseBytes: testBudget}),
		Limits: Limits{SessionBytes: testBudget, WriteBytes: testBudget}, Logger: logger, Memory: n.budget.Pool(memory.Statements),
	})
	for _, change := range prepare {
		change(n.Server)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = m.Run(ctx) })
	running.Go(func() { must(0, n.Run(ctx, listener)) })
	n.stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(func() {
		n.stop()
		n.checkReleased(t)
	})
	return n
}

func (n *node) checkReleased(t testing.TB) {
	g := n.config.Gate
	if held := [...]int64{g.Connections.Used(), g.Requests.Used(), g.Responses.Used(), n.memory.Used(), n.writes.Used()}; held != [5]int64{} {
		t.Errorf("connections, requests, responses, sessions and transactions still hold %v", held)
	}
	n.budget.Balance()
	if used := n.config.Memory.Used(); used != 0 {
		t.Errorf("statements still hold %d bytes", used)
	}
	if log := n.log.String(); strings.Contains(log, "level=ERROR") {
		t.Error(log)
	}
}

func (n *node) url(token string) string {
	return fmt.Sprintf("postgres://ann:%s@%s/any?sslmode=disable", token, n.address)
}

// client is a connection of a test.
type client struct {
	*pgconn.PgConn
	t testing.TB
}

func connect(t testing.TB, url string) client {
	c := must(pgconn.Connect(t.Context(), url))
	t.Cleanup(func() { _ = c.Conn().Close() })
	must(0, c.Conn().SetDeadline(time.Now().Add(testenv.Patience)))
	return client{c, t}
}

// ask returns the rows of the last statement of a script, or the error.
func (c client) ask(script string) string {
	results, err := c.Exec(context.Background(), script).ReadAll()
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%s", results[len(results)-1].Rows)
}

// want checks that the answer to a script contains a text.
func (c client) want(script, want string) (answer string) {
	c.t.Helper()
	if answer = c.ask(script); !strings.Contains(answer, want) {
		c.t.Errorf("%.200s\n got %.500s\nwant %s", script, answer, want)
	}
	return answer
}

const createTotals = `CREATE TABLE orders (id int PRIMARY KEY, region text, amount int);
	INSERT INTO orders VALUES (1, 'east', 5), (2, 'west', 7); COMMIT;
	CREATE MATERIALIZED VIEW totals AS SELECT region, sum(amount) FROM orders GROUP BY region`
