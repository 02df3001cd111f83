package kafka

import (
	"context"
	"sync"
	"sync/atomic"

	"leat/api/access"
	"leat/api/gate"
	"leat/internal/fault"
)

// call is a request with what its handler needs. A handler has two duties:
//
//   - It passes every topic that the request names to allow, and filters with sees the topics that it lists by itself.
//   - It calls charge before it builds a part of the response whose size does not follow from the request's, such as
//     records or the partitions of a topic.
//
// The connection does the rest for every call in the table: the login, the memory for the decoded request and for one
// entry of the response per entry of the request, and the audit log.
type call struct {
	*conn
	ctx     context.Context
	served  *served
	version int16

	rights  access.Grants               // of the client's token; handlers use allow, sees and holds
	refused atomic.Pointer[fault.Error] // the first refusal because of the token, for the audit log

	requestMemory  *gate.Account // the request, and what it is decoded and unpacked to
	responseMemory gate.Account  // the response, until the client has read it
}

// allow returns an error unless the token has the scope of the call for a topic. The audit log gets the refusal.
func (r *call) allow(topic string) error {
	if r.sees(topic) {
		return nil
	}
	return r.forbid(access.Forbidden(r.served.scope, topic))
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
	ctx, cancel := context.WithTimeout(r.polls, r.server.limits.CallTimeout)
	defer cancel()
	return r.responseMemory.Wait(ctx, responseCopies*int64(bytes))
}

// tryCharge is like charge for a part that the response can do without. It does not wait.
func (r *call) tryCharge(bytes int) bool { return r.responseMemory.Take(responseCopies * int64(bytes)) }

// refund releases memory that was charged for a part that is not in the response after all.
func (r *call) refund(bytes int) { r.responseMemory.Give(responseCopies * int64(bytes)) }

const (
	maxWorkers  = 1024     // goroutines of one request
	workerBytes = 16 << 10 // the stack of a goroutine that calls the node
)

// workers runs the parts of a request concurrently, like a sync.WaitGroup whose goroutines are charged to the request.
type workers struct {
	memory  *gate.Account
	active  atomic.Int32
	running sync.WaitGroup
}

func (r *call) workers() *workers { return &workers{memory: r.requestMemory} }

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
		work()
	})
}

// Wait waits until all work is done.
func (w *workers) Wait() { w.running.Wait() }
