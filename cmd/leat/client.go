package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/internal/tick"
	"leat/internal/usertext"
)

// newClient returns a client for one or more servers, separated by commas. It tries each server only once, because
// users should not have to wait until a server is available again.
func newClient(servers, token string, secure *tls.Config, onStale func(*client.Stale)) (*client.Client, error) {
	list := strings.Fields(strings.ReplaceAll(servers, ",", " "))
	c, err := client.New(client.Options{Servers: list, Token: token, TLS: secure, Retry: -1, OnStale: onStale})
	if err != nil || len(list) == 0 {
		return nil, usage("--server has to be like http://127.0.0.1:1109, not %q", servers)
	}
	return c, nil
}

// reportOutage implements client.Options.OnStale.
func (s *session) reportOutage(stale *client.Stale) {
	s.outdated.Store(stale != nil && stale.Reason != "no_leader")
	if stale == nil {
		fmt.Fprintln(s.err, "leat: the answers are fresh again")
		return
	}
	s.warn(stale.String())
}

// client returns the client that the flags describe.
func (s *session) client() (*client.Client, error) {
	secure, err := trusting(s.ca)
	if err != nil {
		return nil, err
	}
	return newClient(s.server, s.token, secure, s.reportOutage)
}

// asking converts run to the RunE function of a command: it calls run with the client that the flags describe.
func (s *session) asking(run func(cmd *cobra.Command, c *client.Client, args []string) error) func(
	*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		c, err := s.client()
		if err != nil {
			return err
		}
		defer c.Close()
		return run(cmd, c, args)
	}
}

// trusting returns TLS settings that trust the CAs of the system and, if a file is given, those in the file.
func trusting(file string) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if file == "" {
		return config, nil
	}
	text, err := usertext.ReadPEM(file)
	if err != nil {
		return nil, usage("--ca: %v", err)
	}
	if config.RootCAs, err = x509.SystemCertPool(); err != nil {
		config.RootCAs = x509.NewCertPool()
	}
	if !config.RootCAs.AppendCertsFromPEM(text) {
		return nil, usage("--ca: %s has no certificate in PEM", file)
	}
	return config, nil
}

// suggestion names the flag that can resolve an error of the client, if there is one.
func suggestion(e *client.Error) string {
	var unknown x509.UnknownAuthorityError
	switch {
	case errors.As(e.Err, &unknown):
		return "name the file with the certificate of its CA with --ca"
	case strings.HasPrefix(e.Suggestion, "is it running?"):
		return e.Suggestion + ", or name another with --server"
	}
	return e.Suggestion
}

// outage is the time since which a command that follows something has had no answer.
type outage struct{ began time.Time }

// passes reports whether an error may come from a server that restarts, and pauses before the next call. Any other
// answer ends the outage.
func (o *outage) passes(ctx context.Context, err error) bool {
	const longest, pause = 10 * time.Second, 200 * time.Millisecond
	var refused *client.Error
	if !errors.As(err, &refused) || refused.Status != 0 && refused.Status != http.StatusServiceUnavailable {
		o.began = time.Time{}
		return false
	}
	if o.began.IsZero() {
		o.began = time.Now()
	}
	_ = tick.Sleep(ctx, pause) // the next call reports that ctx has ended
	return time.Since(o.began) < longest
}
