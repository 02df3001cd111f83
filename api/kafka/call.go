package kafka

import (
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/access"
	"leat/api/gate"
	"leat/internal/arrival"
	"leat/internal/fault"
	"leat/internal/iolock"
)

// call is a request with what its handler needs. For every call in the table, the connection checks the login, keeps
// the topics of other tokens out of reach (see handle), charges the decoded request and one entry of the response for
// each of its entries (see decode), and writes the audit log. A handler has two duties:
//
//   - It checks the token with allow or sees wherever it acts on a topic that the request does not name, and with
//     allowAny, allowID or checkMembers where it acts on something else.
//   - It calls charge before it builds a part of the response whose size does not follow from the request's, such as
//     records or the partitions of a topic.
//
// A call that writes also needs a case in termShard.
type call struct {
	*conn
	ctx   context.Context // has stamp
	stamp arrival.Stamp
	polls context.Context // ends when a long poll has to end: at shutdown, or if others wait for its memory

	served      *served // nil until the header has been read
	version     int16
	correlation int32
	client      string // name that the client gives itself
	request     kmsg.Request
	password    []byte      // instead of a request, see login.raw
	settled     iolock.Once // see settleTopics

	token       access.Digest
	credentials *gate.Credentials           // that the token was checked against
	rights      access.Grants               // of the token; handlers use allow, sees and holds
	refused     atomic.Pointer[fault.Error] // the first refusal because of the token, for the audit log

	requestMemory  gate.Account // the request, and what it is decoded and unpacked to
	responseMemory gate.Account // the response, until the client has read it
	unpacking      unpacking
	lent           []*[]byte // from Server.buffers, with records of the response
	separate       int       // memory of the records that are written from their own buffers
}

// maxTopicBytes is the length above which the name of a topic is not looked up. Errors quote the name for each of its
// partitions.
const maxTopicBytes = 1 << 10

// allow returns an error unless the token has the scope of the call for a topic. The audit log gets the refusal.
func (r *call) allow(topic string) error {
	switch {
	case !r.sees(topic):
		return r.forbid(access.Forbidden(r.served.scope, fault.Clip(strings.TrimPrefix(topic, masked), maxTopicBytes)))
	case len(topic) > maxTopicBytes:
		return refuse(kerr.InvalidTopicException.Code, "The name of the topic is too long")
	}
	return nil
}

// allowAny returns an error unless the token has the scope of the call for at least one prefix.
func (r *call) allowAny() error {
	if r.rights.Have(r.served.scope) {
		return nil
	}
	return r.forbid(access.Forbidden(r.served.scope, ""))
}

// forbid notes for the audit log that a part of the request is refused because of the token. It returns the refusal.
func (r *call) forbid(refusal *fault.Error) error {
	r.refused.CompareAndSwap(nil, refusal)
	return refusal
}

// sees reports whether the token has the scope of the call for a topic. Unlike allow, it does not count as a refusal.
func (r *call) sees(topic string) bool { return r.holds(r.served.scope, topic) }

// holds reports whether the token has one of the scopes for a topic.
func (r *call) holds(scopes access.Scope, topic string) bool { return r.rights.Allow(scopes, topic) }

// responseCopies is how often the content of a response is in memory: as a value, and encoded.
const responseCopies = 2

// charge reserves memory for a part of the response, and waits for it if necessary. After an error the request cannot
// be answered, and the handler returns that error.
func (r *call) charge(bytes int) error {
	if r.tryCharge(bytes) {
		return nil
	}
	ctx, cancel := context.WithTimeout(r.ctx, r.server.limits.CallTimeout)
	defer cancel()
	if err := r.responseMemory.Wait(ctx, responseCopies*int64(bytes)); err != nil {
		return fmt.Errorf("%w: %w", r.responseMemory.Budget.Refuse("this response"), err)
	}
	return nil
}

// tryCharge is like charge for a part that the response can do without. It does not wait.
func (r *call) tryCharge(bytes int) bool { return r.responseMemory.Take(responseCopies * int64(bytes)) }

// chargeSpare charges as much of bytes as the budget can spare, and returns that amount.
func (r *call) chargeSpare(bytes int) int {
	taken := r.responseMemory.TakeSpare(responseCopies * int64(bytes))
	r.responseMemory.Give(taken % responseCopies)
	return int(taken / responseCopies)
}

// refund releases memory that was charged for a part that is not in the response after all.
func (r *call) refund(bytes int) { r.responseMemory.Give(responseCopies * int64(bytes)) }

const (
	maxWorkers  = 1024     // goroutines of one request
	workerBytes = 16 << 10 // the stack of a goroutine that calls the node
)

// growStack grows the stack of a new goroutine to workerBytes. Growing it later would copy and adjust every frame,
// which takes a tenth of the time of a small request.
//
//go:noinline
func growStack() {
	var frame [workerBytes / 2]byte
	runtime.KeepAlive(&frame)
}

// workers runs the parts of a request concurrently, like a sync.WaitGroup whose goroutines are charged to the request.
type workers struct {
	memory  *gate.Account
	active  atomic.Int32
	running sync.WaitGroup
	failure atomic.Pointer[string] // the first panic, with its stack
}

func (r *call) workers() *workers { return &workers{memory: &r.requestMemory} }

// Go calls work in a new goroutine. If there are too many, or memory is short, it calls work itself.
func (w *workers) Go(work func()) {
	if w.active.Load() >= maxWorkers || !w.memory.Take(workerBytes) {
		work()
		return
	}
	w.active.Add(1)
	w.running.Go(func() {
		defer w.active.Add(-1)
		defer w.memory.Give(workerBytes)
		defer func() {
			if cause := recover(); cause != nil {
				w.failure.CompareAndSwap(nil, new(fmt.Sprintf("%v\n%s", cause, debug.Stack())))
			}
		}()
		growStack()
		work()
	})
}

// Wait waits until all work is done. It passes on a panic of the work, so that the connection ends without a response.
func (w *workers) Wait() {
	w.running.Wait()
	if failure := w.failure.Load(); failure != nil {
		panic(*failure)
	}
}
