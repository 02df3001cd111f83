package api

import (
	"strings"
	"sync"
	"testing"

	"leat/internal/testenv"
)

// TestSQLAnswersWaitForMemory: the budget of responses has room for one of them at a time.
func TestSQLAnswersWaitForMemory(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Limits.AnswerBytes = 4 << 20 })
	var clients sync.WaitGroup
	for range 8 {
		clients.Go(func() {
			a := s.do("POST", "/sql", strings.NewReader(`SELECT i, repeat('x', 1000) FROM generate_series(1, 2500) i`))
			if rows := strings.Count(a.body, `{"i":`); rows != 2500 {
				t.Errorf("%d rows: %.200s", rows, a.body)
			}
		})
	}
	clients.Wait()
	testenv.Eventually(t, "the memory of the answers is free", func() bool { return s.server.Usage().AnswerBytes == 0 })
}
