package checkpoint

import (
	"fmt"
	"slices"
	"strings"

	"leat/log"
	"leat/queries/spec"
)

// The warnings about the limits of the state. Unlike the others, they are removed when they no longer apply.
const (
	// FullState begins the warning about a state that is close to a limit.
	FullState = "the state takes more than "
	// NoDiskState is the middle of the warning for a max_disk_bytes that guards nothing.
	NoDiskState = " has no effect, because all state of this query stays in memory: "
)

// missedRecords ends the warning about records that a query has continued without.
const missedRecords = " were deleted before the query read them"

// MissedWarning returns the warning about records of a partition that a query continues without.
func MissedWarning(records int64, topic string, partition int, from log.Offset) string {
	return fmt.Sprintf("%d records of topic %q, partition %d, from offset %d on,"+missedRecords,
		records, topic, partition, from)
}

// HasMissedRecords reports whether the query has continued without records that were deleted before it read them.
func (c *Checkpoint) HasMissedRecords() bool {
	return slices.ContainsFunc(c.Warnings, func(w string) bool { return strings.HasSuffix(w, missedRecords) })
}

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
