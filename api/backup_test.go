package api

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"leat/internal/testenv"
)

// TestBackupDownload: a backup comes whole or not at all, also when the token is revoked on the way.
func TestBackupDownload(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	long := strings.Repeat("a long backup ", 1<<20)
	var write func(io.Writer) error
	forwarding := startNode(t)
	s := serve(t, func(c *Config) {
		c.Tokens = tokens(t, "r00tsecret@admin:part1al@admin=app.")
		c.Forwarding = forwarding // any node can make a backup
	})
	forwarding.hooks.backup = func(w io.Writer) error { return write(w) }
	s.wantError(403, "forbidden", "GET", "/cluster/backup", "", "Authorization: Bearer part1al")
	read := func(during func()) (string, error) {
		response, body := s.open("/cluster/backup", "Authorization: Bearer r00tsecret")
		if response.StatusCode != 200 {
			t.Fatal(response.Status)
		}
		during()
		got, err := io.ReadAll(body)
		return string(got), err
	}
	write = func(w io.Writer) error { _, err := io.WriteString(w, long); return err }
	if got, err := read(func() {}); err != nil || got != long {
		t.Errorf("%d of %d bytes, %v", len(got), len(long), err)
	}
	write = func(w io.Writer) error { _, err := io.WriteString(w, long); return errors.Join(err, errors.New("no")) }
	if got, err := read(func() {}); err == nil || !strings.HasSuffix(got, "}") || !strings.Contains(got, `"error":"internal"`) {
		t.Errorf("a client takes a part of a backup for all, or does not learn why: %v", err)
	}
	ended := make(chan error, 1)
	write = func(w io.Writer) (err error) {
		for err == nil {
			_, err = io.WriteString(w, long[:1000])
			time.Sleep(time.Millisecond)
		}
		ended <- err
		return err
	}
	if _, err := read(func() {
		if err := s.server.SetTokens(tokens(t, "an0ther")); err != nil {
			t.Error(err)
		}
	}); err == nil {
		t.Error("a backup goes on without its token")
	}
	select {
	case <-ended:
	case <-time.After(testenv.Patience):
		t.Error("the backup is still being made")
	}
}

// TestSlowBackupDownload: a client that reads slowly or pauses gets the whole backup, although the kernel's buffers take
// it longer than the timeouts. One that has stopped reading is disconnected.
func TestSlowBackupDownload(t *testing.T) {
	t.Parallel()
	const timeout, size = 2 * time.Second, 16 << 20
	for name, c := range map[string]struct {
		pause time.Duration // after each of the first reads
		reads int
		whole bool
	}{
		"slow": {timeout / 10, 23, true}, "pausing": {timeout / 4, 1, true}, "stopped": {testenv.Patience, 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			forwarding, ended := startNode(t), make(chan struct{})
			forwarding.hooks.backup = func(w io.Writer) error {
				defer close(ended)
				_, err := w.Write(make([]byte, size))
				return err
			}
			s := serve(t, func(c *Config) {
				c.Limits.WriteTimeout, c.Limits.DownloadTimeout = timeout/10, timeout
				c.Forwarding = forwarding
			})
			_, body := s.open("/cluster/backup")
			var got int64
			for range c.reads {
				n, _ := io.CopyN(io.Discard, body, 64<<10)
				got += n
				select {
				case <-time.After(c.pause):
				case <-ended:
				}
			}
			n, err := io.Copy(io.Discard, body)
			if (err == nil && got+n == size) != c.whole {
				t.Errorf("%d of %d bytes, %v", got+n, size, err)
			}
		})
	}
}
