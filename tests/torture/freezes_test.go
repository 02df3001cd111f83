package torture

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"leat/internal/testenv"
)

const (
	// ordersPerRound is how many orders each kind of client changes during a freeze.
	ordersPerRound = 20
	// givesUpAfter is the timeout of the clients other than kcat, which has that of librdkafka: a minute.
	givesUpAfter = 2 * time.Second
	// kcatEvery is how many rounds there are for each one with kcat.
	kcatEvery = 10
	// kcatProcesses write in such a round. Each has one request in the frozen node, which races with the news of the
	// election.
	kcatProcesses = 8
)

// orderClient is a kind of client that sets the states of orders. It repeats a write until that is acknowledged.
type orderClient struct {
	name string
	// connect returns a function that writes a state of all orders of a round. It starts with a node.
	connect func(t *testing.T, node int) (write func(orders []string, state string) error)
	// states returns the last state of each order.
	states func(t *testing.T, orders []string) map[string]string
}

// TestFreezes freezes a node while real clients are connected to it. They send it the state "paid" of their orders,
// give up, repeat that at another node, and then write "shipped". After the node has woken, all orders are still
// shipped. The node is in turn the leader of all shards and of none. LEAT_FAULT_ROUNDS says how often.
func TestFreezes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	f := startFreezer(t)
	var kcats []orderClient
	for i := range kcatProcesses {
		kcats = append(kcats, f.kcatClient(t, fmt.Sprint("kcat", i)))
	}
	clients := []orderClient{
		f.franzClient(t, "idempotent"), f.franzClient(t, "plain", kgo.DisableIdempotentWrite()),
		f.recordsClient(t), f.keysClient(), f.sqlClient(t),
	}
	const roles = 2 // leader and follower
	rounds, writes := max(roles, variable(t, "LEAT_FAULT_ROUNDS", 0)), 0
	for round := range rounds {
		frozen, role, using := round%len(f.nodes), round%roles, clients
		if round%kcatEvery == 0 {
			using = slices.Concat(kcats, clients)
		}
		var orders []string
		for i := range ordersPerRound {
			orders = append(orders, fmt.Sprintf("%d-%d", round, i))
		}
		f.shipOrders(t, using, orders, frozen, (frozen+role)%len(f.nodes))
		writes += 3 * len(using) * len(orders)
	}
	t.Logf("summary: %d freezes of a node until its clients give up, %d writes", rounds, writes)
	f.end(t)
}

// shipOrders is one round of TestFreezes.
func (f *freezer) shipOrders(t *testing.T, clients []orderClient, orders []string, frozen, leader int) {
	f.leadAll(t, leader)
	var writers []func([]string, string) error
	for _, c := range clients {
		writers = append(writers, c.connect(t, frozen))
	}
	write := func(orders []string, states ...string) {
		var writing sync.WaitGroup
		for i, w := range writers {
			writing.Go(func() {
				for _, state := range states {
					if err := w(orders, state); err != nil {
						t.Errorf("%s does not write %q: %v", clients[i].name, state, err)
					}
				}
			})
		}
		writing.Wait()
	}
	write(orders, "new")
	f.freeze(t, frozen, func() { write(orders, "paid", "shipped") })
	// Once the node leads again and has stored new writes, it has dealt with the old ones.
	f.leadAll(t, frozen)
	for i, c := range clients {
		writers[i] = c.connect(t, frozen)
	}
	write([]string{"after-" + orders[0]}, "new", "paid")
	for _, c := range clients {
		states, wrong := c.states(t, orders), 0
		for _, order := range orders {
			if states[order] != "shipped" {
				wrong++
			}
		}
		if wrong > 0 {
			t.Errorf("%s: %d of %d orders are no longer shipped: %v", c.name, wrong, len(orders), states)
		}
	}
	if t.Failed() {
		t.FailNow()
	}
}

