package upgrade

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

func TestMain(m *testing.M) { nodetest.Main(m) }

// TestQueriesOfEarlierReleases: after updates and deletions of its old rows, a query has the rows of a new twin that has
// read all records. If its records are gone, it may instead stop, and then loses nothing without consent.
func TestQueriesOfEarlierReleases(t *testing.T) {
	testenv.Slow(t)
	for release := range releases {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			if *programs != "" {
				writeData(t, release)
			}
			dir, stored := readData(t, release)
			node := nodetest.Dial(t, nodetest.Tested.Start(t, dir).URL)
			var all sync.WaitGroup // the scenarios mostly wait, so -parallel should not limit them
			for _, s := range releases[release] {
				all.Go(func() { t.Run(s.name, func(t *testing.T) { s.check(t, node, stored[s.name]) }) })
			}
			all.Wait()
		})
	}
}

// check compares both variants of a scenario with a twin. old has the rows that the earlier release has computed.
func (s *scenario) check(t *testing.T, node *nodetest.Client, old []string) {
	twin := query{s, node, "twin"}
	twin.create(t, cmp.Or(s.corrected, s.members))
	first := twin.awaitOtherRows(t, nil)
	if slices.Equal(first, old) != s.sameRows {
		t.Errorf("the release has computed %s, and this program %s", old, first)
	}
	twin.send(t, laterRows)
	want := twin.awaitOtherRows(t, first)

	for _, q := range []query{{s, node, "complete"}, {s, node, "deleted"}} {
		q.send(t, laterRows)
		switch {
		case s.stops && q.variant == "deleted":
			q.checkStopped(t, old)
			q.checkReplacement(t, old)
			continue
		case s.corrected != "":
			q.checkStopped(t, old)
			if _, err := node.Queries().Change(t.Context(), q.String(), q.spec(s.corrected)); err != nil {
				t.Fatalf("correct %s: %v", q, err)
			}
		}
		warnings := fmt.Sprint(q.await(t, "running", want).Warnings)
		if s.warning != "" && strings.Contains(warnings, s.warning) != (q.variant == "deleted") {
			t.Errorf("%s has the warnings %s", q, warnings)
		}
	}
}

// await waits until the query has a state and rows, and returns its status.
func (q query) await(t *testing.T, state string, want []string) (s client.Query) {
	t.Helper()
	testenv.Succeeds(t, fmt.Sprintf("%s is %s with %s", q, state, want), func() (err error) {
		var rows []string
		if s, err = q.node.Queries().Get(t.Context(), q.String()); err == nil {
			rows, err = q.rows(t)
		}
		if err == nil && (s.State != state || !slices.Equal(rows, want)) {
			err = fmt.Errorf("it is %s with %s; error %v, warnings %q", s.State, rows, s.Error, s.Warnings)
		}
		return err
	})
	return s
}

// checkStopped checks that the query has stopped, and still has its spec, results and view.
func (q query) checkStopped(t *testing.T, old []string) {
	t.Helper()
	s := q.await(t, "failed", old)
	if !strings.Contains(fmt.Sprint(s.Error), "after the upgrade") || !strings.Contains(string(s.Spec), q.topic()) {
		t.Errorf("%s has the status %s", q, s.JSON())
	}
	results, err := q.node.Queries().Rows(t.Context(), q.String(), client.Results, 0, 100)
	if err != nil || len(results.Rows) < len(old) {
		t.Errorf("%s has the results %s, error %v", q, results.Rows, err)
	}
}

// checkReplacement checks that a stopped query whose records are gone starts again only with "allow_loss".
func (q query) checkReplacement(t *testing.T, old []string) {
	t.Helper()
	queries, valid := q.node.Queries(), cmp.Or(q.corrected, q.members)
	for _, members := range []string{valid, valid + `,"results":{"max_bytes":50000000}`} {
		_, _ = queries.Change(t.Context(), q.String(), q.spec(members)) // may be refused, or change only the limit
		q.checkStopped(t, old)
	}
	if _, err := queries.AllowingLoss().Replace(t.Context(), q.String(), q.spec(valid)); err != nil {
		t.Fatalf("replace %s: %v", q, err)
	}
	if rows := q.awaitOtherRows(t, old); strings.Contains(strings.Join(rows, ""), `"n":-`) {
		t.Errorf("%s has negative counts: %s", q, rows)
	}
}
