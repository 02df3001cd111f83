package sink

import (
	"context"

	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
)

// Progress is how far a log has been written to its sink.
type Progress struct {
	Done     log.Offset // every row before it has been written for good, or skipped
	Skipped  int64      // rows before Done
	LastSkip *Skip
	// Partitions is the number of the partitions of a topic that are written to; 0 for other targets.
	Partitions int32
	Warnings   []string // about the target, for the status
	// OnlyRetired means that the version has been replaced before the sink wrote any row of the log. The switch stores
	// such progress even if the sink is still busy with earlier versions.
	OnlyRetired bool

	unwritten *log.Offset // from there on the rows before Done were left out, see Config.Superseded
}

// written returns the offset before which no row has been left out.
func (p *Progress) written() log.Offset {
	if p.unwritten != nil {
		return *p.unwritten
	}
	return p.Done
}

// commonProgress has the members that mean the same in the documents of all kinds. Each has either Next or From.
type commonProgress struct {
	Lineage
	Next       log.Offset  `json:"next"`
	From       log.Offset  `json:"from"`
	Skipped    int64       `json:"skipped"`
	LastSkip   *Skip       `json:"last_skip"`
	Partitions int32       `json:"partitions"`
	Unwritten  *log.Offset `json:"unwritten"`
	Sealed     bool        `json:"sealed"`
	Retired    string      `json:"retired"`
}

func (p *commonProgress) done() log.Offset { return max(p.Next, p.From) }

// Warner is a Target.Options whose sinks record problems in their progress.
type Warner interface {
	// Warnings returns what the status says about a sink with this document.
	Warnings(s *Sink, progress bus.Doc) ([]string, error)
}

// ProgressShard returns the shard of the document with the progress of a sink.
func (t *Target) ProgressShard(spaces Namespaces, query uint64) uint64 {
	if t.Namespace == "" {
		return query
	}
	shard, _ := spaces.Space(t.Namespace)
	return shard
}

// LoadProgress reads the progress of a sink; found is false if it has not started. shard is the shard of the query.
func LoadProgress(
	docs bus.DocReader, spaces Namespaces, shard uint64, id string, s Sink,
) (p Progress, found bool, err error) {
	doc, err := docs.Doc(s.ProgressShard(spaces, shard), ProgressKey(id, s.Log))
	if err != nil || doc.Version == 0 {
		return p, false, err
	}
	d, err := bus.DecodeDoc[commonProgress](doc)
	if err == nil && d.Edit < s.Start.Edit {
		return p, false, nil
	}
	p = Progress{Done: d.done(), Skipped: d.Skipped, LastSkip: d.LastSkip, Partitions: d.Partitions}
	p.unwritten, p.OnlyRetired = d.Unwritten, d.Retired != "" && p.Done == 0
	if w, ok := s.Options.(Warner); ok && err == nil {
		p.Warnings, err = w.Warnings(&s, doc)
	}
	return p, true, err
}

// SaveDoc writes a document together with t. It fails if the document has another version by now, so that only one of
// several pumps can continue.
func (c *Config) SaveDoc(ctx context.Context, t bus.Txn, key string, version *uint64, doc any) error {
	t.Fence = &bus.Fence{Key: key, Version: *version}
	t.Puts = append([]bus.Doc{{Key: key, Value: bus.EncodeDoc(doc)}}, t.Puts...)
	result, err := c.Docs.Transact(ctx, t)
	if err == nil {
		*version = result.Versions[0]
	}
	return err
}

// OwnTxn returns a transaction in the shard of the query. Its trim removes nothing, but is refused while the query
// moves, so that no progress is recorded that the new shard lacks.
func (c *Config) OwnTxn() bus.Txn {
	return bus.Txn{Shard: c.Shard, Trims: []bus.Trim{{Topic: c.LogTopic()}}}
}

// ProgressKey returns the key of the document with the progress of a sink.
func ProgressKey(id string, of output.Log) string { return bus.ProgressPrefix + id + "/" + string(of) }

// Keys returns the keys of the progress documents of all sinks that a query may have.
func Keys(id string) []string {
	return []string{
		ProgressKey(id, output.Results), ProgressKey(id, output.Late), ProgressKey(id, output.Dead), lettersKey(id),
		retryKey(id), ProgressKey(id+RetrySuffix, output.Results),
	}
}

// MaxUnsaved is the number of rows after which a sink writes its progress, if the target has a position of its own.
const MaxUnsaved = 1 << 16
