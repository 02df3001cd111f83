package keys

import (
	"encoding/base64"
	"math"
	"strconv"
	"time"

	"leat/api/access"
	"leat/api/httperror"
	"leat/api/node"
	"leat/api/transport"
	"leat/codecs"
	"leat/log/bus"
	"leat/queries/engine/monitor"
)

// A watched namespace as NDJSON, one JSON value a line:
//
//	{"meta":{"namespace":"ns","version":7}}
//	{"key":"k","cas":8,"value":"<base64>"}                   any number of changes
//	{"key":"k","cas":9,"deleted":true,"expired":false}
//	{"heartbeat":{"version":9}}
//	{"ok":false,"error":…}                                   last line after an error
//
// While the node is stale, "meta" and "heartbeat" have the field "stale". A heartbeat follows each change of that.
//
// With server-sent events, a change is the data of an unnamed event whose id is its cas. A heartbeat has an id too:
// otherwise a client that reconnects could ask for changes that have been dropped, because other namespaces of the
// shard have changed since.

// watcher is one watched namespace.
type watcher struct {
	*transport.Stream
	node      *node.Node
	freshness *node.Freshness
	shard     uint64
	namespace string
	prefix    string // key prefix of the namespace's documents
	only      string // key prefix of the documents that the client watches
	version   uint64 // of the last change that was sent
}

// watch answers GET /kv/{namespace}?watch=1: it streams the changes after a version, or those after the request.
func (h *Handler) watch(req *transport.Request) error {
	namespace, prefix, err := h.space(req)
	if err != nil {
		return err
	}
	wanted, _ := req.Params.Get("prefix")
	after, err := req.Params.Integer("after", 0, math.MaxInt64, -1)
	if err != nil {
		return err
	}
	if after, _, err = req.ResumeFrom(after, 0); err != nil {
		return err
	}
	w := &watcher{node: h.node, namespace: namespace, prefix: prefix, only: prefix + wanted}
	w.version, err = inShard(h, req, prefix, func(shard uint64) (uint64, error) {
		if err := h.upToDate(req, shard); err != nil {
			return 0, err
		}
		w.shard = shard
		return w.start(after)
	})
	if err != nil {
		return err
	}
	w.freshness = h.node.NewFreshness(req, func() *monitor.Stale { return h.node.StaleNamespace(prefix) })
	return req.Stream(access.KV, covers(namespace), func(s *transport.Stream) {
		w.Stream, s.Status = s, w.freshness
		w.run()
	})
}

// start returns the version after which the changes are sent: after, or the present one if that is negative.
func (w *watcher) start(after int64) (version uint64, err error) {
	if version, err = w.node.DocVersion(w.shard); err != nil {
		return 0, err
	}
	if _, err := w.node.Doc(w.shard, w.prefix); err != nil { // the version may not be that of the namespace's shard
		return 0, err
	}
	if after > int64(version) {
		return 0, httperror.InvalidParameter("after", "has to be at most %d, the current version, not %d", version, after)
	}
	if after >= 0 {
		version = uint64(after)
	}
	_, _, err = w.node.DocChanges(w.shard, version, w.only)
	return version, err
}

// movingEvery is the interval at which a watcher looks for the new shard of its namespace.
const movingEvery = 10 * time.Millisecond

// run writes the changes until the client disconnects, the server shuts down or the client is so far behind that its
// next changes have been dropped.
func (w *watcher) run() {
	meta := codecs.AppendJSONString([]byte(`{"namespace":`), w.namespace)
	meta = strconv.AppendUint(append(meta, `,"version":`...), w.version, 10)
	w.Event("meta", append(w.freshness.Append(meta), '}'))
	if !w.Flush() {
		return
	}
	for {
		arrived := w.node.DocsChanged(w.shard)
		changes, next, err := w.node.DocChanges(w.shard, w.version, w.only)
		if bus.IsMoving(err) { // everything from the old shard has been sent
			soon := make(chan struct{})
			time.AfterFunc(movingEvery, func() { close(soon) })
			w.shard, arrived, err = w.node.NamespaceShard(w.prefix), soon, nil
		}
		if err != nil {
			w.Fail(err)
			return
		}
		for i := range changes {
			if err := w.Reserve(base64.StdEncoding.EncodedLen(len(changes[i].Value))); err != nil {
				w.Fail(err)
				return
			}
			w.change(&changes[i])
			if w.Full() && !w.Flush() {
				return
			}
		}
		w.version = max(w.version, next)
		if !w.Flush() {
			return
		}
		switch w.Wait(arrived) {
		case transport.Ended:
			return
		case transport.Heartbeat:
			w.ID(int64(w.version))
			beat := strconv.AppendUint([]byte(`{"version":`), w.version, 10)
			w.Event("heartbeat", append(w.freshness.Append(beat), '}'))
			if !w.Flush() {
				return
			}
		}
	}
}

// change writes one change to the stream.
func (w *watcher) change(change *bus.DocChange) {
	w.Item(int64(change.Version), func(dst []byte) []byte {
		dst = codecs.AppendJSONString(append(dst, `{"key":`...), change.Key[len(w.prefix):])
		dst = append(dst, `,"cas":`...)
		dst = strconv.AppendUint(dst, change.Version, 10)
		if change.Gone {
			dst = append(dst, `,"deleted":true,"expired":`...)
			return append(strconv.AppendBool(dst, change.Expired), '}')
		}
		dst = append(dst, `,"value":"`...)
		return append(base64.StdEncoding.AppendEncode(dst, change.Value), `"}`...)
	})
}
