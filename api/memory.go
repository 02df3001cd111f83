package api

import (
	"time"

	"leat/internal/memory"
)

// MemoryState is the memory budget of a node in the answer of GET /cluster.
type MemoryState struct {
	BudgetBytes int64       `json:"budget_bytes"`
	Uses        []MemoryUse `json:"uses"`
}

// MemoryUse describes one pool of the budget.
type MemoryUse struct {
	Use          string `json:"use"`
	Description  string `json:"description"`
	Retained     bool   `json:"retained"` // the memory stays in use until somebody deletes something
	Bytes        int64  `json:"bytes"`
	LimitBytes   int64  `json:"limit_bytes"`
	RefusedAgoMs *int64 `json:"refused_ago_ms,omitempty"` // absent if no work has been refused
}

// memoryState returns nil if the node has no limit.
func memoryState(b *memory.Budget) *MemoryState {
	if b.Total() == memory.Unlimited {
		return nil
	}
	state := &MemoryState{BudgetBytes: b.Total()}
	for _, u := range b.Usage() {
		use := MemoryUse{
			Use: u.Use.String(), Description: u.Use.Text(), Retained: u.Use.IsRetained(), Bytes: u.Bytes, LimitBytes: u.Limit,
		}
		if u.Refusals > 0 {
			use.RefusedAgoMs = new(time.Since(u.LastRefusal).Milliseconds())
		}
		state.Uses = append(state.Uses, use)
	}
	return state
}

func memoryMetrics() []metric {
	use := []string{"use"}
	return []metric{
		{"leat_memory_budget_bytes", "gauge", nil, "Memory that the node has for all uses and their garbage."},
		{"leat_memory_limit_bytes", "gauge", use, "Memory that the use may take now."},
		{"leat_memory_refusals_total", "counter", use, "Requests that were refused for lack of memory."},
		{"leat_memory_used_bytes", "gauge", use, "Memory that the use takes, without garbage."},
	}
}

func collectMemory(out samples, b *memory.Budget) {
	if b.Total() != memory.Unlimited {
		out.add("leat_memory_budget_bytes", float64(b.Total()))
	}
	for _, u := range b.Usage() {
		out.add("leat_memory_limit_bytes", float64(u.Limit), u.Use.String())
		out.add("leat_memory_refusals_total", float64(u.Refusals), u.Use.String())
		out.add("leat_memory_used_bytes", float64(u.Bytes), u.Use.String())
	}
}
