//go:build linux

package tpch

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/codecs/avrocodec"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/log"
	"leat/queries/manage"
	"leat/queries/manage/status"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/fetchtest"
	"leat/queries/results/view"
)

const partitions = 3

// node runs live queries over topics in memory. It has to be used inside of synctest.Test.
type node struct {
	*manage.Manager
	t        *testing.T
	bus      *fakebus.Bus
	registry *formatstest.Registry
	starts   int
	stop     func()
}

// startNode starts a node with an empty topic for each table.
func startNode(t *testing.T) *node {
	t.Helper()
	n := &node{t: t, bus: fakebus.New(), registry: formatstest.New()}
	for _, table := range Tables() {
		n.registry.Put(table.Name+"-value", "AVRO", table.Schema())
		n.check(n.bus.CreateTopic(table.Name, partitions))
	}
	n.start()
	t.Cleanup(func() { n.stop() })
	return n
}

func (n *node) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// start runs the queries from their checkpoints.
func (n *node) start() {
	n.starts++
	m := manage.NewManager(manage.ManagerConfig{
		Topics: n.bus, Docs: n.bus, Formats: formats.New(n.registry), Clock: querytest.BubbleClock{},
		Owner: fmt.Sprint("run ", n.starts),
	})
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- m.Run(ctx) }()
	n.Manager, n.stop = m, func() {
		cancel()
		if err := <-ended; err != nil {
			n.t.Error(err)
		}
	}
}

func (n *node) create(q Query) {
	n.t.Helper()
	_, _, _, err := n.Changes.Create(n.t.Context(), q.JSON)
	n.check(err)
}

// appends are blocks of records for partitions.
type appends []struct {
	topic  string
	blocks [partitions]log.Block
}

// add encodes changes of a table. All records of a key go to the same partition.
func (a *appends) add(t *testing.T, table Table, changes []Change) {
	t.Helper()
	schema, err := avrocodec.ParseSchema(table.Schema(), nil)
	if err != nil {
		t.Fatal(err)
	}
	encoder := avrocodec.NewEncoder(schema)
	for len(changes) > 0 {
		*a = append(*a, make(appends, 1)...)
		last, count := &(*a)[len(*a)-1], min(len(changes), 1000)
		last.topic = table.Name
		for _, c := range changes[:count] {
			var value []byte
			if c.Row != nil {
				if value, err = encoder.AppendJSON(nil, []byte(table.JSON(c.Row))); err != nil {
					t.Fatal(err)
				}
			}
			key := []byte(table.JSON(c.Key))
			last.blocks[crc32.ChecksumIEEE(key)%partitions].Add(key, value)
		}
		changes = changes[count:]
	}
}

func (n *node) append(a appends) {
	n.t.Helper()
	for _, next := range a {
		n.bus.Pass(1)
		for p, block := range next.blocks {
			if len(block.Bytes) > 0 {
				n.check(n.bus.AppendBlock(next.topic, int32(p), block))
			}
		}
	}
}

// await waits until a query has written the changes for all records. No record may be a dead letter.
func (n *node) await(name string) status.Status {
	n.t.Helper()
	time.Sleep(5 * time.Second) // on the clock of synctest, which stands still while the query works
	synctest.Wait()
	s, err := n.Status.Get(n.t.Context(), name)
	n.check(err)
	dead, err := fetchtest.DeadLetters(n.Logs, name, 0, 1)
	n.check(err)
	if strings.Contains(name, "published") { // these statements sort their answers
		s.Warnings = slices.DeleteFunc(s.Warnings, func(w string) bool { return strings.HasPrefix(w, "ORDER BY without LIMIT") })
	}
	if s.State != "running" || len(s.Warnings) > 0 || len(dead.Rows) > 0 {
		n.t.Fatalf("state %s, error %q, warnings %q, dead letters %s", s.State, s.Error, s.Warnings, dead.Rows)
	}
	return s
}

// view returns the present rows of a query.
func (n *node) view(name string) (rows []json.RawMessage) {
	n.t.Helper()
	for order := (view.Order{Limit: view.MaxRows}); ; {
		page, err := n.Views.ViewInOrder(n.t.Context(), name, order)
		n.check(err)
		rows, order.After = append(rows, page.Rows...), page.Next
		if page.Next == "" {
			return rows
		}
	}
}
