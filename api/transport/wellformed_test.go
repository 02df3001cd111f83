package transport

import (
	"log/slog"
	"net/http"
	"testing"

	"github.com/valyala/fasthttp"

	"leat/api/gate"
	"leat/api/httperror"
	"leat/internal/fault"
)

// TestHoldAnswer: where too much is held for slow clients, a short answer is sent whatever its buffer has held before.
// It may be that of a write, which the client would repeat.
func TestHoldAnswer(t *testing.T) {
	t.Parallel()
	s := New(Config{Limits: Limits{AnswerBytes: 1 << 20}, Logger: slog.New(slog.DiscardHandler),
		ErrorBody: func(dst []byte, _ string, f *fault.Error) ([]byte, string) { return httperror.Append(dst, f), TypeJSON }})
	s.gate.Responses.Take(1 << 20)
	for size, want := range map[int]int{2: http.StatusOK, freeBytes: http.StatusOK, freeBytes + 1: http.StatusServiceUnavailable} {
		var c fasthttp.RequestCtx
		c.Response.SwapBody(make([]byte, size, 1<<20))
		s.holdAnswer(&c, &conn{answer: gate.Account{Budget: s.gate.Responses}})
		if got := c.Response.StatusCode(); got != want {
			t.Errorf("an answer of %d bytes: %d, want %d", size, got, want)
		}
	}
}
