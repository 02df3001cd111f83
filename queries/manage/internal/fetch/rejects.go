package fetch

import (
	"encoding/json"
	"fmt"

	"leat/internal/fault"
	"leat/internal/memory"
	"leat/log"
	"leat/queries/output"
	"leat/queries/results"
	"leat/queries/stored/catalogue"
)

// NewestRejects calls visit for the newest late rows or dead letters of query version q, oldest first, and at most
// limit times. kind is output.Late or output.Dead. Rows rejected by earlier versions are omitted, to match the counters
// in the query's status. NewestRejects does not check permissions.
func (f *Fetcher) NewestRejects(
	q *catalogue.Query, kind output.Log, limit int, visit func(*output.Reject) error,
) error {
	topic := kind.Topic(q.ID)
	if _, exists := f.config.Topics.Topic(topic); !exists {
		return nil
	}
	p, err := f.config.Topics.Partition(topic, 0)
	if fault.KindOf(err) == fault.NotFound { // the log is being created or deleted
		return nil
	} else if err != nil {
		return fmt.Errorf("find the end of the %s log of query %q: %w", kind, q.Name, err)
	}
	for at := max(p.First, p.Next-log.Offset(limit)); at < p.Next; {
		rows, err := results.ReadLog(f.config.Topics, topic, at, int(p.Next-at), memory.Uncounted(output.ReadBytes))
		if err != nil {
			return fmt.Errorf("read the %s log of query %q: %w", kind, q.Name, err)
		}
		if len(rows.Rows) == 0 {
			break
		}
		for _, row := range rows.Rows {
			var r output.Reject
			if err := json.Unmarshal(row, &r); err != nil {
				return fmt.Errorf("decode the %s log of query %q: %w", kind, q.Name, err)
			}
			if err := visit(&r); err != nil {
				return err
			}
		}
		at = rows.Next
	}
	return nil
}