// ordersTopic creates a topic whose records are {"id":…,"state":…}, and returns a function that reads it at a node.
func (f *freezer) ordersTopic(t *testing.T, name string) func(*testing.T, []string) map[string]string {
	f.dial(t).must(t, http.MethodPost, "/broker/topics", nil, fmt.Sprintf(`{"name":%q,"partitions":1}`, name))
	return func(t *testing.T, _ []string) map[string]string { return f.lastStates(t, name, 0) }
}

func orderRecord(order, state string) string {
	return fmt.Sprintf(`{"id":%q,"state":%q}`, order, state)
}

// lastStates reads a topic at a node, and returns the last state of each order in it.
func (f *freezer) lastStates(t *testing.T, topic string, node int) map[string]string {
	states, c := make(map[string]string), dial(t, f.urls[node])
	for from := int64(0); ; {
		var page struct {
			Messages []struct{ Value string }
			Next     int64 `json:"next_offset"`
		}
		query := url.Values{"offset": {fmt.Sprint(from)}, "limit": {"1000"}}
		if err := c.must(t, http.MethodGet, "/broker/consume/"+topic+"/checker/0", query, "").read(&page); err != nil {
			t.Fatal(err)
		}
		if len(page.Messages) == 0 {
			return states
		}
		for _, m := range page.Messages {
			var order struct{ ID, State string }
			if err := (answer{body: []byte(m.Value)}).read(&order); err != nil {
				t.Fatal(err)
			}
			states[order.ID] = order.State
		}
		from = page.Next
	}
}

// kcatClient is kcat with its defaults. It tells that its records are acknowledged only by ending. So one process
// writes the first two states of the orders, and another the third.
func (f *freezer) kcatClient(t *testing.T, topic string) orderClient {
	path := testenv.Tool(t, "kcat")
	connect := func(t *testing.T, node int) func([]string, string) error {
		var cmd *exec.Cmd
		var in io.WriteCloser
		var output strings.Builder
		return func(orders []string, state string) (err error) {
			if cmd == nil {
				ctx, cancel := context.WithTimeout(t.Context(), 3*testenv.Patience)
				t.Cleanup(cancel)
				cmd = exec.CommandContext(ctx, path, "-P", "-b", f.kafka[(node+1)%len(f.nodes)], "-t", topic)
				cmd.Stderr = &output
				if in, err = cmd.StdinPipe(); err != nil {
					return err
				}
				if err := cmd.Start(); err != nil {
					return err
				}
			}
			for _, order := range orders {
				_, _ = fmt.Fprintln(in, orderRecord(order, state)) // Wait reports why kcat has ended
			}
			if state == "new" {
				_, _ = fmt.Fprint(in, strings.Repeat(" ", 8<<10)) // kcat waits until its buffer is full
				testenv.Eventually(t, "kcat is connected", func() bool {
					return f.lastStates(t, topic, node)[orders[len(orders)-1]] == state
				})
				return nil
			}
			if err = errors.Join(in.Close(), cmd.Wait()); err != nil {
				return fmt.Errorf("%w: %s", err, &output)
			}
			cmd = nil
			return nil
		}
	}
	return orderClient{topic, connect, f.ordersTopic(t, topic)}
}

