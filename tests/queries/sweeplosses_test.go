package queries

import (
	"strings"
	"testing"

	"leat/log"
	"leat/queries/spec"
)

// TestWarningsOfLostKeys: a restart and a rebuild warn exactly if the sweep deletes keys whose records are gone.
func TestWarningsOfLostKeys(t *testing.T) {
	t.Parallel()
	const (
		stream  = `"source":{"topic":"in","table":false},`
		groups  = `"group_by":["id"],"aggregate":{"n":"count()"},"emit":"changes","max_state_bytes":1000000`
		windows = `"source":{"topic":"in","event_time":"v","table":false},"group_by":["id"],"window":{"tumbling":"1s"},` +
			`"aggregate":{"n":"count()"}`
	)
	nothing := func(*swept) {}
	trim := func(s *swept) { s.must(s.bus.Trim("in", 0, 1)) }
	compact := func(s *swept) { s.must(s.bus.Compact("in")) }
	for name, c := range map[string]struct {
		members string
		lose    func(*swept)
		want    string
	}{
		"all records":         {stream + groups, nothing, ""},
		"deleted records":     {stream + groups, trim, "have expired or been deleted"},
		"compacted records":   {stream + groups, compact, "compaction"},
		"deleted rows":        {below(50), trim, "have expired or been deleted"},
		"compacted rows":      {below(50), compact, ""},
		"deleted windows":     {windows, trim, ""},
		"compacted windows":   {windows, compact, "compaction"},
		"before the start":    {`"source":{"topic":"in","start":{"offset":{"0":1}}},` + groups, trim, ""},
		"from the latest":     {`"source":{"topic":"in","start":"latest"},` + groups, trim, ""},
		"a sink without view": {stream + `"select":{"id":"id"}`, trim, ""},
		"another topic": {stream + groups, func(s *swept) {
			s.must(s.bus.DeleteTopic(s.t.Context(), "in"))
			_, err := s.bus.Sinks().CreateTopic(s.t.Context(), "in", 2)
			s.must(err)
		}, "created again"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, kvTarget, func(s *swept) {
				s.putKeyed(`{"id":2,"v":10}`, `{"id":4,"v":20}`)
				s.send(false, c.members, `"id"`)
				s.quiet()
				s.stop()
				c.lose(s)
				s.wantLoss("restart", s.Changes.RestartWarnings(s.t.Context(), "q"), c.want)
				_, warnings, _, err := s.rebuildAnyway(s.t.Context(),
					[]byte(`{"name":"q",`+c.members+`,"results":{"ttl":"1d"},"sink":`+s.to.sink(`"id"`)+`}`))
				s.must(err)
				s.wantLoss("rebuild", warnings, c.want)
				_, warnings, _, err = s.rebuildAnyway(s.t.Context(), []byte(`{"name":"q",`+c.members+`,"sink":{"kv":"new","key":"id"}}`))
				s.must(err)
				s.wantLoss("rebuild with another target", warnings, "")
				s.start(s.bus)
			})
		})
	}
}

// TestWarningOfAReadersKeys: the restart of a query without a sink rebuilds its reader, whose sink then loses keys.
func TestWarningOfAReadersKeys(t *testing.T) {
	t.Parallel()
	inBubble(t, kvTarget, func(s *swept) {
		s.put(2, 10, 4, 20)
		s.create(`{"name":"w",` + below(50) + `}`)
		s.send(false, `"source":{"query":"w"},"select":{"id":"id","v":"v"}`, `"id"`)
		s.want(`{"id":2,"v":10}`, `{"id":4,"v":20}`)
		s.wantLoss("all records", s.Changes.RestartWarnings(s.t.Context(), "w"), "")
		s.must(s.bus.Trim("in", 0, 1))
		s.wantLoss("the reader", s.Changes.RestartWarnings(s.t.Context(), "q"), "")
		s.wantLoss("the writer", s.Changes.RestartWarnings(s.t.Context(), "w"), `query "q"`)
		s.must(s.restartAnyway(s.t.Context(), "w"))
		s.want(`{"id":4,"v":20}`)
	})
}

// putKeyed appends records with the same record key to the first partition.
func (s *swept) putKeyed(values ...string) {
	var block log.Block
	for _, value := range values {
		block.Add([]byte("k"), []byte(value))
	}
	s.must(s.bus.AppendBlock("in", 0, block))
}

// wantLoss checks the cause in the warning about lost keys; "" means that there is no such warning.
func (s *swept) wantLoss(call string, warnings spec.Warnings, cause string) {
	s.t.Helper()
	var got string
	for _, text := range warnings {
		if strings.Contains(text, "deletes the keys") {
			got = text
		}
	}
	if !strings.Contains(got, cause) || cause == "" && got != "" {
		s.t.Errorf("%s: the warning is %q, want %q", call, got, cause)
	}
}
