package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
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

// NewClient returns a client for one or more servers, separated by commas. It tries each server only once, because
// users should not have to wait until a server is available again.
func NewClient(servers, token string, secure *tls.Config, onStale func(*client.Stale)) (*client.Client, error) {
	list := strings.Fields(strings.ReplaceAll(servers, ",", " "))
	c, err := client.New(client.Options{Servers: list, Token: token, TLS: secure, Retry: -1, OnStale: onStale})
	if err != nil || len(list) == 0 {
		return nil, Usagef("--server has to be like http://127.0.0.1:1109, not %q", servers)
	}
	return c, nil
}

// reportOutage is the client's OnStale callback. It prints a warning when the server's responses become stale, and a
// notice when they are fresh again, in which case stale is nil.
func (s *Session) reportOutage(stale *client.Stale) {
	s.outdated.Store(stale != nil && stale.Reason != "no_leader")
	if stale == nil {
		fmt.Fprintln(s.Err, "leat: the answers are fresh again")
		return
	}
	s.Warn(stale.String())
}

// Client returns a client for --server, --token and --ca. The caller closes it.
func (s *Session) Client() (*client.Client, error) {
	secure, err := TLSConfig(s.CA)
	if err != nil {
		return nil, err
	}
	return NewClient(s.Server, s.Token, secure, s.reportOutage)
}

// WithClient adapts run to the RunE function of a command. It opens the session's client before run, and closes it
// afterwards.
func (s *Session) WithClient(run func(cmd *cobra.Command, c *client.Client, args []string) error) func(
	*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		c, err := s.Client()
		if err != nil {
			return err
		}
		defer c.Close()
		return run(cmd, c, args)
	}
}

// TLSConfig returns TLS settings that trust the CAs of the system and, if a file is given, those in the file.
func TLSConfig(file string) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if file == "" {
		return config, nil
	}
	text, err := usertext.ReadPEM(file)
	if err != nil {
		return nil, Usagef("--ca: %v", err)
	}
	if config.RootCAs, err = x509.SystemCertPool(); err != nil {
		config.RootCAs = x509.NewCertPool()
	}
	if !config.RootCAs.AppendCertsFromPEM(text) {
		return nil, Usagef("--ca: %s has no certificate in PEM", file)
	}
	return config, nil
}

// suggestion returns e.Suggestion, reworded to name the command-line flag that can resolve the error.
func suggestion(e *client.Error) string {
	switch _, isUnknown := errors.AsType[x509.UnknownAuthorityError](e.Err); {
	case isUnknown:
		return "name the file with the certificate of its CA with --ca"
	case strings.HasPrefix(e.Suggestion, "is it running?"):
		return e.Suggestion + ", or name another with --server"
	}
	return e.Suggestion
}

// Outage tracks how long a server has been unavailable, for commands that keep running while it restarts. The zero
// value is ready to use.
type Outage struct{ began time.Time }

// Retry reports whether the caller should repeat a request that returned err. If err means that the server is
// unreachable or unavailable, Retry pauses briefly, and returns true until the outage has lasted ten seconds. For any
// other err, including nil, it resets the outage and returns false.
func (o *Outage) Retry(ctx context.Context, err error) bool {
	const longest, pause = 10 * time.Second, 200 * time.Millisecond
	var refused *client.Error
	if !errors.As(err, &refused) || refused.Status != 0 && refused.Status != http.StatusServiceUnavailable {
		o.began = time.Time{}
		return false
	}
	if o.began.IsZero() {
		o.began = time.Now()
	}
	_ = tick.Sleep(ctx, pause) // safe to ignore: if ctx has ended, the retried request fails
	return time.Since(o.began) < longest
}

// ClientFlags adds the flags for the connection to a server.
func (s *Session) ClientFlags(commands ...*cobra.Command) {
	for _, c := range commands {
		c.Flags().StringVar(&s.Server, "server", "http://127.0.0.1:1109",
			"address of the server, or several separated by commas, which are tried in turn")
		Configurable(c.Flags(), "server", "LEAT_SERVER")
		CommaList(c.Flags(), "server")
		s.TokenFlags(c)
	}
}

// TokenFlags adds --token and --ca.
func (s *Session) TokenFlags(c *cobra.Command) {
	c.Flags().StringVar(&s.Token, "token", "", "bearer token")
	c.Flags().StringVar(&s.CA, "ca", "", "PEM file with a CA to trust besides those of the system")
	Configurable(c.Flags(), "token", "LEAT_TOKEN")
	Configurable(c.Flags(), "ca", "LEAT_CA")
}

// Get sends a GET request to a route that client.Client has no method for.
func Get(ctx context.Context, c *client.Client, path string) ([]byte, error) {
	return c.Call(ctx, client.Request{Method: http.MethodGet, Path: path})
}

// Post sends a value as JSON to a route for which the client has no method.
func Post(ctx context.Context, c *client.Client, path string, value any) ([]byte, error) {
	body, err := json.Marshal(value)
	if err != nil {
		return nil, fmt.Errorf("encode the request: %w", err)
	}
	return c.Call(ctx, client.Request{Method: http.MethodPost, Path: path, Body: body})
}

// DecodeResponse decodes a response of the server.
func DecodeResponse(body []byte, into any) error {
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("read the answer of the server: %w", err)
	}
	return nil
}

// Outdated reports whether the latest response came from a node that is disconnected from its cluster or lags behind
// it.
func (s *Session) Outdated() bool { return s.outdated.Load() }
