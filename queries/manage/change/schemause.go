package change

import (
	"context"
	"slices"
	"time"

	"leat/codecs"
	"leat/codecs/registry"
	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/stored/authz"
)

// schemaSearchTime is how long CheckSchemaDeletion reads records.
const schemaSearchTime = 5 * time.Second

// recordsWithSchema describes a topic whose records may need the schemas with some IDs, or returns nil.
//
// A topic that cannot be read in time counts as one, with an exception. A subject that is named after a topic is hardly
// used in others, and a cluster may have too many records to rule that out. So the search of those may end early.
func (s *Service) recordsWithSchema(ctx context.Context, subject string, ids []int) []string {
	ctx, cancel := context.WithTimeout(ctx, schemaSearchTime)
	defer cancel()
	hasID := func(data []byte) bool {
		id, _, ok := codecs.CutConfluent(data)
		return ok && slices.Contains(ids, int(id))
	}
	own, topics := registry.Topic(subject), s.topics.ListTopics()
	if at := slices.IndexFunc(topics, func(t bus.Topic) bool { return t.Name == own }); at > 0 {
		topics[0], topics[at] = topics[at], topics[0]
	}
	for _, t := range topics {
		topic := describeDependent("topic", t.Name, authz.CheckTable(ctx, t.Name))
		switch found, err := s.hasRecord(ctx, t, hasID); {
		case found:
			return []string{"records of " + topic + " could no longer be read"}
		case err == nil || fault.KindOf(err) == fault.NotFound: // the topic has just been deleted
		case ctx.Err() != nil && own != subject && t.Name != own:
			return nil
		default:
			return []string{"records of " + topic + " may need it, and could not all be checked"}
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
			frames, at, err := output.ReadRemaining(s.topics, s.topics, t.Name, p, from, output.ReadBytes, buf)
			if err != nil {
				return false, err
			}
			cursor := frames.Records(at)
			for r, ok := cursor.Next(); ok; r, ok = cursor.Next() {
				if is(r.Value) || is(r.Key) {
					return true, nil
				}
			}
			if err := cursor.Err(); err != nil {
				return false, err
			}
			if frames.Next() <= from {
				break
			}
			from, buf = frames.Next(), frames.Bytes()
		}
	}
	return false, nil
}
