package introspect

import (
	"errors"
	"strings"
	"testing"
)

func TestErrorOfConnectionHasEachCauseOnce(t *testing.T) {
	const a, b, noTLS = "10.0.0.1:5432 (a): ", "10.0.0.2:5432 (b): ", "tls error: server refused TLS connection"
	for _, c := range []struct {
		attempts []string
		want     string
	}{
		{[]string{a + "refused", a + "refused"}, a + "refused"},
		{[]string{a + noTLS, a + "wrong password"}, a + "wrong password"},
		{[]string{a + noTLS, b + noTLS}, a + noTLS + "; " + b + noTLS},
		{[]string{a + "wrong password", a + "no encryption"}, a + "wrong password; " + a + "no encryption"},
		{
			[]string{a + "refused", a + "refused", b + noTLS, b + "ValidateConnect failed: standby"},
			a + "refused; " + b + "standby",
		},
		{[]string{a + "ValidateConnect failed: standby", a + "ValidateConnect failed: standby"}, a + "standby"},
		{
			[]string{a + "tls error: timeout: context deadline exceeded", a + "dial error: timeout: context deadline exceeded"},
			a + "no answer in time",
		},
	} {
		if got := shorten("failed:\n\t" + strings.Join(c.attempts, "\n\t")); got != "failed: "+c.want {
			t.Errorf("%q: got %q, want %q", c.attempts, got, c.want)
		}
	}
	if other := errors.New("other"); ConnectError(other) != other || ConnectError(nil) != nil {
		t.Error("another error has been changed")
	}
}
