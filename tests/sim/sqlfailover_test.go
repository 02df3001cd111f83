package sim_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/tests/sim"
)

// TestSQLClientSkipsCutOffNode: a driver with several hosts uses the first one unless that is cut off.
func TestSQLClientSkipsCutOffNode(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		c, ctx := sim.Start(t, seed, 3), context.Background()
		nodes := c.Shuffled()
		first, second := nodes[0].Address(sim.SQLPort), nodes[1].Address(sim.SQLPort)
		config, err := pgconn.ParseConfig("postgres://leat@" + first + "," + second + "/leat?sslmode=disable")
		c.Must(err)
		config.DialFunc = c.Admin.Host.DialContext
		expect := func(want string) {
			conn, err := pgconn.ConnectConfig(ctx, config)
			c.Must(err)
			defer conn.Close(ctx)
			if got := conn.Conn().RemoteAddr().String(); got != want {
				c.Fatalf("connected to %s, want %s", got, want)
			}
			c.Must(conn.Exec(ctx, "SELECT 1").Close())
		}
		expect(first)
		cutFrom(c, nodes[0], nodes[1:]...)
		time.Sleep(staleLimit)
		expect(second)
		c.Net.Heal()
		c.AwaitReady()
		expect(first)
	})
}
