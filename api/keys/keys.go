// Package keys answers the requests for keys and namespaces.
package keys

import (
	"context"
	"net/http"
	"strings"

	"leat/api/access"
	"leat/api/httperror"
	"leat/api/node"
	"leat/api/transport"
	"leat/cluster/kv"
	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/engine/monitor"
)

const maxTTLMs = 100 * 366 * 24 * 3600 * 1000 // a hundred years

// Handler answers the requests for keys and namespaces.
type Handler struct {
	node   *node.Node
	spaces *kv.Namespaces
	limits node.Limits
}

// New returns the handler for the keys of a node.
func New(n *node.Node, spaces *kv.Namespaces, limits node.Limits) *Handler {
	return &Handler{n, spaces, limits}
}

// document identifies the document that the path of a key-value request names.
type document struct {
	namespace string
	prefix    string // of the keys of its documents
	key       string // as in the request
	full      string // in the shard, with the prefix of the namespace
}

// space reads the namespace from the path and returns its name and the key prefix of its documents.
func (h *Handler) space(req *transport.Request) (namespace, prefix string, err error) {
	namespace, ok := req.Path("namespace")
	if !ok || !node.ValidName(namespace, node.MaxNameBytes) {
		return "", "", fault.New(fault.Invalid, "invalid_namespace", "%q is not a valid namespace name: %s",
			httperror.Clip(namespace), node.NameRule(node.MaxNameBytes))
	}
	if err := covers(namespace)(req.Grants); err != nil {
		return "", "", err
	}
	return namespace, kv.PrefixOf(namespace), nil
}

// inShard calls try with the shard of the namespace with a prefix, and again if the namespace is moving to another one.
func inShard[T any](h *Handler, req *transport.Request, prefix string, try func(shard uint64) (T, error)) (T, error) {
	return bus.RetryMoving(req.Deadline(), func() (T, error) { return try(h.node.NamespaceShard(prefix)) })
}

// covers checks that grants cover a namespace.
func covers(namespace string) func(access.Grants) error {
	return func(grants access.Grants) error {
		if !grants.Allow(access.KV, namespace) {
			return fault.New(fault.Forbidden, "forbidden", "The token lacks the scope %s for namespace %q", access.KV,
				namespace).
				With("scope", access.KV.String())
		}
		return nil
	}
}

// document reads the namespace and key of the path. A path that ends in a literal "/meta" names the metadata of a key,
// which can only be read: unless meta is true, it is refused as MethodNotAllowed.
func (h *Handler) document(req *transport.Request, meta bool) (d document, err error) {
	namespace, prefix, err := h.space(req)
	if err != nil {
		return d, err
	}
	if rest, found := strings.CutSuffix(req.RawPath("*"), "/meta"); found && rest != "" && !meta {
		const reading = "GET, HEAD"
		req.SetHeader("Allow", reading)
		return d, httperror.MethodNotAllowed(req.Method(), reading)
	}
	key, ok := req.Path("*")
	if !ok {
		return d, fault.New(fault.Invalid, "invalid_key", "The key is not percent-encoded correctly")
	}
	if err := kv.CheckKey(key); err != nil {
		return d, err
	}
	return document{prefix: prefix, namespace: namespace, key: key, full: prefix + key}, nil
}

// upToDate makes the following reads linearizable, unless the client accepts stale ones.
func (h *Handler) upToDate(req *transport.Request, shard uint64) error {
	if stale, err := req.Params.Flag("stale"); err != nil || stale {
		return err
	}
	return h.node.Confirm(req.Deadline(), shard)
}

// markStale calls node.MarkStale for a read of the keys with prefix, unless that is linearizable.
func (h *Handler) markStale(req *transport.Request, prefix string) *monitor.Stale {
	if local, _ := req.Params.Flag("stale"); !local { // upToDate reports the error
		return nil
	}
	return node.MarkStale(req, h.node.StaleNamespace(prefix))
}

// find reads a document.
func (h *Handler) find(req *transport.Request, d document) (bus.Doc, error) {
	return inShard(h, req, d.prefix, func(shard uint64) (bus.Doc, error) { return h.findIn(req, shard, d) })
}

