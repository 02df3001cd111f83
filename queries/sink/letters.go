package sink

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
)

// MaxLetters is the number of refused rows that ends a batch.
const MaxLetters = 1024

// letterProgress is the document "sink/{id}/letters" beside the dead-letter log of a version. It fences WriteLetters.
type letterProgress struct {
	// Next has the offset after the last row that has become a dead letter, by the ID of its log and its Start.Edit.
	Next   map[string]log.Offset `json:"next,omitempty"`
	Closed bool                  `json:"closed,omitempty"` // the log has got its end
}

func lettersKey(id string) string { return bus.ProgressPrefix + id + "/letters" }

func loadLetters(docs bus.DocReader, shard uint64, id string) (saved letterProgress, version uint64, err error) {
	return bus.LoadDoc[letterProgress](docs, shard, lettersKey(id))
}

// WriteLetters turns refused rows into dead letters. It is for writers that cannot add them to the transaction with
// their progress, and has to precede that transaction. The rows are in the order of the log. A row that an earlier call
// has reached is ignored.
func (c *Config) WriteLetters(ctx context.Context, rows []Skip) error {
	for len(rows) > 0 {
		done, err := c.writeSomeLetters(ctx, rows)
		if err != nil {
			return err
		}
		rows = rows[done:]
	}
	return nil
}

// writeSomeLetters handles the first rows in one transaction, and returns their number.
func (c *Config) writeSomeLetters(ctx context.Context, rows []Skip) (done int, _ error) {
	shard, own := cmp.Or(c.RunShard, c.Shard), fmt.Sprint(c.ID, "/", c.Sink.Start.Edit)
	saved, version, err := loadLetters(c.Docs, shard, c.DeadLetters)
	if err != nil {
		return 0, err
	}
	if saved.Closed {
		return 0, fault.New(fault.Conflict, "fenced", "another version of the query has taken over")
	}
	if saved.Next == nil {
		saved.Next = map[string]log.Offset{}
	}
	var letters log.Block
	for ; done < len(rows) && len(letters.Bytes) < BatchBytes; done++ {
		row := rows[done]
		if row.Offset < saved.Next[own] {
			continue
		}
		if err := c.AddLetterOf(&letters, row); err != nil {
			return 0, err
		}
		saved.Next[own] = row.Offset + 1
	}
	if letters.Count == 0 {
		return done, nil
	}
	txn := bus.Txn{Shard: shard, Appends: []bus.Append{{Topic: output.Dead.Topic(c.DeadLetters), Block: letters}}}
	if err := c.SaveDoc(ctx, txn, lettersKey(c.DeadLetters), &version, saved); err != nil {
		return 0, fmt.Errorf("write the rows that a sink has refused: %w", err)
	}
	return done, nil
}

// CloseLetters makes WriteLetters fail for the dead-letter log of a version.
func CloseLetters(ctx context.Context, docs bus.Documents, shard uint64, id string) error {
	saved, version, err := loadLetters(docs, shard, id)
	if err != nil || saved.Closed {
		return err
	}
	c := Config{Docs: docs}
	err = c.SaveDoc(ctx, bus.Txn{Shard: shard, Frees: true}, lettersKey(id), &version, letterProgress{Closed: true})
	if err != nil {
		return fmt.Errorf("end the dead letters of a sink: %w", err)
	}
	return nil
}

// The headers of a dead letter have the rest of the refused record, for a retry.
var rowKeyHeader, rowHeadersHeader = []byte("leat-row-key"), []byte("leat-row-headers")

// rowLogHeader names the log of a refused record that is no result, so that a retry leaves it out.
var rowLogHeader = []byte("leat-row-log")

// AddLetter adds a refused record to a block for the dead-letter log. Like other rows that the query has made, it has
// no partition and offset.
func (c *Config) AddLetter(letters *log.Block, row *log.Record, reason string) {
	topic := "" // a query over constants has none
	if len(c.Sources) > 0 {
		topic = c.Sources[0]
	}
	letter, err := json.Marshal(output.Reject{Topic: topic, Operator: c.Sink.Kind, Reason: reason, Value: row.Value})
	if err == nil { // strings and bytes can always be encoded
		headers := log.Headers(nil).Append(rowKeyHeader, row.Key).Append(rowHeadersHeader, row.Headers)
		if c.Sink.Log == output.Late || c.Sink.Log == output.Dead {
			headers = log.Headers(nil).Append(rowLogHeader, []byte(c.Sink.Log))
		}
		letters.AddWithHeaders(headers, output.Route(row.Key), letter)
	}
}

// AddLetterOf is AddLetter for a row that it reads from the log.
func (c *Config) AddLetterOf(letters *log.Block, row Skip) error {
	var buf []byte
	var headers []log.Headers
	_, err := c.Scan(row.Offset, row.Offset+1, 0, &buf, &headers, func(_ log.Offset, values, keys [][]byte) {
		c.AddLetter(letters, &log.Record{Key: keys[0], Value: values[0], Headers: headers[0]}, row.Reason)
	})
	return err
}
