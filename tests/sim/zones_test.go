package sim_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/internal/simnet"
	"leat/tests/sim"
)

// TestSharedConfirmationsAreFresh reads at a node that learns of each write only after its acknowledgement.
func TestSharedConfirmationsAreFresh(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		c, clients := startZones(t, seed)
		ctx, writer, reader := context.Background(), clients[0], clients[2]
		for _, s := range c.AwaitSettled().Shards {
			c.Transfer(s.Shard, writer.node)
		}
		c.Net.SetLinks(writer.node.IP, clients[1].node.IP, simnet.Link{})
		sum := 12
		write := func() {
			c.Must(writer.overHTTP("UPDATE sales SET amount = amount + 1"))
			sum += 12
		}
		check := func(what string, r *pgconn.Result) {
			if r.Err != nil || string(r.Rows[0][0]) != fmt.Sprint(sum) {
				c.Fatalf("%s: %s, want %d: %v", what, r.Rows, sum, r.Err)
			}
		}
		conn := reader.conn.PgConn()
		for _, text := range []string{"TABLE total", "SELECT sum(amount) FROM sales"} {
			write()
			check(text, conn.ExecParams(ctx, text, nil, nil, nil, nil).Read())

			write()
			c.Must(reader.simple("BEGIN ISOLATION LEVEL REPEATABLE READ"))
			check("in a transaction, "+text, conn.ExecParams(ctx, text, nil, nil, nil, nil).Read())
			c.Must(reader.simple("COMMIT"))

			pipeline := conn.StartPipeline(ctx)
			pipeline.SendPrepare("", text, nil)
			c.Must(pipeline.Flush())
			time.Sleep(5 * zoneTrip) // without Sync, there is no answer to wait for
			write()
			pipeline.SendQueryPrepared("", nil, nil, nil)
			c.Must(pipeline.Sync())
			_, err := pipeline.GetResults()
			c.Must(err)
			rows, err := pipeline.GetResults()
			c.Must(err)
			check("parsed before the write, "+text, rows.(*pgconn.ResultReader).Read())
			c.Must(pipeline.Close())
		}
	})
}

// TestDistantStatementsTakeTurns starts an UPDATE at each node at once, so that each gets the lock of one shard.
func TestDistantStatementsTakeTurns(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		c, clients := startZones(t, seed)
		began := time.Now()
		var writing sync.WaitGroup
		for _, z := range clients {
			writing.Go(func() { c.Must(z.simple("UPDATE stock SET n = n + 1")) })
		}
		writing.Wait()
		trips := int(time.Since(began) / zoneTrip)
		c.Logf("three statements took %d round trips", trips)
		if trips > 60 {
			t.Error("that is more than twice as long as one after the other")
		}
		r := c.Admin.Retry("POST", "/sql?format=csv", "SELECT min(n), max(n) FROM stock")
		if !strings.Contains(string(r.Body), "3,3") {
			t.Errorf("the rows count %s", r)
		}
	})
}

// TestDistantTransactionsKeepTheirMoments reads a table and its views while a producer moves log time on.
func TestDistantTransactionsKeepTheirMoments(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		c, clients := startZones(t, seed)
		id := 100
		c.Go("producer", time.Millisecond, func(at *sim.Client) error {
			id++
			path := fmt.Sprint("/broker/topics/sales/produce?key=", id)
			return at.Call("POST", path, fmt.Sprintf(`{"id":%d,"amount":1}`, id)).Failure()
		})
		for _, z := range clients {
			wantTrips(c, "a moment under load at "+z.node.ID, 5, func() error {
				return z.simple("ROLLBACK; BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE stock")
			})
			var table, view int
			c.Must(z.conn.QueryRow(context.Background(), "SELECT sum(amount) FROM sales").Scan(&table))
			c.Must(z.conn.QueryRow(context.Background(), "TABLE twice").Scan(&view))
			if view != 2*table {
				t.Errorf("at %s, the table has the sum %d, and the view of twice that has %d", z.node, table, view)
			}
		}
		c.StopClients()
	})
}
