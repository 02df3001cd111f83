package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// KV is a namespace of keys and values. Each change gives its key a new, higher revision, which the HTTP API calls cas.
type KV struct {
	client    *Client
	namespace string
	Stale     bool // read the state of the node without a quorum: it may be stale
}

// KV returns a namespace of the cluster.
func (c *Client) KV(namespace string) KV { return KV{client: c, namespace: namespace} }

// reading returns the query parameters for reads.
func (k KV) reading() url.Values {
	if k.Stale {
		return url.Values{"stale": {"1"}}
	}
	return url.Values{}
}

// Value is the response to Get.
type Value struct {
	Answer
	Value    []byte `json:"value"`
	Revision uint64 `json:"cas"`
	Stale    *Stale `json:"stale,omitempty"` // only with KV.Stale, if the node cannot serve the namespace
}

// Get returns the value of a key. If there is no such key, Error.NotFound is true.
func (k KV) Get(ctx context.Context, key string) (v Value, err error) {
	return get[Value](ctx, k.client, Path("kv", k.namespace, key), k.reading())
}

// Key has the metadata of a key.
type Key struct {
	Key       string `json:"key"`
	Revision  uint64 `json:"cas"`
	Size      int64  `json:"size"`
	TTLMs     *int64 `json:"ttl_ms"` // that are left; nil for a key that does not expire
	CreatedMs int64  `json:"created_ms"`
	UpdatedMs int64  `json:"updated_ms"`
}

// KeyAnswer is the response to Stat.
type KeyAnswer struct {
	Answer
	Key
}

// Stat returns the metadata of a key.
func (k KV) Stat(ctx context.Context, key string) (found KeyAnswer, err error) {
	// A literal "/meta" selects the metadata. In a key, the slash is escaped: "%2Fmeta".
	found, err = get[KeyAnswer](ctx, k.client, Path("kv", k.namespace, key, "meta"), k.reading())
	found.Key.Key = key
	return found, err
}

// WriteOptions are the condition under which a key is changed and its time to live.
type WriteOptions struct {
	Revision *uint64       // change the key only if it has this revision; 0 = only if it does not exist
	TTL      time.Duration // 0 = the key does not expire
}

func (o WriteOptions) query() url.Values {
	q := url.Values{}
	if o.Revision != nil {
		q.Set("cas", strconv.FormatUint(*o.Revision, 10))
	}
	if o.TTL != 0 {
		q.Set("ttl_ms", strconv.FormatInt(o.TTL.Milliseconds(), 10))
	}
	return q
}

// Written is the response to Put and Delete.
type Written struct {
	Answer
	Revision uint64 `json:"cas"`
	Deleted  bool   `json:"deleted"` // there was such a key
}

// Put sets a key to a value. If the key does not have the revision in o, the error has the code cas_mismatch.
func (k KV) Put(ctx context.Context, key string, value []byte, o WriteOptions) (done Written, err error) {
	return call[Written](ctx, k.client, Request{Method: http.MethodPost, Path: Path("kv", k.namespace, key),
		Query: o.query(), Body: value})
}

// Delete deletes a key. If the key does not exist, that is not an error.
func (k KV) Delete(ctx context.Context, key string, o WriteOptions) (done Written, err error) {
	return call[Written](ctx, k.client, Request{Method: http.MethodDelete, Path: Path("kv", k.namespace, key),
		Query: o.query()})
}

// KeyRange selects keys. They are sorted by their bytes.
type KeyRange struct {
	Prefix string
	After  string // only keys after this one
	Limit  int    // 0 for all
}

// Keys is the result of List.
type Keys struct {
	Keys    []Key
	Next    *string // the last key if more follow, to be used as After; else nil
	Version uint64  // a Watch after this version misses no change
}

// maxPage is the maximum number of keys or rows in a response.
const maxPage = 1000

// pageSize returns the limit for the next request, when have of limit entries have been read.
func pageSize(limit, have int) string {
	if limit == 0 || limit-have > maxPage {
		return strconv.Itoa(maxPage)
	}
	return strconv.Itoa(limit - have)
}

// List returns the metadata of the keys in a range.
func (k KV) List(ctx context.Context, r KeyRange) (Keys, error) {
	all := Keys{Keys: []Key{}}
	for first := true; first || all.Next != nil && (r.Limit == 0 || len(all.Keys) < r.Limit); first = false {
		q := k.reading()
		q.Set("limit", pageSize(r.Limit, len(all.Keys)))
		if r.Prefix != "" {
			q.Set("prefix", r.Prefix)
		}
		if r.After != "" {
			q.Set("after", r.After)
		}
		page, err := get[struct {
			Keys    []Key
			Next    *string `json:"next_after"`
			Version uint64
		}](ctx, k.client, Path("kv", k.namespace), q)
		if err != nil {
			return Keys{}, err
		}
		if first {
			all.Version = page.Version
		}
		all.Keys, all.Next = append(all.Keys, page.Keys...), page.Next
		if page.Next != nil {
			r.After = *page.Next
		}
	}
	return all, nil
}

// Change is a change of a key.
type Change struct {
	Answer
	Key      string `json:"key"`
	Revision uint64 `json:"cas"`
	Value    []byte `json:"value"`
	Deleted  bool   `json:"deleted"`
	Expired  bool   `json:"expired"` // and so deleted
}

// WatchOptions select the changes to watch.
type WatchOptions struct {
	Prefix string  // of the keys
	After  *uint64 // a Keys.Version or the revision of a change; nil = begin with the next change
}

// Watcher returns the changes of a namespace.
type Watcher struct {
	*resumable
	options WatchOptions
}

// Watch watches a namespace until ctx ends.
func (k KV) Watch(ctx context.Context, o WatchOptions) (w *Watcher, err error) {
	w = &Watcher{options: o}
	w.resumable, err = k.client.resumable(ctx, Path("kv", k.namespace), w.rest)
	return w, err
}

func (w *Watcher) rest() url.Values {
	q := url.Values{"watch": {"1"}}
	if w.options.Prefix != "" {
		q.Set("prefix", w.options.Prefix)
	}
	if w.options.After != nil {
		q.Set("after", strconv.FormatUint(*w.options.After, 10))
	}
	return q
}

// Next waits for a change. It reconnects if the connection breaks or the node stops, and misses and repeats no change.
// After an error the next call tries again.
func (w *Watcher) Next() (Change, error) {
	for {
		var line struct {
			Change
			Meta      *struct{ Version uint64 } `json:"meta"`
			Heartbeat *struct{ Version uint64 } `json:"heartbeat"`
		}
		err := w.next(&line)
		switch {
		case err != nil:
			return Change{}, err
		case line.Meta != nil:
			w.options.After = &line.Meta.Version
		case line.Heartbeat != nil:
			w.options.After = &line.Heartbeat.Version
		default:
			w.options.After = &line.Revision
			return line.Change, nil
		}
	}
}
