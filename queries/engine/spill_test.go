package engine

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/log"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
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
