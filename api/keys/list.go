package keys

import (
	"net/http"
	"strings"

	"leat/api/access"
	"leat/api/node"
	"leat/api/transport"
	"leat/cluster/kv"
	"leat/internal/readscope"
	"leat/log/bus"
	"leat/queries/engine/monitor"
)

// Page is a part of the keys of a namespace.
type Page struct {
	OK        transport.OK `json:"ok"`
	Keys      []Listed     `json:"keys"`
	Count     int          `json:"count"`
	NextAfter *string      `json:"next_after"` // null on the last page
	// Version is the last change before the page was read: whoever watches from it on misses none.
	Version uint64         `json:"version"`
	Stale   *monitor.Stale `json:"stale,omitempty"`
}

// Listed is a key of a Page.
type Listed struct {
	Key string `json:"key"`
	Meta
}

// List answers GET /kv/{namespace} with a Page, or with watch=1 with the changes of its keys.
func (h *Handler) List(req *transport.Request) error {
	watch, err := req.Params.Flag("watch")
	if err != nil {
		return err
	}
	if watch {
		return h.watch(req)
	}
	namespace, prefix, err := h.space(req)
	if err != nil {
		return err
	}
	limit, err := req.Params.Limit(node.DefaultPage, node.MaxPage)
	if err != nil {
		return err
	}
	a, err := inShard(h, req, prefix, func(shard uint64) (Page, error) { return h.page(req, shard, namespace, limit) })
	if err != nil {
		return err
	}
	return req.SendValue(http.StatusOK, transport.TypeJSON, a)
}

// remoteDocs is how many documents a listing reads from another node at a time. They arrive with their values.
const remoteDocs = 16

// page reads the keys of a namespace.
func (h *Handler) page(req *transport.Request, shard uint64, namespace string, limit int) (a Page, err error) {
	wanted, _ := req.Params.Get("prefix")
	after, _ := req.Params.Get("after")
	if err := h.upToDate(req, shard); err != nil {
		return a, err
	}
	a.Keys, a.Stale = []Listed{}, h.markStale(req, kv.PrefixOf(namespace))
	if a.Version, err = h.node.DocVersion(shard); err != nil {
		return a, err
	}
	prefix, step, logTimeMs := kv.PrefixOf(namespace), limit+1, h.logTime(req, shard)
	if h.spaces.Revision(namespace) == nil { // this node has no current replica
		step = min(step, remoteDocs)
	}
	for more := true; more && len(a.Keys) <= limit; {
		docs, err := h.node.DocsPage(shard, prefix+wanted, prefix+after, step)
		if err != nil {
			return a, err
		}
		for i := range docs {
			after = docs[i].Key[len(prefix):]
			a.Keys = append(a.Keys, Listed{after, metaOf(&docs[i], max(logTimeMs, docs[i].UpdatedMs))})
		}
		more = len(docs) == step
	}
	if len(a.Keys) > limit {
		a.Keys, a.NextAfter = a.Keys[:limit], new(a.Keys[limit-1].Key)
	}
	a.Count = len(a.Keys)
	return a, nil
}

// Names is a part of the namespaces.
type Names struct {
	OK         transport.OK `json:"ok"`
	Namespaces []string     `json:"namespaces"`
	NextAfter  *string      `json:"next_after"` // null on the last page
}

// Namespaces answers GET /kv: the namespaces that have keys and that the token covers.
func (h *Handler) Namespaces(req *transport.Request) (a Names, err error) {
	limit, err := req.Params.Limit(node.DefaultPage, node.MaxPage)
	if err != nil {
		return a, err
	}
	after, _ := req.Params.Get("after")
	var names []string
	ctx := readscope.With(req.Deadline(), readscope.All)
	for _, shard := range h.node.Shards() {
		h.node.Settle(ctx, shard.ID)
		more, err := h.spacesOf(req, shard, after, limit+1)
		if err != nil {
			return a, err
		}
		names = append(names, more...)
	}
	names, next := transport.PageOf(names, limit)
	return Names{Namespaces: transport.NotNil(names), NextAfter: transport.OrNull(next)}, nil
}

// spacesOf returns up to limit namespaces of a shard, beginning after the name in after. It reads one key per
// namespace.
func (h *Handler) spacesOf(
	req *transport.Request, shard bus.Shard, after string, limit int,
) (names []string, err error) {
	const pastKeys = "\x01" // names are above it, the zero byte that ends a namespace is below
	from := ""
	if after != "" {
		from = kv.Prefix + after + pastKeys
	}
	for len(names) < limit {
		first, err := h.node.DocsPage(shard.ID, kv.Prefix, from, 1)
		if err != nil || len(first) == 0 {
			return names, err
		}
		name, _, _ := strings.Cut(strings.TrimPrefix(first[0].Key, kv.Prefix), "\x00")
		if req.Grants.Allow(access.KV, name) && h.node.NamespaceShard(kv.PrefixOf(name)) == shard.ID {
			names = append(names, name)
		}
		from = kv.Prefix + name + pastKeys
	}
	return names, nil
}
