package fetch

import (
	"encoding/json"
	"fmt"

	"leat/internal/fault"
	"leat/log"
	"leat/queries/catalogue"
	"leat/queries/results"
	"leat/queries/results/output"
)

// NewestRejects calls take for each of the last limit late rows or dead letters of q, oldest first. The parameter "of"
// selects the log: output.Late or output.Dead. Like the counters in the status, NewestRejects ignores earlier versions
// of q. It does not check permissions.
func (f *Fetcher) NewestRejects(
	q *catalogue.Query, of output.Log, limit int, take func(*output.Reject) error,
) error {
	topic := of.Topic(q.ID)
	if _, exists := f.config.Topics.Topic(topic); !exists {
		return nil
	}
	p, err := f.config.Topics.Partition(topic, 0)
	if fault.KindOf(err) == fault.NotFound { // the log is being created or deleted
		return nil
	} else if err != nil {
		return fmt.Errorf("find the end of the %s log of query %q: %w", of, q.Name, err)
	}
	for at := max(p.First, p.Next-log.Offset(limit)); at < p.Next; {
		rows, err := results.ReadLog(f.config.Topics, topic, at, int(p.Next-at))
		if err != nil {
			return fmt.Errorf("read the %s log of query %q: %w", of, q.Name, err)
		}
		if len(rows.Rows) == 0 {
			break
		}
		for _, row := range rows.Rows {
			var r output.Reject
			if err := json.Unmarshal(row, &r); err != nil {
				return fmt.Errorf("decode the %s log of query %q: %w", of, q.Name, err)
			}
			if err := take(&r); err != nil {
				return err
			}
		}
		at = rows.Next
	}
	return nil
}
