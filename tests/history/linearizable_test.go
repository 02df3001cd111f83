package history

import (
	"net/http"
	"testing"

	"leat/internal/testenv"
)

// TestStaleReadInTheSameInstant: a read that begins when a write has returned comes after it, even if no time passes.
func TestStaleReadInTheSameInstant(t *testing.T) {
	testenv.VirtualTime(t, func(t *testing.T) {
		c := &Client{Rand: testenv.Rand(t), Fail: func(err error) { t.Fatal(err) }}
		c.Send = func(method, _, _ string) Response {
			if method == http.MethodGet {
				return Response{Status: http.StatusNotFound, Body: []byte(`{}`)}
			}
			return Response{Status: http.StatusOK, Body: []byte(`{"cas":1}`)}
		}
		h := NewRegisters("n")
		if _, err := h.Put(c, "n/k", 0); err != nil {
			t.Fatal(err)
		}
		if _, err := h.Version(c, "n/k"); err != nil {
			t.Fatal(err)
		}
		if _, err := h.Check(0); err == nil {
			t.Error("the history is accepted")
		}
	})
}
