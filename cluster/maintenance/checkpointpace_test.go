package maintenance

import "testing"

func TestCheckpointPace(t *testing.T) {
	t.Parallel()
	for changed, want := range map[int64]string{
		0: "cccccccccccc", 63: "cccccccccccc", 64: "c.c.c.c.c.c.", 200: "c...c...c...", 5000: "c....c....c.",
		-10: "cccccccccccc", // the total falls when a shard leaves the node
	} {
		var pace checkpointPace
		var syncs int64
		got := ""
		for range want {
			if pace.next(syncs) {
				got, syncs = got+"c", syncs+changed
			} else {
				got += "."
			}
		}
		if got != want {
			t.Errorf("with %d changed partitions, the checkpoints are %s, want %s", changed, got, want)
		}
	}
}
