package commands

import (
	"strings"
	"testing"

	"leat/internal/testenv"
)

func TestConcurrentSourceEdits(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	k := startExistingKafka(t, "")
	k.runExample(t, `for t in a b c d e f; do leat topic create $t --partitions 1; done`)
	w := workspaceOf(t, start(t, t.TempDir(), "--kafka", "prod=kafka://"+k.broker))
	w.runExample(t, `leat source create prod orders`)
	edits := w.sh(t, `for t in a b c d e f; do leat source edit prod --add $t & done; wait`)
	topics := w.sh(t, `leat topic list`)
	for _, name := range strings.Fields("orders a b c d e f") {
		if !strings.Contains(topics, "prod."+name) {
			t.Fatalf("prod.%s is missing:\n%s\n%s", name, edits, topics)
		}
	}
}
