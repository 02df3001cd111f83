package change

import (
	"context"
	"fmt"
	"slices"
	"time"

	"leat/codecs"
	"leat/codecs/registry"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/stored/authz"
)

// SchemaSearchTime is how long CheckSchemaDeletion reads records.
const SchemaSearchTime = 5 * time.Second

// recordsWithSchema describes a topic whose records cannot be read without the schemas with some IDs, or returns nil.
//
// The topic of the subject counts as one unless all its records can be read in time. Any other topic may use the IDs
// too, but a cluster may have too many records to rule that out. So these are searched only for the rest of the time.
func (s *Service) recordsWithSchema(ctx context.Context, subject string, ids []int) []string {
	ctx, cancel := context.WithTimeout(ctx, SchemaSearchTime)
	defer cancel()
	hasID := func(data []byte) bool {
		id, _, ok := codecs.CutConfluent(data)
		return ok && slices.Contains(ids, int(id))
	}
	own, exists := s.topics.Topic(registry.Topic(subject))
	if exists {
		switch found, err := s.hasRecord(ctx, own, hasID); {
		case err != nil:
			return []string{fmt.Sprintf("records of topic %q may need it, and could not all be checked: %v", own.Name, err)}
		case found:
			return []string{fmt.Sprintf("records of topic %q could no longer be read", own.Name)}
		}
	}
	for _, t := range s.topics.ListTopics() {
		if t.Name == own.Name {
			continue
		}
		if found, _ := s.hasRecord(ctx, t, hasID); found {
			topic := describeDependent("topic", t.Name, authz.CheckTable(ctx, t.Name))
			return []string{"records of " + topic + " could no longer be read"}
		}
	}
	return nil
}

// hasRecord reports whether a condition is true of the key or the value of any record of a topic.
func (s *Service) hasRecord(ctx context.Context, t bus.Topic, is func([]byte) bool) (bool, error) {
	if err := s.topics.Barrier(ctx, bus.MetaShard, t.Name); err != nil {
		return false, err
	}
	var buf []byte
	for p := range t.Partitions {
		bounds, err := s.topics.Partition(t.Name, p)
		if err != nil {
			return false, err
		}
		for from := bounds.First; from < bounds.Next; {
			if err := ctx.Err(); err != nil {
				return false, err
			}
			frames, err := s.topics.Read(t.Name, p, from, output.ReadBytes, buf)
			if err != nil {
				return false, err
			}
			cursor := frames.Records(from)
			for r, ok := cursor.Next(); ok; r, ok = cursor.Next() {
				if is(r.Value) || is(r.Key) {
					return true, nil
				}
			}
			if frames.Next() <= from {
				break
			}
			from, buf = frames.Next(), frames.Bytes()
		}
	}
	return false, nil
}