func (h *Handler) findIn(req *transport.Request, shard uint64, d document) (bus.Doc, error) {
	if err := h.upToDate(req, shard); err != nil {
		return bus.Doc{}, err
	}
	if doc, err := h.node.Doc(shard, d.full); err != nil || doc.Version != 0 {
		return doc, err
	}
	expired, err := h.node.DocExpired(shard, d.full)
	if err != nil {
		return bus.Doc{}, err
	}
	f := fault.New(fault.NotFound, "not_found", "There is no key %q in namespace %q", httperror.Clip(d.key), d.namespace)
	if expired {
		f = fault.New(fault.NotFound, "not_found", "Key %q in namespace %q has expired", httperror.Clip(d.key),
			d.namespace).With("expired", true)
	}
	return bus.Doc{}, f
}

// Value is a key with its value.
type Value struct {
	Value []byte         `json:"value"`
	CAS   uint64         `json:"cas"`
	Stale *monitor.Stale `json:"stale,omitempty"`
}

// Get answers GET /kv/{namespace}/{key} with a Value.
func (h *Handler) Get(req *transport.Request) error {
	d, err := h.document(req, false)
	if err != nil {
		return err
	}
	conditions, err := readConditions(req)
	if err != nil {
		return err
	}
	stale := h.markStale(req, d.prefix)
	doc, err := h.find(req, d)
	if err != nil {
		return err
	}
	req.SetHeader("ETag", etag(doc.Version))
	switch {
	case !conditions.match.holds(doc.Version, true):
		return preconditionFailed(doc.Version)
	case !conditions.noneMatch.holds(doc.Version, false):
		return req.SendStatus(http.StatusNotModified)
	}
	if err := req.ReserveAnswer(len(doc.Value) * 4 / 3); err != nil { // as base64
		return err
	}
	return req.SendValue(http.StatusOK, transport.TypeJSON, Value{transport.NotNil(doc.Value), doc.Version, stale})
}

// Meta has the metadata of a key: the number of its last change, its size and its times.
type Meta struct {
	CAS       uint64 `json:"cas"`
	Size      int    `json:"size"`
	TTLMs     *int64 `json:"ttl_ms"` // null = it does not expire
	CreatedMs int64  `json:"created_ms"`
	UpdatedMs int64  `json:"updated_ms"`
}

// Meta answers GET /kv/{namespace}/{key}/meta.
func (h *Handler) Meta(req *transport.Request) (m Meta, err error) {
	d, err := h.document(req, true)
	if err != nil {
		return m, err
	}
	h.markStale(req, d.prefix)
	doc, err := h.find(req, d)
	if err != nil {
		return m, err
	}
	return metaOf(&doc, h.logTime(req, h.node.NamespaceShard(d.prefix))), nil
}

func metaOf(doc *bus.Doc, logTimeMs int64) Meta {
	m := Meta{CAS: doc.Version, Size: len(doc.Value), CreatedMs: doc.CreatedMs, UpdatedMs: doc.UpdatedMs}
	if doc.ExpiresMs != 0 {
		m.TTLMs = new(max(0, doc.ExpiresMs-logTimeMs))
	}
	return m
}

// logTime returns the log time that a write to a shard would get now.
func (h *Handler) logTime(req *transport.Request, shard uint64) int64 {
	now := req.Started.UnixMilli()
	for _, s := range h.node.Shards() {
		if s.ID == shard {
			return max(now, s.NowMs)
		}
	}
	return now
}

// Sealed are the last members of the answer to a write. BatchID is the number of the change.
type Sealed struct {
	Sealed  transport.OK `json:"sealed"`
	Durable transport.OK `json:"durable"`
	Mode    string       `json:"mode"`
	Synced  transport.OK `json:"synced"`
	BatchID uint64       `json:"batch_id"`
}

func sealed(change uint64) Sealed { return Sealed{Mode: "sealed", BatchID: max(change, 1)} }

// Written answers a new value.
type Written struct {
	OK  transport.OK `json:"ok"`
	CAS uint64       `json:"cas"`
	Sealed
}

