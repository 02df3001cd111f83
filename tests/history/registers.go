package history

import (
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"
)

const (
	// liveKeys is the number of keys that are in use at a time.
	liveKeys = 3
	// stepsPerKey is the number of steps after which the oldest key is replaced. It bounds the search of Check.
	stepsPerKey = 20
)

// Registers is the history of the keys in some namespaces. It is safe for concurrent use.
type Registers struct {
	namespaces []string
	clock      clock

	mu      sync.Mutex
	keys    map[string][]*keyOp // by "namespace/key"
	steps   int
	slowest time.Duration // of the operations that were answered
}

// NewRegisters returns the history of empty namespaces.
func NewRegisters(namespaces ...string) *Registers {
	return &Registers{namespaces: namespaces, clock: newClock(), keys: make(map[string][]*keyOp)}
}

// Step reads, sets or deletes a key. Most writes are conditional, and some have a TTL.
func (h *Registers) Step(c *Client) error {
	h.mu.Lock()
	h.steps++
	step := h.steps
	h.mu.Unlock()
	number := step/stepsPerKey + c.Rand.IntN(liveKeys)
	key := fmt.Sprintf("%s/k%d", h.namespaces[number%len(h.namespaces)], number)
	o := &keyOp{key: key, kind: []keyOpKind{get, get, put, put, put, remove}[c.Rand.IntN(6)], cas: -1}
	if o.kind != get && c.Rand.IntN(3) > 0 {
		version, err := h.Version(c, key)
		if err != nil {
			return err
		}
		if o.kind == put || version > 0 {
			o.cas = version
		}
		if c.Rand.IntN(8) == 0 {
			time.Sleep(300 * time.Millisecond) // so that other writes come between
		}
	}
	if o.kind == put {
		o.value = uint64(step)
		if c.Rand.IntN(3) == 0 {
			o.ttl = time.Duration(20+c.Rand.IntN(1000)) * time.Millisecond
		}
	}
	return h.do(c, o)
}

// Version reads the version of "namespace/key", which is 0 if the key does not exist.
func (h *Registers) Version(c *Client, key string) (int64, error) {
	o := &keyOp{key: key, kind: get, cas: -1}
	err := h.do(c, o)
	return o.version, err
}

// Put sets "namespace/key" to a new value, and returns its version. A ttl of 0 means none.
func (h *Registers) Put(c *Client, key string, ttl time.Duration) (int64, error) {
	o := &keyOp{key: key, kind: put, cas: -1, ttl: ttl, value: c.Rand.Uint64()}
	err := h.do(c, o)
	return o.version, err
}

// do sends an operation, completes it with the answer, and records it. A Conflict is not an error.
func (h *Registers) do(c *Client, o *keyOp) (err error) {
	method, query, body := http.MethodGet, url.Values{}, ""
	switch o.kind {
	case put:
		method, body = http.MethodPost, payload(o.value, 40)
	case remove:
		method = http.MethodDelete
	}
	if o.ttl > 0 {
		query.Set("ttl_ms", fmt.Sprint(o.ttl.Milliseconds()))
	}
	if o.cas >= 0 {
		query.Set("cas", fmt.Sprint(o.cas))
	}
	o.call = h.clock.now()
	r := c.Send(method, "/kv/"+o.key+"?"+query.Encode(), body)
	o.ret = h.clock.now()
	if o.kind == get && r.Status == http.StatusNotFound {
		r.Status = http.StatusConflict
	}
	var answer struct {
		Cas              int64
		Value            []byte
		Deleted, Expired bool
	}
	o.outcome, err = c.decode(method+" "+o.key, r, &answer)
	o.version, o.deleted, o.expired = answer.Cas, answer.Deleted, answer.Expired
	if o.kind == get && o.outcome == Done {
		if o.value, err = readPayload(string(answer.Value)); err != nil {
			c.Fail(fmt.Errorf("key %s: %w", o.key, err))
		}
	}
	h.record(o)
	if o.outcome == Conflict {
		return nil
	}
	return err
}

func (h *Registers) record(o *keyOp) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if o.outcome == Unknown {
		o.ret = math.MaxInt64
	} else {
		h.slowest = max(h.slowest, time.Duration(o.ret-o.call))
	}
	h.keys[o.key] = append(h.keys[o.key], o)
}

// ReadAll reads all keys that have been used, and returns their versions. No Step may be running.
func (h *Registers) ReadAll(c *Client) (versions map[string]int64, err error) {
	versions = make(map[string]int64)
	for _, key := range slices.Sorted(maps.Keys(h.keys)) {
		if versions[key], err = h.Version(c, key); err != nil {
			return nil, err
		}
	}
	return versions, nil
}

// Check checks that each key is linearizable, and did not expire early. A key expires through a write, so it may
// outlive its TTL by late plus the duration of the slowest operation. No Step may be running.
func (h *Registers) Check(late time.Duration) (operations int, err error) {
	for key, history := range h.keys {
		for _, o := range history {
			o.late = late + h.slowest
		}
		if err := checkRegister(history); err != nil {
			return operations, fmt.Errorf("key %s: %w", key, err)
		}
		operations += len(history)
	}
	return operations, nil
}