func (f *freezer) franzClient(t *testing.T, topic string, options ...kgo.Opt) orderClient {
	connect := func(t *testing.T, _ int) func([]string, string) error {
		c, err := kgo.NewClient(append(options, kgo.SeedBrokers(f.kafka...), kgo.DefaultProduceTopic(topic),
			kgo.ProduceRequestTimeout(givesUpAfter), kgo.RequestTimeoutOverhead(givesUpAfter),
			kgo.MetadataMinAge(100*time.Millisecond))...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		return func(orders []string, state string) error {
			ctx, cancel := context.WithTimeout(t.Context(), testenv.Patience)
			defer cancel()
			var records []*kgo.Record
			for _, order := range orders {
				records = append(records, kgo.StringRecord(orderRecord(order, state)))
			}
			return c.ProduceSync(ctx, records...).FirstErr()
		}
	}
	return orderClient{"franz-go, " + topic, connect, f.ordersTopic(t, topic)}
}

// failingOver returns the connect function of a client that writes all orders at once. After a failure or a timeout it
// continues at the next node.
func (f *freezer) failingOver(
	attempt func(ctx context.Context, t *testing.T, node int, order, state string) error,
) func(*testing.T, int) func([]string, string) error {
	return func(t *testing.T, first int) func([]string, string) error {
		return func(orders []string, state string) error {
			errs := make([]error, len(orders))
			var writing sync.WaitGroup
			for i, order := range orders {
				writing.Go(func() {
					node := first
					if state == "shipped" {
						node++ // the first one has not answered
					}
					for end := time.Now().Add(testenv.Patience); time.Now().Before(end); node++ {
						ctx, cancel := context.WithTimeout(t.Context(), givesUpAfter)
						errs[i] = attempt(ctx, t, node%len(f.nodes), order, state)
						cancel()
						if errs[i] == nil {
							return
						}
					}
				})
			}
			writing.Wait()
			return errors.Join(errs...)
		}
	}
}

func (f *freezer) tryPost(ctx context.Context, t *testing.T, node int, path, body string) error {
	c := dial(t, f.urls[node])
	defer c.http.CloseIdleConnections()
	if a := c.once(ctx, http.MethodPost, path, nil, body); a.status != http.StatusOK {
		return fmt.Errorf("status %d: %s, %v", a.status, a.body, a.err)
	}
	return nil
}

func (f *freezer) recordsClient(t *testing.T) orderClient {
	attempt := func(ctx context.Context, t *testing.T, node int, order, state string) error {
		return f.tryPost(ctx, t, node, "/broker/topics/records/produce", orderRecord(order, state))
	}
	return orderClient{"records over HTTP", f.failingOver(attempt), f.ordersTopic(t, "records")}
}

func (f *freezer) keysClient() orderClient {
	attempt := func(ctx context.Context, t *testing.T, node int, order, state string) error {
		return f.tryPost(ctx, t, node, "/kv/orders/"+order, state)
	}
	states := func(t *testing.T, orders []string) map[string]string {
		states, c := make(map[string]string), f.dial(t)
		for _, order := range orders {
			var got struct{ Value []byte }
			if err := c.must(t, http.MethodGet, "/kv/orders/"+order, nil, "").read(&got); err != nil {
				t.Fatal(err)
			}
			states[order] = string(got.Value)
		}
		return states
	}
	return orderClient{"keys over HTTP", f.failingOver(attempt), states}
}

// sqlClient is pgx. It keeps the connection of an order, because a frozen node does not complete a login.
func (f *freezer) sqlClient(t *testing.T) orderClient {
	f.dial(t).must(t, http.MethodPost, "/sql", nil, "CREATE TABLE IF NOT EXISTS orders (id text PRIMARY KEY, state text)")
	var kept sync.Map // *pgx.Conn by order
	attempt := func(ctx context.Context, _ *testing.T, node int, order, state string) (err error) {
		had, _ := kept.LoadAndDelete(order)
		conn, _ := had.(*pgx.Conn)
		if conn == nil {
			if conn, err = pgx.Connect(ctx, f.sql[node]); err != nil {
				return err
			}
		}
		_, err = conn.Exec(ctx, "INSERT INTO orders VALUES ($1, $2)"+replacingState, order, state)
		if err == nil && state == "new" {
			kept.Store(order, conn)
		} else {
			_ = conn.Close(ctx)
		}
		return err
	}
	states := func(t *testing.T, orders []string) map[string]string {
		conn, err := pgx.Connect(t.Context(), f.sql[0])
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close(t.Context())
		states := make(map[string]string)
		var order, state string
		rows, _ := conn.Query(t.Context(), "SELECT id, state FROM orders WHERE id = ANY($1)", orders)
		if _, err := pgx.ForEachRow(rows, []any{&order, &state}, func() error { states[order] = state; return nil }); err != nil {
			t.Fatal(err)
		}
		return states
	}
	return orderClient{"SQL", f.failingOver(attempt), states}
}
