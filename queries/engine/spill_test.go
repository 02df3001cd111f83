package engine

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"leat/dataflow/keyed"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/queries/engine/checkpoint"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// watchedCopy calls a function before each eviction.
type watchedCopy struct {
	*fakebus.Copy
	before func()
}

func (c watchedCopy) Advance(ctx context.Context, next log.Offset) error {
	c.before()
	return c.Copy.Advance(ctx, next)
}

// TestWideStateStaysNearItsLimit: neither large records nor small ones for large entries fill the memory in one step.
func TestWideStateStaysNearItsLimit(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const rows, width, most = 300, 60000, 12 << 20
	var records []string
	for id := range rows {
		records = append(records, fmt.Sprintf(`{"id":%d,"text":"%s"}`, id, strings.Repeat("x", width)))
	}
	for id := range rows {
		records = append(records, fmt.Sprintf(`{"id":%d}`, id))
	}
	for _, query := range []string{
		`"table":{"key":"id"}},"aggregate":{"n":"sum(len(text ?? ''))"}`,
		`"event_time":"id"},"group_by":["id"],"aggregate":{"all":"count()","text":"max(text)"},"select":{"n":"all"}`,
	} {
		b := querytest.Bus(t, records)
		plan := querytest.Plan(t, b, `{"name":"q","max_state_bytes":"1MiB","source":{"topic":"in","until":"end",`+query+`}`)
		config := trialConfig(b, plan, Options{})
		var peak int64
		disk := watchedCopy{&fakebus.Copy{Bus: b, ID: config.ID}, func() {
			saved, _, err := checkpoint.Load(config.Docs, config.Shard, config.ID)
			if err != nil {
				t.Fatal(err)
			}
			peak = max(peak, saved.Keyed.MemoryBytes)
		}}
		config.HoldCopy = func() Copy { return disk }
		got, err := RunTrial(t.Context(), config, nil)
		if err != nil || len(got.Results) == 0 || peak == 0 || peak > most {
			t.Errorf("%s: %d results with up to %d bytes of memory, %v", query, len(got.Results), peak, err)
		}
	}
}

// TestCopyAfterATakeover: a job does not read a copy that may have the epochs of its successor.
func TestCopyAfterATakeover(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"id":1}`, `{"id":2}`})
	plan := querytest.Plan(t, b, `{"name":"q","source":{"topic":"in","table":{"key":"id"}}}`)
	config := trialConfig(b, plan, Options{})
	config.HoldCopy = func() Copy { return emptyCopy{&fakebus.Copy{Bus: b, ID: config.ID}} }
	var jobs []*Job
	for _, config.Owner = range []string{"first", "second"} {
		j := NewJob(config)
		j.options = j.options.withDefaults(1)
		if err := j.open(t.Context()); err != nil {
			t.Fatal(err)
		}
		jobs = append(jobs, j)
	}
	for i, wantFenced := range []bool{true, false} {
		_, err := jobs[i].keyed.copy.NewCursor()
		if fenced := err != nil && fault.KindOf(err) == fault.Conflict; fenced != wantFenced || !fenced && err != nil {
			t.Errorf("the %s job opens a cursor with %v", jobs[i].store.Owner, err)
		}
	}
}

// emptyCopy has cursors, which can only be closed, before the log has an epoch.
type emptyCopy struct{ Copy }

type emptyCursor struct{ keyed.Cursor }

func (emptyCopy) NewCursor() (keyed.Cursor, error) { return emptyCursor{}, nil }
func (emptyCursor) Close() error                   { return nil }
