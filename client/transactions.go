package client

import "context"

// Transaction is a transaction of a Kafka producer that has not ended yet.
type Transaction struct {
	ID         string                 `json:"transactional_id"`
	State      string                 `json:"state"` // open, committing or aborting
	StartedMs  int64                  `json:"started_ms"`
	AgeMs      int64                  `json:"age_ms"`
	DeadlineMs int64                  `json:"deadline_ms"` // when it is aborted, if it is still open
	Withheld   int64                  `json:"withheld"`    // the sum over the partitions
	Partitions []TransactionPartition `json:"partitions"`
}

// TransactionPartition is a partition that a transaction writes to.
type TransactionPartition struct {
	Topic     string `json:"topic"`
	Partition int    `json:"partition"`
	// Withheld is the number of records that readers cannot see yet. It is 0 if they wait for an older transaction.
	Withheld int64 `json:"withheld"`
}

// TransactionList has the open transactions, the oldest first.
type TransactionList struct {
	Answer
	Transactions []Transaction `json:"transactions"`
	Truncated    bool          `json:"truncated"` // newer ones are left out
	Warnings     []string      `json:"warnings"`  // name the shards whose transactions are missing
}

// Transactions returns up to 1,000 open transactions of Kafka's producers.
func (c *Client) Transactions(ctx context.Context) (TransactionList, error) {
	return get[TransactionList](ctx, c, "/transactions", nil)
}

// AbortTransaction aborts the open transaction of a transactional ID, and fences its producer. The call is not repeated
// after an unknown outcome, because a restarted producer may have begun another transaction by then.
func (c *Client) AbortTransaction(ctx context.Context, id string) (done Answer, err error) {
	r, err := newPost("/transactions/abort", map[string]any{"transactional_id": id})
	if err != nil {
		return done, err
	}
	r.Repeatable = false
	return call[Answer](ctx, c, r)
}
