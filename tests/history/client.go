// Package history calls nodes over HTTP, records the answers, and checks them against models: a partition is a log, a
// key is a register with a TTL, and a group's offset only grows. Simulations and tests of real processes share it.
package history

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
)

// Outcome is what a client knows about a request.
type Outcome uint8

const (
	// Done is a success.
	Done Outcome = iota
	// Conflict means that the request's condition did not hold.
	Conflict
	// Rejected means that the request has no effect, for example because a disk is full or no node was reached.
	Rejected
	// Unknown means that the request may have taken effect, or may still do so.
	Unknown
)

// ErrInternal is a response with the status 500.
var ErrInternal = errors.New("status 500")

// Response is the result of a request.
type Response struct {
	Status int // 0 if there was no complete answer
	Body   []byte
	Err    error // why there was none
}

// Outcome classifies the response. It returns an error for a status that no fault explains.
func (r Response) Outcome() (Outcome, error) {
	if op, ok := errors.AsType[*net.OpError](r.Err); ok && op.Op == "dial" {
		return Rejected, nil
	}
	switch r.Status {
	case http.StatusOK:
		return Done, nil
	case http.StatusConflict:
		return Conflict, nil
	case http.StatusTemporaryRedirect, http.StatusInsufficientStorage:
		return Rejected, nil
	case 0, http.StatusServiceUnavailable, http.StatusRequestTimeout:
		if bytes.Contains(r.Body, []byte(`"no_quorum"`)) {
			return Rejected, nil
		}
		return Unknown, nil
	case http.StatusInternalServerError:
		return Unknown, fmt.Errorf("%w: %.300s", ErrInternal, r.Body)
	}
	return Unknown, r.failure()
}

func (r Response) failure() error {
	if r.Err != nil {
		return r.Err
	}
	return fmt.Errorf("status %d: %.300s", r.Status, r.Body)
}

// Client sends the requests of one goroutine.
type Client struct {
	// Send sends a request, and does not retry it.
	Send func(method, path, body string) Response
	// Fail reports an answer that is wrong under any fault.
	Fail func(error)
	Rand *rand.Rand
	// Stale says that reads of records may reach a replica that is behind.
	Stale bool
}

// Step is one operation of a client. It returns nil if it has made progress.
type Step func(*Client) error

// Do sends a request, and decodes the answer if the outcome is Done or Conflict. The error is nil only for Done.
func (c *Client) Do(method, path, body string, answer any) (Outcome, error) {
	return c.decode(method+" "+path, c.Send(method, path, body), answer)
}

func (c *Client) decode(request string, r Response, answer any) (Outcome, error) {
	outcome, err := r.Outcome()
	if outcome == Done || outcome == Conflict {
		err = json.Unmarshal(r.Body, answer)
	}
	if err != nil {
		c.Fail(fmt.Errorf("%s: %w", request, err))
		return Unknown, err
	}
	if outcome != Done {
		return outcome, r.failure()
	}
	return Done, nil
}
