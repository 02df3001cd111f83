package monitor

import (
	"bytes"
	"context"
	"strings"

	"leat/log/bus"
	"leat/queries/stored/checkpoint"
)

// reportRecord is the document "waiting/{id}" in the shard of the query. It exists while the report of the run is not
// empty, and passes the report to the other nodes.
type reportRecord struct {
	Report
	// The record is valid while the checkpoint has this generation, or an owner with this prefix. Otherwise another run
	// has taken over the query without deleting the record.
	Generation uint64 `json:"generation"`
	Owner      string `json:"owner"`
}

// ReportKey returns the key of the document with the report of a version.
func ReportKey(id string) string { return "waiting/" + id }

// Publisher shares the report of a run with the other nodes.
type Publisher struct {
	Docs  bus.Documents
	Shard uint64
	ID    string // of the version that runs
	Owner string // prefix of the owner names of its jobs on this node
}

// Publish brings the document up to date. It writes nothing if the report is unchanged, as it is while the query
// advances. generation is the one that the checkpoint had before a job of this run claimed it.
func (p *Publisher) Publish(ctx context.Context, r Report, generation uint64) error {
	key := ReportKey(p.ID)
	stored, err := p.Docs.Doc(p.Shard, key) // the last write of an earlier run may arrive after this one has begun
	if err != nil {
		return err
	}
	// With Frees the transaction is also accepted on a full disk, which is one of the things to report.
	txn := bus.Txn{Shard: p.Shard, Frees: true, Deletes: []string{key}}
	var next []byte
	if len(r.Waits)+len(r.Warnings) > 0 || r.Restoring {
		next = bus.EncodeDoc(reportRecord{r, generation, p.Owner})
		txn.Deletes, txn.Puts = nil, []bus.Doc{{Key: key, Value: next}}
	}
	if bytes.Equal(next, stored.Value) {
		return nil
	}
	_, err = p.Docs.Transact(ctx, txn)
	return err
}

// Published returns the report that the node which runs a query has published. saved is the checkpoint of the query.
func Published(docs bus.Documents, shard uint64, id string, saved *checkpoint.Checkpoint) (Report, error) {
	record, _, err := bus.LoadDoc[reportRecord](docs, shard, ReportKey(id))
	if err != nil || record.Generation != saved.Generation && !strings.HasPrefix(saved.Owner, record.Owner) {
		return Report{}, err
	}
	return record.Report, nil
}
