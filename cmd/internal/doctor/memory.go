package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/api"
	"leat/internal/usertext"
)

const (
	// recentRefusal is how long a refusal for lack of memory is reported.
	recentRefusal = 5 * time.Minute
	// fullPercent is the part of its limit from which retained memory is reported.
	fullPercent = 80
	shownUses   = 4

	memoryFix = `free memory or give the node more: docs/operations/memory.md, "When memory is short"`
)

// checkMemory reports what each node uses its memory for, and which uses are short of it. names has a name for each
// visit.
func checkMemory(names []string, visits []visit) (found []Finding) {
	for i := range visits {
		state := visits[i].memory
		if state == nil {
			continue
		}
		f := healthy("memory", "%s uses %s", names[i], describeMemory(state))
		for _, u := range state.Uses {
			if problem := memoryProblem(u); problem != "" {
				f.Status, f.Fix = statusWarn, memoryFix
				f.Message += "; " + problem
			}
		}
		found = append(found, f)
	}
	return found
}

// describeMemory returns the sum of all uses, and the largest of them.
func describeMemory(state *api.MemoryState) string {
	uses := slices.Clone(state.Uses)
	slices.SortStableFunc(uses, func(a, b api.MemoryUse) int { return cmp.Compare(b.Bytes, a.Bytes) })
	var sum int64
	var largest []string
	for i, u := range uses {
		sum += u.Bytes
		if i < shownUses && u.Bytes >= 1e6 {
			largest = append(largest, usertext.Size(u.Bytes)+" for "+u.Description)
		}
	}
	text := usertext.Size(sum) + " of its budget of " + usertext.Size(state.BudgetBytes)
	if len(largest) == 0 {
		return text
	}
	return text + " (" + strings.Join(largest, ", ") + ")"
}

// memoryProblem returns "" if a use has enough memory.
func memoryProblem(u api.MemoryUse) string {
	switch {
	case u.RefusedAgoMs != nil && *u.RefusedAgoMs < recentRefusal.Milliseconds():
		return fmt.Sprintf("it refused memory for %s %d s ago", u.Description, *u.RefusedAgoMs/1000)
	case u.Retained && u.Bytes > u.LimitBytes/100*fullPercent:
		return fmt.Sprintf("the limit for %s is %s", u.Description, usertext.Size(u.LimitBytes))
	}
	return ""
}
