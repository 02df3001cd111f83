package queries

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"sync"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/sink"
	"leat/queries/spec"
)

// The catalogue is stored in the metadata shard, in these documents:
//
//	query/{name}        a query: entry
//	query-cleanup/{id}  a deleted query whose logs have not all been deleted: cleanupRecord
//	query-sequence      the last id given out; every change of the catalogue writes it
//	                    and is fenced by it, so that changes exclude each other

const (
	entryPrefix   = "query/"
	cleanupPrefix = "query-cleanup/"
	sequenceKey   = "query-sequence"
)

// entry is the document of a query. Paused, Resumes and Crashes may change, and an edit changes Spec too. A restart
// gives the query a new version, with the same spec. When a rebuild is complete, the replaced version is added to the
// end of Earlier.
type entry struct {
	Name      string `json:"name"`
	CreatedMs int64  `json:"created_ms"`
	Paused    bool   `json:"paused,omitempty"`
	// Resumes grows whenever the query is resumed or edited: its job has to be started again, also
	// by a node that has missed a pause.
	Resumes uint64 `json:"resumes,omitempty"`
	// Crashes counts how often a node has crashed since the query last caught up; absent if none has.
	Crashes *crashRecord `json:"crashes,omitempty"`
	queryVersion
	// Rebuild is the version that is being built to replace the current one.
	Rebuild *queryVersion `json:"rebuild,omitempty"`
	// Earlier has the versions that rebuilds have replaced and whose rows have not all been trimmed, oldest first. They
	// are in the shard of the query.
	Earlier []queryVersion `json:"earlier,omitempty"`
	// Discarded has the versions that restarts have ended and whose results are kept for a sweep, oldest first. They are
	// older than Earlier, and may be in other shards.
	Discarded []queryVersion `json:"discarded,omitempty"`
	// Before counts the rows of versions that were before these, by log.
	Before map[output.Log]log.Offset `json:"before,omitempty"`
	// Run is the ID of the first version since the query was created or restarted; absent if there is no other.
	Run string `json:"run,omitempty"`
	// Restarted means that the topics of its sinks may have rows of earlier runs. Release 0.3 does not write it.
	Restarted bool `json:"restarted,omitempty"`
}

// queryVersion is a spec with the logs and the checkpoint of its job.
type queryVersion struct {
	ID   string          `json:"id"` // never reused; larger than those of earlier versions of the query
	Spec json.RawMessage `json:"spec"`
	// Text is the spec as it was written; empty if it has neither comments nor line breaks. Its members may have another
	// order than those of Spec.
	Text  string `json:"text,omitempty"`
	Shard uint64 `json:"shard"` // of its logs and checkpoint
	// StateNumbers are those of engine.Config, nil before the first edit.
	StateNumbers []int `json:"state_numbers,omitempty"`
	// Columns is the result of Plan.Order for the spec after an edit.
	Columns []string `json:"columns,omitempty"`
	// Formats are the result of Plan.Pins when the version was made.
	Formats []string `json:"formats,omitempty"`
	// Zones are the result of Plan.Zones then.
	Zones codecs.ZoneRules `json:"zones,omitempty"`
	// Sessions is the rule for rows within open sessions: 0 = they are late if they are old, 1 = they count.
	Sessions int `json:"sessions,omitempty"`
	// Release names the release whose meaning of specs the version keeps; see dialect. Release 0.3 and older ones do not
	// write it.
	Release string `json:"release,omitempty"`
	// SchemasOf has the prefixes of the topics whose schemas the query may use, because its
	// creator could not read others. If it is empty, all are allowed.
	SchemasOf []string `json:"schemas_of,omitempty"`
	// Sweep says whether the keys that only this version has written are still in its sink. It is absent in the current
	// version, and in those that release 0.3 or an older one has replaced.
	Sweep sweepState `json:"sweep,omitempty"`
}

// currentSessions is the rule for sessions of new versions.
const currentSessions = 1

// The values of queryVersion.Release.
const (
	release02      = "0.2"
	release03      = "0.3"
	currentRelease = "0.4"
)

// release returns Release, or infers it for a version that an older release stored.
func (v *queryVersion) release() string {
	switch {
	case v.Release != "":
		return v.Release
	case v.Sessions == 0:
		return release02
	}
	return release03
}

