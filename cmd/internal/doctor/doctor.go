// Package doctor checks whether a node can run on this machine, and the health of the node and its cluster.
package doctor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"leat/client"
	"leat/cmd/server"
)

// The status of a check.
const (
	StatusOK   = "ok"
	statusWarn = "warn"
	StatusFail = "fail"
)

// Finding is the result of one check. Fix says what to do, "" for nothing.
type Finding struct {
	Check   string `json:"check"`
	Status  string `json:"status"`
	Message string `json:"message"`
	Fix     string `json:"fix,omitempty"`
}

func healthy(check, format string, args ...any) Finding {
	return Finding{Check: check, Status: StatusOK, Message: fmt.Sprintf(format, args...)}
}

// Doctor checks one machine for one node.
type Doctor struct {
	Settings *server.Settings
	Client   *client.Client // of the node
	Named    bool           // the user named the server, so it has to answer
	Members  client.Options // for the other members, without Servers
	Getenv   func(string) string
	machine  machine
	Joining  error                                     // why it is unknown which cluster the node has joined
	Identity func(dir string) (node string, err error) // reads the node of a data directory, "" = none yet
}

// notThere reports whether an error of a client means that nothing answers.
func notThere(err error) bool {
	var e *client.Error
	return errors.As(err, &e) && e.Unreachable()
}

// url is the address of the node.
func (d *Doctor) url() string { return d.Client.Servers()[0] }

func get(ctx context.Context, c *client.Client, path string) ([]byte, error) {
	return c.Call(ctx, client.Request{Method: http.MethodGet, Path: path})
}

// health asks GET /health. It returns the Date header of the answer, and the expiry of the server's certificate; both
// are zero if missing.
func health(ctx context.Context, c *client.Client) (date, expires time.Time, err error) {
	answer, err := c.Open(ctx, client.Request{Method: http.MethodGet, Path: "/health"})
	if err != nil {
		return date, expires, err
	}
	defer answer.Body.Close()
	if answer.TLS != nil && len(answer.TLS.PeerCertificates) > 0 {
		expires = answer.TLS.PeerCertificates[0].NotAfter
	}
	date, _ = http.ParseTime(answer.Header.Get("Date")) // zero without one
	return date, expires, nil
}

// checksPort reports whether the port of the settings matters. The default one has nothing to do with a named server.
func (d *Doctor) checksPort() bool { return !d.Named || d.Settings.Port != server.DefaultPort }

// Examine runs all checks, ordered so that a failure explains those after it.
func (d *Doctor) Examine(ctx context.Context) []Finding {
	if d.machine.now == nil {
		d.machine = thisMachine()
	}
	found := []Finding{d.checkSettings()}
	if d.Settings.DataDir != "" {
		found = append(found, d.checkDirectoryInTime()...)
	}
	found = append(found, d.checkFiles())
	if d.checksPort() {
		found = append(found, d.checkPort(ctx))
	}
	found = append(found, d.checkClock(), d.checkServer(ctx))
	found = append(found, d.checkResults(ctx)...)
	found = append(found, d.checkKafka(ctx)...)
	found = append(found, d.checkSources(ctx)...)
	found = append(found, d.checkTransactions(ctx)...)
	found = append(found, d.checkQueries(ctx)...)
	return append(found, d.checkCluster(ctx)...)
}
