package sql

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"testing"

	"leat/connectors"
	"leat/internal/testenv"
	"leat/log/bus"
	"leat/queries/adhoc/statements"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/fetchtest"
)

// node is Leat in the process of the test, over a log in memory.
type node struct {
	t        *testing.T
	bus      *fakebus.Bus
	starts   int
	manager  *manage.Manager
	executor *statements.Executor
	stop     func()
	log      testenv.Tail // only errors
}

func startNode(t *testing.T) *node {
	n := &node{t: t, bus: fakebus.New()}
	n.start()
	t.Cleanup(func() { n.stop() })
	return n
}

func (n *node) start() {
	n.starts++
	logger := slog.New(slog.NewTextHandler(&n.log, &slog.HandlerOptions{Level: slog.LevelError}))
	n.manager = manage.NewManager(manage.ManagerConfig{
		Topics: n.bus, Docs: n.bus, Sinks: n.bus.Sinks(), Clock: querytest.BubbleClock{},
		Owner:     fmt.Sprint("start ", n.starts),
		SinkKinds: connectors.SinkKinds(), Moments: n.bus,
		Logger: logger,
	})
	n.executor = statements.New(statements.Config{
		Queries: n.manager, Log: n.bus.SQL(), Limits: statements.Limits{Wait: testenv.Patience / 2}, Logger: logger,
	})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- n.manager.Run(ctx) }()
	n.stop = func() {
		cancel()
		if err := <-done; err != nil {
			n.t.Errorf("running the queries: %v", err)
		}
	}
}

func (n *node) restart(how restart) {
	if how == noRestart {
		return
	}
	if how == crash {
		n.bus.Interfere(func(int, bus.Txn) fakebus.Outcome { return fakebus.KillBefore })
	}
	n.stop()
	n.bus.Interfere(nil)
	n.start()
}

// run runs statements, and returns the answer of the last one.
func (n *node) run(script string) (a answer, err error) {
	ctx, cancel := context.WithTimeout(n.t.Context(), testenv.Patience)
	defer cancel()
	results, err := n.executor.Run(ctx, statements.Request{SQL: script})
	if err != nil {
		return a, err
	}
	result := results[len(results)-1]
	for _, c := range result.Columns {
		a.names, a.types = append(a.names, c.Name), append(a.types, c.Type.Plain().String())
	}
	for _, values := range result.Rows {
		row := make([]string, len(values))
		for i, v := range values {
			row[i] = null
			if !v.IsNull() {
				row[i] = result.Columns[i].Type.Format(v)
			}
		}
		a.rows = append(a.rows, row)
	}
	return a, nil
}

var stackFrame = regexp.MustCompile(`\w+/\w+\.go:\d+`)

// panicked describes where a panic has happened, or returns "".
func (n *node) panicked() string {
	parts := strings.Split(n.log.String(), "runtime/panic.go")
	if len(parts) == 1 {
		return ""
	}
	return "\na panic at " + commas(stackFrame.FindAllString(parts[len(parts)-1], 6))
}

func (n *node) must(script string) {
	n.t.Helper()
	if _, err := n.run(script); err != nil {
		n.t.Fatalf("%.2000s: %v", script, err)
	}
}

func (n *node) judge(query string, want answer, ordered bool) verdict {
	got, err := n.run(query)
	if err != nil {
		return judgeError(err)
	}
	if found := difference(got, want, ordered); found != "" {
		return verdict{wrong, found}
	}
	return verdict{}
}

// judgeView compares the rows of a materialized view. Once it has been created, it is too late for a refusal.
func (n *node) judgeView(name string, want answer) verdict {
	v := n.judge(`SELECT * FROM "`+name+`"`, want, false)
	if v.outcome == right {
		return v
	}
	if status, err := n.manager.Status.Get(n.t.Context(), name); err == nil && status.Error != "" {
		v.reason += "\nthe query has failed: " + status.Error
	}
	if letters, err := fetchtest.DeadLetters(n.manager.Logs, name, 0, 1); err == nil && len(letters.Rows) > 0 {
		v.reason += fmt.Sprintf("\na dead letter: %.400s", letters.Rows[0])
	}
	return verdict{wrong, v.reason}
}