// dialect returns the dialect of the spec. An edit and a restart keep it; a rebuild gives the new spec the current one.
func (v *queryVersion) dialect() plan.Dialect {
	switch v.release() {
	case release02:
		return plan.Dialect02
	case release03:
		return plan.Dialect03
	}
	return plan.CurrentDialect
}

// storedQuery is a version of a query in the catalogue, with its parsed spec. It is shared between goroutines and
// immutable.
type storedQuery struct {
	entry
	version uint64 // of the document
	spec    *spec.Query
	sinks   []sink.Sink
	// unreadable is the error of a stored spec that can no longer be parsed. spec and sinks are
	// nil then.
	unreadable error
	// rebuild, earlier and discarded are the other versions of the query. Only the current version has them.
	rebuild   *storedQuery
	earlier   []*storedQuery
	discarded []*storedQuery
	role      role
}

// role is the relation of a version to its query.
type role uint8

const (
	current  role = iota
	building      // to replace the current one
	replaced
	discarded // by a restart
)

func newStoredQuery(doc bus.Doc) (*storedQuery, error) {
	e, err := bus.DecodeDoc[entry](doc)
	if err != nil {
		return nil, err
	}
	q := parseVersion(e)
	q.version = doc.Version
	if e.Rebuild != nil {
		q.rebuild = q.withVersion(*e.Rebuild, building)
	}
	for _, v := range e.Earlier {
		q.earlier = append(q.earlier, q.withVersion(v, replaced))
	}
	for _, v := range e.Discarded {
		q.discarded = append(q.discarded, q.withVersion(v, discarded))
	}
	return q, nil
}

func (q *storedQuery) withVersion(v queryVersion, r role) *storedQuery {
	other := parseVersion(entry{
		Name: q.Name, CreatedMs: q.CreatedMs, Paused: q.Paused, Resumes: q.Resumes, Crashes: q.Crashes, queryVersion: v,
	})
	other.version, other.role = q.version, r
	return other
}

func parseVersion(e entry) *storedQuery {
	q := &storedQuery{entry: e}
	parsed, problems := plan.Parse(e.Spec, e.Zones)
	var sinks []sink.Sink
	if len(problems) == 0 {
		sinks, problems = plan.SinksOf(parsed, e.dialect())
	}
	if len(problems) > 0 {
		q.unreadable = problems.Fault()
		return q
	}
	q.spec, q.sinks = parsed, sinks
	for i := range q.sinks {
		if at := len(parsed.Sources); q.sinks[i].Format.Name != "" && at < len(e.Formats) {
			q.sinks[i].Format.Pin = e.Formats[at]
		}
		if q.sinks[i].Topic != "" && e.dialect() != plan.CurrentDialect { // its records with a null key have no key
			q.sinks[i].AllKeys = false
		}
	}
	return q
}

// jobs returns the versions that have a job: the current one, and one that is being built.
func (q *storedQuery) jobs() []*storedQuery {
	if q.rebuild == nil {
		return []*storedQuery{q}
	}
	return []*storedQuery{q, q.rebuild}
}

// withEarlier returns the versions that have written the results so far, oldest first: the earlier ones, and q.
func (q *storedQuery) withEarlier() []*storedQuery { return append(slices.Clip(q.earlier), q) }

// versions returns the versions in the shard of the query, oldest first: all but the discarded ones.
func (q *storedQuery) versions() []*storedQuery { return append(slices.Clone(q.earlier), q.jobs()...) }

// withDiscarded returns all versions that have logs, oldest first.
func (q *storedQuery) withDiscarded() []*storedQuery { return slices.Concat(q.discarded, q.versions()) }

// has reports whether a version belongs to the query.
func (q *storedQuery) has(id string) bool {
	return slices.ContainsFunc(q.versions(), func(v *storedQuery) bool { return v.ID == id })
}

// catalogue reads and changes the stored queries. It parses a spec once for each version of its
// document.
type catalogue struct {
	docs   Documents
	topics Topics

	mu    sync.Mutex
	known map[string]*storedQuery // by the key of the document
}

