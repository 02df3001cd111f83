package api

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"leat/api/access"
	"leat/api/node"
	"leat/api/transport"
	"leat/internal/fault"
	"leat/internal/readscope"
	"leat/log/bus"
)

// Transactions has the transactions of Kafka's producers. It can be called on any node.
type Transactions interface {
	// ListTransactions returns the transactional IDs that a shard coordinates.
	ListTransactions(ctx context.Context, shard uint64, openOnly bool) ([]bus.Transaction, error)
	// AbortTransaction aborts the open transaction of an ID and fences its producer. only may be nil.
	AbortTransaction(ctx context.Context, id string, only *bus.Transactor) (bus.Transaction, error)
}

const (
	// maxTransactions is the largest number of transactions in an answer.
	maxTransactions = 1000
	// transactionReaders has the scopes that allow to see a transaction and its partitions.
	transactionReaders = access.Admin | access.Produce | access.Consume
)

// transactionHandler lets operators list and abort the transactions of producers.
type transactionHandler struct {
	node         *node.Node
	transactions Transactions
	now          func() time.Time
}

type transactionList struct {
	OK           transport.OK      `json:"ok"`
	Transactions []openTransaction `json:"transactions"`      // the oldest first
	Truncated    bool              `json:"truncated"`         // there are more than the limit
	Warnings     []string          `json:"warnings,omitzero"` // name the shards whose transactions are missing
}

type openTransaction struct {
	ID         string                 `json:"transactional_id"`
	State      string                 `json:"state"` // open, committing or aborting
	StartedMs  int64                  `json:"started_ms"`
	AgeMs      int64                  `json:"age_ms"`
	DeadlineMs int64                  `json:"deadline_ms"`
	Withheld   int64                  `json:"withheld"` // the sum over the partitions
	Partitions []transactionPartition `json:"partitions"`
}

type transactionPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// Withheld is the number of records that readers cannot see yet. It is 0 if they wait for an older transaction.
	Withheld int64 `json:"withheld"`
}

// list answers GET /transactions. It skips the shards that do not answer, because operators need it during outages.
func (h *transactionHandler) list(req *transport.Request) (a transactionList, err error) {
	limit, err := req.Params.Limit(maxTransactions, maxTransactions)
	if err != nil {
		return a, err
	}
	var open []bus.Transaction
	scope := readscope.FromContext(readscope.With(req.Deadline(), readscope.All))
	for _, shard := range h.node.Shards() { // each has its own deadline, so that a slow one does not hide the others
		some, err := h.openIn(readscope.NewContext(req.Deadline(), scope), &shard)
		if err != nil {
			a.Warnings = append(a.Warnings, fmt.Sprintf("the transactions of shard %d are not listed: %v", shard.ID, err))
		}
		open = append(open, some...)
	}
	open = slices.DeleteFunc(open, func(t bus.Transaction) bool { return !req.Grants.Allow(transactionReaders, t.ID) })
	slices.SortFunc(open, func(a, b bus.Transaction) int {
		return cmp.Or(cmp.Compare(a.StartedMs, b.StartedMs), cmp.Compare(a.ID, b.ID))
	})
	a.Transactions, a.Truncated = []openTransaction{}, len(open) > limit
	statuses := make(map[bus.TopicPartition]bus.Partition)
	for i := range min(limit, len(open)) {
		a.Transactions = append(a.Transactions, h.describe(req, &open[i], statuses))
	}
	return a, nil
}

// openIn returns the open transactions that a shard coordinates. It does not wait for an election.
func (h *transactionHandler) openIn(ctx context.Context, shard *bus.Shard) ([]bus.Transaction, error) {
	switch {
	case shard.ID == bus.MetaShard:
		return nil, nil
	case shard.LeaderID == 0:
		return nil, fault.New(fault.Unavailable, "no_quorum", "it has no leader")
	}
	return h.transactions.ListTransactions(ctx, shard.ID, true)
}

// describe returns a transaction with the partitions that the token may see. statuses caches the partitions, which many
// transactions share and which may be on other nodes.
func (h *transactionHandler) describe(
	req *transport.Request, t *bus.Transaction, statuses map[bus.TopicPartition]bus.Partition,
) openTransaction {
	out := openTransaction{
		ID: t.ID, State: "open", StartedMs: t.StartedMs, AgeMs: max(h.now().UnixMilli()-t.StartedMs, 0),
		DeadlineMs: t.StartedMs + t.TimeoutMs, Partitions: []transactionPartition{},
	}
	switch t.State {
	case bus.TransactionCommitting:
		out.State = "committing"
	case bus.TransactionAborting:
		out.State = "aborting"
	}
	for _, p := range t.Partitions {
		if !req.Grants.Allow(transactionReaders, p.Topic) {
			continue
		}
		status, known := statuses[p]
		if !known && req.Deadline().Err() == nil {
			status, _ = h.node.Partition(p.Topic, p.Partition) // one that cannot be read is listed without records
			statuses[p] = status
		}
		part := transactionPartition{Topic: p.Topic, Partition: p.Partition}
		if status.HeldBy != nil && status.HeldBy.ID == t.ID {
			part.Withheld = status.Withheld
		}
		out.Partitions, out.Withheld = append(out.Partitions, part), out.Withheld+part.Withheld
	}
	return out
}

// namedTransaction is the body of a call about a transaction. The ID is not in the path, because it can be any text.
func namedTransaction() transport.Members {
	return transport.Members{
		transport.Required("transactional_id", transport.Text, "missing_transactional_id",
			`Field "transactional_id" is required`),
	}
}

type abortedTransaction struct {
	OK transport.OK `json:"ok"`
	ID string       `json:"transactional_id"`
}

// abort answers POST /transactions/abort.
func (h *transactionHandler) abort(req *transport.Request, o *transport.Object) (a abortedTransaction, err error) {
	if a.ID = o.String("transactional_id"); !req.Grants.Allow(access.Admin, a.ID) {
		return a, access.ForbiddenTransaction(access.Admin, a.ID)
	}
	_, err = h.transactions.AbortTransaction(req.Deadline(), a.ID, nil)
	return a, err
}
