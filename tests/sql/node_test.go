package sql

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"testing"

	"leat/codecs"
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
	var last lastStatement
	if err := n.executor.Execute(ctx, statements.Request{SQL: script}, &last); err != nil {
		return a, err
	}
	return last.answer, nil
}

// lastStatement is a statements.Receiver that keeps the answer and the command tag of the last statement.
type lastStatement struct {
	answer
	columns []statements.Column
	tag     string
}

func (s *lastStatement) Begin(int) { *s = lastStatement{} }

func (*lastStatement) Notice(string) {}

func (s *lastStatement) Columns(columns []statements.Column) error {
	s.columns = columns
	for _, c := range columns {
		s.names, s.types = append(s.names, c.Name), append(s.types, c.Type.Plain().String())
	}
	return nil
}

func (s *lastStatement) Row(values []codecs.Value) error {
	row := make([]string, len(values))
	for i, v := range values {
		row[i] = null
		if !v.IsNull() {
			row[i] = s.columns[i].Type.Format(v.Clone())
		}
	}
	s.rows = append(s.rows, row)
	return nil
}

func (s *lastStatement) Complete(tag string) error {
	s.tag = tag
	return nil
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
