package sim

import (
	"slices"
	"strings"
	"testing"
)

func TestExactRunLogsLikeItsReplay(t *testing.T) {
	t.Setenv(exactVariable, "runtime.a")
	for level, want := range map[string]string{"": "LEAT_SIM_LOG=info", "debug": "LEAT_SIM_LOG=debug"} {
		t.Setenv(logVariable, level)
		child, replay := childCommand(t, 7)
		if inRun := slices.Contains(child.Environ(), want); !inRun || !strings.Contains(replay, want) {
			t.Errorf("the run has %s: %t; its replay is %s", want, inRun, replay)
		}
	}
}