// Put answers POST /kv/{namespace}/{key}.
func (h *Handler) Put(req *transport.Request) (w Written, err error) {
	d, err := h.document(req, false)
	if err != nil {
		return w, err
	}
	conditions, err := readConditions(req)
	if err != nil {
		return w, err
	}
	ttlMs, err := req.Params.Integer("ttl_ms", 1, maxTTLMs, 0)
	if err != nil {
		return w, err
	}
	body, err := req.ReadBody(h.limits.RecordBytes, "value_too_large")
	if err != nil {
		return w, err
	}
	done, err := inShard(h, req, d.prefix, func(shard uint64) (bus.TxnResult, error) {
		if err := h.room(req, shard); err != nil {
			return bus.TxnResult{}, err
		}
		return h.change(req, d, conditions, bus.Txn{Shard: shard, Puts: []bus.Doc{{Key: d.full, Value: body, TTLMs: ttlMs}}})
	})
	if err != nil {
		return w, err
	}
	version := done.Versions[0]
	req.SetHeader("ETag", etag(version))
	return Written{CAS: version, Sealed: sealed(version)}, nil
}

// room returns an error if a shard has reached its limit of documents.
func (h *Handler) room(req *transport.Request, shard uint64) error {
	if err := h.spaces.Room(shard); fault.KindOf(err) != fault.Exhausted {
		return err
	}
	h.node.Settle(req.Deadline(), shard) // keys may just have been deleted through another node
	return h.spaces.Room(shard)
}

// Deleted answers whether there was a key.
type Deleted struct {
	OK      transport.OK `json:"ok"`
	Deleted bool         `json:"deleted"`
	Sealed
}

// Delete answers DELETE /kv/{namespace}/{key}.
func (h *Handler) Delete(req *transport.Request) (a Deleted, err error) {
	d, err := h.document(req, false)
	if err != nil {
		return a, err
	}
	conditions, err := readConditions(req)
	if err != nil {
		return a, err
	}
	return inShard(h, req, d.prefix, func(shard uint64) (Deleted, error) {
		done, err := h.change(req, d, conditions, bus.Txn{Shard: shard, Deletes: []string{d.full}})
		if err != nil {
			return a, err
		}
		version, err := h.node.DocVersion(shard)
		return Deleted{Deleted: done.Deleted[0], Sealed: sealed(version)}, err
	})
}

// change commits a transaction under the conditions of the request.
func (h *Handler) change(req *transport.Request, d document, w conditions, txn bus.Txn) (bus.TxnResult, error) {
	ctx := req.Deadline()
	for {
		if w.cas >= 0 {
			txn.Fence = &bus.Fence{Key: d.full, Version: uint64(w.cas)}
		}
		if w.headers() {
			current, err := h.check(ctx, txn.Shard, d, w)
			if err != nil {
				return bus.TxnResult{}, err
			}
			txn.Fence = &bus.Fence{Key: d.full, Version: current}
		}
		done, err := h.node.Writer(req).Transact(ctx, txn)
		switch {
		case !bus.IsFenced(err):
			return done, err
		case !w.headers():
			current, err := h.version(txn.Shard, d)
			if err != nil {
				return done, err
			}
			return done, casMismatch(current)
		case ctx.Err() != nil:
			return done, fault.New(fault.Unavailable, "overloaded",
				"Key %q is changing too often for a conditional write: try again", httperror.Clip(d.key))
		}
		// The key was changed concurrently: check the headers again.
	}
}

// check reads the current version, checks the conditions against it and returns it.
func (h *Handler) check(ctx context.Context, shard uint64, d document, w conditions) (uint64, error) {
	if err := h.node.Confirm(ctx, shard); err != nil {
		return 0, err
	}
	current, err := h.version(shard, d)
	switch {
	case err != nil:
		return 0, err
	case w.cas >= 0 && uint64(w.cas) != current:
		return 0, casMismatch(current)
	case !w.match.holds(current, true), !w.noneMatch.holds(current, false):
		return 0, preconditionFailed(current)
	}
	return current, nil
}

// version is the number of a document's last change, 0 if there is none.
func (h *Handler) version(shard uint64, d document) (uint64, error) {
	doc, err := h.node.Doc(shard, d.full)
	return doc.Version, err
}

func casMismatch(current uint64) *fault.Error {
	if current == 0 {
		return fault.New(fault.Conflict, "cas_mismatch",
			"The cas does not match: the key does not exist").With("cas", current)
	}
	return fault.New(fault.Conflict, "cas_mismatch", "The cas does not match: the key now has cas %d",
		current).With("cas", current)
}

func preconditionFailed(current uint64) *fault.Error {
	return fault.New(fault.Precondition, "precondition_failed",
		"The key has cas %d, which does not satisfy If-Match or If-None-Match", current).
		With("cas", current)
}
