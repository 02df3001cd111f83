package statements

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/codecs"
	"leat/queries/sql"
	"leat/queries/sql/settings"
)

// rowStream is a Stream that calls a function for each row.
type rowStream func()

func (rowStream) Begin(int)              {}
func (rowStream) Columns([]Column) error { return nil }
func (rowStream) Notice(string)          {}
func (rowStream) Complete(string) error  { return nil }
func (rowStream) Flush() error           { return nil }
func (rowStream) Set(sql.Setting) error  { return nil }

func (f rowStream) Row([]codecs.Value) error {
	f()
	return nil
}

func TestSubscriptionFailsWithoutAMajority(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := start(t, Limits{})
		n.want(`CREATE TABLE t (k int PRIMARY KEY); CREATE MATERIALIZED VIEW v AS TABLE t; TABLE v`, "SELECT 0…")
		parsed, err := sql.Parse("SELECT * FROM subscribe(v) LIMIT 5")
		if err != nil {
			t.Fatal(err)
		}
		offsets, r := 0, Request{Settings: settings.New("ada", "leat", 1)}
		err = n.ExecutePrepared(t.Context(), r, &Prepared{Statement: parsed[0]}, rowStream(func() {
			offsets++
			n.bus.cutOff.Store(offsets >= 3)
		}))
		if err == nil || offsets != 3 {
			t.Errorf("the node was cut off after 3 offsets, and has sent %d with the error %v", offsets, err)
		}
	})
}

func TestHeartbeatsWhileOtherQueriesChange(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := start(t, Limits{})
		n.want(`CREATE TABLE t (k int PRIMARY KEY); CREATE MATERIALIZED VIEW v AS TABLE t; TABLE v`, "SELECT 0…")
		parsed, err := sql.Parse("SELECT * FROM subscribe(v)")
		if err != nil {
			t.Fatal(err)
		}
		var offsets atomic.Int32
		ctx, cancel := context.WithCancel(t.Context())
		ended, r := make(chan error), Request{Settings: settings.New("ada", "leat", 1)}
		go func() {
			ended <- n.ExecutePrepared(ctx, r, &Prepared{Statement: parsed[0]}, rowStream(func() { offsets.Add(1) }))
		}()
		for i := range 2 {
			time.Sleep(heartbeat * 2 / 3)
			n.want(fmt.Sprintf("CREATE MATERIALIZED VIEW other%d AS TABLE t; TABLE v", i), "SELECT 0…")
		}
		cancel()
		err = <-ended
		if offsets.Load() != 2 {
			t.Errorf("got %d offsets and then %v, want the first one and a heartbeat", offsets.Load(), err)
		}
	})
}

// noticeStream is a rowStream that keeps its notices.
type noticeStream struct {
	rowStream
	notices chan string
}

func (s noticeStream) Notice(text string) { s.notices <- text }

func TestSubscriptionSaysOnceThatRowsAreLeftOut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := start(t, Limits{})
		n.want(`CREATE TABLE t (v int); CREATE MATERIALIZED VIEW v AS SELECT sum(v) FROM t; TABLE v`, "NULL")
		parsed, err := sql.Parse("SELECT * FROM subscribe(v)")
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		to, ended := noticeStream{func() {}, make(chan string, 10)}, make(chan error)
		r := Request{Settings: settings.New("ada", "leat", 1)}
		go func() { ended <- n.ExecutePrepared(ctx, r, &Prepared{Statement: parsed[0]}, to) }()
		for range 2 {
			synctest.Wait()
			n.produce("t", nil, `{"v":1.5}`)
			time.Sleep(2 * heartbeat) // of the bubble
		}
		cancel()
		<-ended
		if len(to.notices) != 1 || !strings.HasPrefix(<-to.notices, `view "v" has left out rows with errors (1 `) {
			t.Errorf("want one notice about the first row; %d are left", len(to.notices))
		}
	})
}