func newCatalogue(topics Topics, docs Documents) *catalogue {
	return &catalogue{docs: docs, topics: topics, known: map[string]*storedQuery{}}
}

func errUnknownQuery(name string) error {
	return fault.New(fault.NotFound, "unknown_query", "there is no query %q", name)
}

// find returns a query by name; NotFound "unknown_query" if there is none.
func (c *catalogue) find(name string) (*storedQuery, error) {
	doc, err := c.docs.Doc(bus.MetaShard, entryPrefix+name)
	if err != nil {
		return nil, err
	}
	if doc.Version == 0 {
		return nil, errUnknownQuery(name)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	q, err := c.parsed(doc)
	if err == nil {
		c.known[doc.Key] = q
	}
	return q, err
}

// readable is like find. It also returns an error if the spec can no longer be parsed.
func (c *catalogue) readable(name string) (*storedQuery, error) {
	q, err := c.find(name)
	if err == nil && q.unreadable != nil {
		return nil, q.unreadable
	}
	return q, err
}

// all returns the queries, sorted by name. If a document cannot be decoded, it returns the other
// queries and an error.
func (c *catalogue) all() (list []*storedQuery, err error) {
	docs, err := c.docs.Docs(bus.MetaShard, entryPrefix)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	known := make(map[string]*storedQuery, len(docs))
	for _, doc := range docs {
		q, bad := c.parsed(doc)
		if bad != nil {
			err = bad
			continue
		}
		known[doc.Key] = q
		list = append(list, q)
	}
	c.known = known
	return list, err
}

func (c *catalogue) parsed(doc bus.Doc) (*storedQuery, error) {
	if q := c.known[doc.Key]; q != nil && q.version == doc.Version {
		return q, nil
	}
	return newStoredQuery(doc)
}

// change changes the catalogue in one transaction. prepare is called with the current catalogue
// and adds to the transaction; if it returns done, there is nothing to write. It may be called
// again after a conflict.
func (c *catalogue) change(ctx context.Context, prepare func(*bus.Txn, *idSequence) (done bool, err error)) error {
	const tries = 16
	for n := 1; ; n++ {
		if err := c.topics.Barrier(ctx, bus.MetaShard); err != nil {
			return fmt.Errorf("wait for the log to catch up: %w", err)
		}
		sequence, err := c.docs.Doc(bus.MetaShard, sequenceKey)
		if err != nil {
			return err
		}
		var ids idSequence
		if sequence.Version != 0 {
			last, err := strconv.ParseUint(string(sequence.Value), 10, 64)
			if err != nil {
				return fault.New(fault.Corrupt, "corrupt_record", "document %q: %w", sequenceKey, err)
			}
			ids = idSequence(last)
		}
		t := bus.Txn{Shard: bus.MetaShard, Fence: &bus.Fence{Key: sequenceKey, Version: sequence.Version}}
		if done, err := prepare(&t, &ids); err != nil || done {
			return err
		}
		t.Puts = append(t.Puts, bus.Doc{Key: sequenceKey, Value: []byte(ids.last())})
		_, err = c.docs.Transact(ctx, t)
		if fault.KindOf(err) != fault.Conflict || n == tries {
			return err
		}
	}
}

// alter is like change, for an existing query. verb describes the change in errors.
func (c *catalogue) alter(
	ctx context.Context, verb, name string, prepare func(*bus.Txn, *idSequence, *storedQuery) (done bool, err error),
) error {
	err := c.change(ctx, func(t *bus.Txn, ids *idSequence) (bool, error) {
		q, err := c.find(name)
		if err != nil {
			return true, err
		}
		return prepare(t, ids, q)
	})
	if err != nil {
		return fmt.Errorf("%s query %q: %w", verb, name, err)
	}
	return nil
}

// idSequence assigns the IDs of versions.
type idSequence uint64

func (s *idSequence) last() string { return strconv.FormatUint(uint64(*s), 10) }

func (s *idSequence) next() string {
	*s++
	return s.last()
}

func putEntry(t *bus.Txn, e entry) error {
	value, err := json.Marshal(e)
	if err != nil {
		return fmt.Errorf("encode query: %w", err)
	}
	t.Puts = append(t.Puts, bus.Doc{Key: entryPrefix + e.Name, Value: value})
	return nil
}
