package postgres

import (
	"strings"
	"testing"

	"leat/api/gate"
	"leat/internal/memory"
)

// TestMessagesLargerThanPools: a connection does not wait for memory that it holds itself.
func TestMessagesLargerThanPools(t *testing.T) {
	t.Parallel()
	budget := memory.NewBudget(8 << 20)
	budget.Pool(memory.Keys).Add(budget.Total())
	n := start(t, "", func(s *Server) {
		s.config.Gate.Requests = gate.NewPoolBudget(budget.Pool(memory.Requests), 0)
		s.config.Gate.Responses = gate.NewPoolBudget(budget.Pool(memory.Responses), 0)
	})
	c := connect(t, n.url(""))
	long := strings.Repeat("x", 600_000)
	c.want(`SELECT '`+long+`'`, "[["+long+"]]")
	c.want(`CREATE TABLE t (a text)`, "[]")
	must(c.CopyFrom(t.Context(), strings.NewReader(strings.Repeat(long+"\n", 6)), `COPY t FROM STDIN -- `+long))
	c.want(`SELECT count(*) FROM t`, "[[6]]")
}
