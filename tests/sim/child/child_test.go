package child

import (
	"slices"
	"strings"
	"testing"
)

func TestExactRunLogsLikeItsReplay(t *testing.T) {
	t.Setenv(ExactVariable, "runtime.a")
	for level, want := range map[string]string{"": "LEAT_SIM_LOG=info", "debug": "LEAT_SIM_LOG=debug"} {
		t.Setenv(LogVariable, level)
		child, replay := Command(t, 7)
		if inRun := slices.Contains(child.Environ(), want); !inRun || !strings.Contains(replay, want) {
			t.Errorf("the run has %s: %t; its replay is %s", want, inRun, replay)
		}
	}
}
