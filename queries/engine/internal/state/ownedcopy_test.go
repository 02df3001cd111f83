package state

import (
	"errors"
	"testing"

	"leat/dataflow/keyed"
	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/engine/internal/epochstore"
	"leat/queries/node/statebudget"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// TestCopyAfterATakeover: a job does not read a copy that may have the epochs of its successor.
func TestCopyAfterATakeover(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"id":1}`, `{"id":2}`})
	p := querytest.Plan(t, b, `{"name":"q","source":{"topic":"in","table":{"key":"id"}}}`)
	var jobs []*State
	for _, owner := range []string{"first", "second"} {
		logs := epochstore.New(epochstore.Config{ID: "q1", Owner: owner, Shard: fakebus.DataShard, Topics: b, Docs: b})
		if _, err := logs.Load(t.Context()); err != nil {
			t.Fatal(err)
		}
		built, err := p.Build([]plan.Partitions{{Count: 1, Began: 1}}, nil, nil)
		if err := errors.Join(err, logs.Commit(t.Context(), checkpoint.Checkpoint{Owner: owner}, bus.Txn{})); err != nil {
			t.Fatal(err)
		}
		s := New(Config{
			Plan: p, Topics: b, Logs: logs, Account: statebudget.NewAccount(p.Name, nil, nil, nil),
			HoldCopy: func() Copy { return emptyCopy{&fakebus.Copy{Bus: b, ID: "q1"}} },
		})
		s.Open(&built, nil, Options{})
		jobs = append(jobs, s)
	}
	for i, wantFenced := range []bool{true, false} {
		_, err := jobs[i].Keyed.disk.NewCursor()
		if fenced := err != nil && fault.KindOf(err) == fault.Conflict; fenced != wantFenced || !fenced && err != nil {
			t.Errorf("the %s job opens a cursor with %v", jobs[i].env.Logs.Owner, err)
		}
	}
}

// emptyCopy opens cursors even before the log has an epoch. They support only Close.
type emptyCopy struct{ Copy }

type emptyCursor struct{ keyed.Cursor }

func (emptyCopy) NewCursor() (keyed.Cursor, error) { return emptyCursor{}, nil }

func (emptyCursor) Close() error { return nil }
