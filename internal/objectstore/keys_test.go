package objectstore

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"leat/internal/renewal"
	"leat/internal/testenv"
)

func keySourceWith(t *testing.T, variables map[string]string) *KeySource {
	t.Helper()
	variables["HOME"] = t.TempDir()
	s, err := NewKeySource("S3", func(name string) string { return variables[name] })
	check(t, err)
	return s
}

func wantKeys(t *testing.T, s *KeySource, id string) {
	t.Helper()
	if keys, err := s.Keys(t.Context()); err != nil || keys.ID != id {
		t.Fatalf("the key is %q, want %q: %v", keys.ID, id, err)
	}
}

// TestKeysOutlastAFailedRenewal has an agent that answers once, and then redirects, which must not be followed.
func TestKeysOutlastAFailedRenewal(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	other := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("another host gets %v", r.Header)
	}))
	defer other.Close()
	var requests atomic.Int32
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) > 1 {
			http.Redirect(w, r, other.URL, http.StatusTemporaryRedirect)
			return
		}
		fmt.Fprintf(w, `{"AccessKeyId":"id","SecretAccessKey":"key","Expiration":%q}`,
			time.Now().Add(time.Hour).Format(time.RFC3339))
	}))
	defer agent.Close()
	s := keySourceWith(t, map[string]string{"AWS_CONTAINER_CREDENTIALS_FULL_URI": agent.URL})
	wantKeys(t, s, "id")
	s.refuse()
	time.Sleep(renewal.Pause)
	wantKeys(t, s, "id")
	testenv.Eventually(t, "the renewal is tried", func() bool { return requests.Load() == 2 })
}

func TestKeysOutlastARewriteOfTheirFile(t *testing.T) {
	t.Parallel()
	const text = "[default]\naws_access_key_id = %s\naws_secret_access_key = key\n"
	for _, partial := range []string{"", "[def", "[default]\naws_access_key_id = th"} {
		file := filepath.Join(t.TempDir(), "keys")
		check(t, os.WriteFile(file, fmt.Appendf(nil, text, "first"), 0o600))
		s := keySourceWith(t, map[string]string{"AWS_SHARED_CREDENTIALS_FILE": file})
		wantKeys(t, s, "first")
		check(t, os.WriteFile(file, fmt.Appendf(nil, text, "second"), 0o600))
		wantKeys(t, s, "second")
		check(t, os.WriteFile(file, []byte(partial), 0o600))
		wantKeys(t, s, "second")
	}
}
