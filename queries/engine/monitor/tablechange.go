package monitor

import "cmp"

// AdviseOnChange records what becomes of a query whose tables no longer fit its plan. It applies until the job reports
// another change.
func (m *Monitor) AdviseOnChange(advice string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.changeAdvice = advice
}

// TablesHaveChanged reports whether the job writes nothing because its tables no longer fit its plan.
func (m *Monitor) TablesHaveChanged() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.activity.Cut.Change != "" && !m.ended
}

// changeWait describes such a job. The caller holds mu.
func (m *Monitor) changeWait() Wait {
	return Wait{
		Reason: waitSource, Message: "the query keeps its last result, because " + m.activity.Cut.Change,
		Advice: cmp.Or(m.changeAdvice, "the query adapts to the change automatically if it can"),
	}
}
