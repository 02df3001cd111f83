package kafka

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/log"
	"leat/queries/sink/remote"
)

const teamNames = "positions_topic=team.positions&transactional_id_prefix=team."

// TestNamesChange has writers that have committed rows without storing their progress, and that stay connected.
func TestNamesChange(t *testing.T) {
	t.Parallel()
	for _, options := range []string{teamNames, "positions_topic=team.positions", "transactional_id_prefix=team."} {
		withRig(t, "", idRows(8), func(t *testing.T, g *rig) {
			var earlier *writer
			for i, options := range []string{"", options, "", options} {
				g.setOptions(options)
				w := g.open()
				if earlier != nil && writeTo(t.Context(), earlier, 8) == nil {
					t.Errorf("a writer continues after the change to %q", options)
				}
				g.must(writeTo(t.Context(), w, 2*i+2))
				earlier = w
			}
			g.expectValues(g.rows...)
		})
	}
}

func TestOwnNames(t *testing.T) {
	t.Parallel()
	withRig(t, "", idRows(4), func(t *testing.T, g *rig) {
		g.setOptions(teamNames)
		g.must(writeTo(t.Context(), g.open(), 2))
		g.must(g.attempt())
		g.expectValues(g.rows...)
		g.locked(func() {
			for id := range g.transactors {
				if !strings.HasPrefix(id, "team.") || g.topics[positionsTopic] != nil || g.topics["team.positions"] == nil {
					t.Errorf("the sink has used the ID %q, or the wrong topic", id)
				}
			}
		})
		g.setOptions("positions_topic=out")
		g.expectWait(g.attempt(), "reserved for the positions")
	})
}

// TestOwnNamesAfterEdit has a progress that an edit has begun, first for another kind of sink and then for this one.
func TestOwnNamesAfterEdit(t *testing.T) {
	t.Parallel()
	withRig(t, "", idRows(6), func(t *testing.T, g *rig) {
		other := g.newWriter()
		g.must(other.Store(t.Context(), remote.Progress{Run: remote.NewRun()}, log.Block{}))
		g.setOptions(teamNames)
		for _, end := range []int{2, 6} {
			g.sink.Start.Edit++
			g.must(writeTo(t.Context(), g.open(), end))
		}
		g.expectValues(g.rows...)
	})
}

func TestEarlierPositionIsUnreadable(t *testing.T) {
	t.Parallel()
	for name, obstacle := range map[string]func(*rig){
		"no ACL":   func(g *rig) { g.refuse(kmsg.InitProducerID, kerr.TransactionalIDAuthorizationFailed.Code) },
		"no topic": func(g *rig) { g.locked(func() { delete(g.topics, positionsTopic) }) },
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, "", idRows(4), func(t *testing.T, g *rig) {
				g.must(writeTo(t.Context(), g.open(), 2))
				g.setOptions(teamNames)
				obstacle(g)
				g.expectWait(g.attempt(), "positions_topic=leat_sinks and transactional_id_prefix=leat-")
				g.expectValues(g.rows[:2]...)

				g.setIntercept(nil)
				for _, delivery := range []string{atLeastOnce, exactlyOnce} { // as the error advises
					g.sink.Options = options{delivery}
					g.must(g.attempt())
				}
				g.expectValues(g.rows[0], g.rows[0], g.rows[1], g.rows[1], g.rows[2], g.rows[3])
			})
		})
	}
}
