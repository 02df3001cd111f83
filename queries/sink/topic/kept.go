package topic

import (
	"context"
	"errors"
	"fmt"

	"leat/codecs"
)

// KeySchemas is implemented by Formats that have a registry.
type KeySchemas interface {
	// CopyKeySchemas registers the schemas of the keys of one topic for another one. It is idempotent.
	CopyKeySchemas(ctx context.Context, from, to string) (refusals []error, _ error)
}

// maxKeyIDs limits writer.keyIDs, because binary keys may look like the frames of any number of schemas.
const maxKeyIDs = 1024

// noteFrame notes whether a kept key has a schema ID that the writer has not seen.
func (t *writer) noteFrame(key []byte) {
	id, _, framed := codecs.CutConfluent(key)
	if !framed || t.keyIDs[id] {
		return
	}
	if t.keyIDs == nil || len(t.keyIDs) == maxKeyIDs {
		t.keyIDs = map[uint32]bool{}
	}
	t.keyIDs[id], t.newKeyID = true, true
}

// copyKeySchemas is called before kept keys are appended, so that readers find their schemas under the topic's subject.
func (t *writer) copyKeySchemas(ctx context.Context) error {
	schemas, has := t.Formats.(KeySchemas)
	if !has || !t.newKeyID {
		return nil
	}
	if t.keyRefusals == nil {
		t.keyRefusals = map[string]int{}
	}
	for _, from := range t.Sink.KeyTopics {
		refusals, err := schemas.CopyKeySchemas(ctx, from, t.Sink.Topic)
		if err != nil {
			return fmt.Errorf("register the schemas of the keys of topic %q: %w", t.Sink.Topic, err)
		}
		if len(refusals) > t.keyRefusals[from] && t.Logger != nil {
			t.keyRefusals[from] = len(refusals)
			t.Logger.Warn("the registry refuses key schemas for the topic of a sink", "query", t.Name,
				"topic", t.Sink.Topic, "error", errors.Join(refusals...))
		}
	}
	t.newKeyID = false
	return nil
}
