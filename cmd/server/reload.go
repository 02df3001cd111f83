package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"leat/api/access"
	"leat/cmd/config"
)

// reload replaces the tokens and the HTTPS certificate of a running node. Other settings take effect
// at its next start.
type reload struct {
	settings Settings // including the file as it was last read
	known    []string // valid keys of the file
	getenv   func(string) string
	set      func(access.Tokens) error
	logger   *slog.Logger
}

// notifyHangup subscribes to SIGHUP, which makes the node read its files again. If there are no files, SIGHUP means
// that the terminal was closed. It stays ignored if it was ignored before, as with nohup.
func notifyHangup(files bool) (hangups <-chan os.Signal, ignore func()) {
	c := make(chan os.Signal, 1)
	if !files && signal.Ignored(syscall.SIGHUP) {
		return c, func() {}
	}
	signal.Notify(c, syscall.SIGHUP)
	return c, func() { signal.Stop(c) }
}

// run reloads at every signal until ctx ends, and the certificate when its files change. Once a day it warns of
// certificates that expire soon. If there are no files, a signal shuts the node down.
func (r *reload) run(ctx context.Context, hangups <-chan os.Signal, end func()) error {
	certificates := r.settings.TLS
	var look <-chan time.Time
	if certificates.on() {
		tick := time.NewTicker(certificatePoll)
		defer tick.Stop()
		look = tick.C
	}
	days := time.NewTicker(24 * time.Hour)
	defer days.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case now := <-days.C:
			for _, warning := range r.settings.expiring(now) {
				r.logger.Warn(warning)
			}
			continue
		case <-look:
			certificates.refresh(r.logger)
			continue
		case <-hangups:
		}
		if certificates.on() {
			certificates.refused = "" // log the error again
			certificates.refresh(r.logger)
		}
		switch {
		case r.settings.File.Name != "":
			if err := r.read(); err != nil {
				r.logger.Error("the tokens were not reloaded", "error", err)
			}
		case !certificates.on():
			r.logger.Info("hangup: stopping, because there is no file to reload")
			end()
		}
	}
}

// expiring returns warnings for certificates that have expired or expire soon.
func (c *Settings) expiring(now time.Time) (warnings []string) {
	if c.TLS.on() {
		warnings = c.TLS.expiring(now)
	}
	if c.RaftTLS.credentials != nil {
		warnings = append(warnings, c.RaftTLS.expiring(now)...)
	}
	return warnings
}

// read reads the configuration file and applies all of its tokens, or none after an error.
func (r *reload) read() error {
	before := r.settings.File
	file, err := config.Read(before.Name, r.known)
	if err != nil {
		return err
	}
	if text, _ := tokenText(r.getenv); text != "" {
		return errors.New("they come from the environment, which goes before the file and cannot change while the node runs")
	}
	fresh := r.settings
	fresh.File = file
	warnings, err := fresh.readTokens(r.getenv)
	if err != nil {
		return err
	}
	if err := r.set(fresh.tokens); err != nil {
		return fmt.Errorf("replace the tokens by those of %s: %w", file.Name, err)
	}
	r.settings = fresh
	for _, w := range warnings {
		r.logger.Warn(w)
	}
	if changed := changedKeys(&before, &file); len(changed) > 0 {
		r.logger.Warn("these settings have changed as well and take effect at the next start: " + strings.Join(changed, ", "))
	}
	r.logger.Info("the tokens were reloaded", "file", file.Name)
	return nil
}

// changedKeys returns the keys whose values differ between two versions of a file, sorted and without the tokens.
func changedKeys(a, b *config.File) []string {
	var keys []string
	for _, pair := range [][2]*config.File{{a, b}, {b, a}} {
		for _, s := range pair[0].Settings {
			if other, found := pair[1].Find(s.Key); s.Key != config.TokensKey && (!found || other.Value != s.Value) {
				keys = append(keys, s.Key)
			}
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}
