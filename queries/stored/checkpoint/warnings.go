package checkpoint

import (
	"slices"
	"strings"

	"leat/queries/spec"
)

// The warnings about the limits of the state. Unlike the others, they are removed when they no longer apply.
const (
	// FullState begins the warning about a state that is close to a limit.
	FullState = "the state takes more than "
	// NoDiskState is the middle of the warning for a max_disk_bytes that guards nothing.
	NoDiskState = " has no effect, because all state of this query stays in memory: "
)

// IsLimitWarning reports whether a warning is about the limits of the state.
func IsLimitWarning(warning string) bool {
	return strings.HasPrefix(warning, FullState) || strings.Contains(warning, NoDiskState)
}

// RecordWarnings returns the warnings that are not about the limits of the state.
func (c *Checkpoint) RecordWarnings() spec.Warnings {
	return slices.DeleteFunc(slices.Clone(c.Warnings), IsLimitWarning)
}

// LimitWarning returns the first warning that the state is close to a limit at which the query fails; "" if there is
// none.
func (c *Checkpoint) LimitWarning() string {
	for _, w := range c.Warnings {
		if strings.HasPrefix(w, FullState) {
			return w
		}
	}
	return ""
}
