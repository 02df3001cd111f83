package formats

import (
	"context"
	"fmt"

	"leat/codecs"
	"leat/internal/fault"
)

// topicSubject returns the subject for the values or the keys of the spec's topic.
func topicSubject(spec codecs.FormatSpec) string {
	if spec.Keys {
		return spec.Topic + keySuffix
	}
	return spec.Topic + "-value"
}

// keyed selects the schema of a sink's keys. The schema ID is part of each key, and so decides its partition and which
// records it replaces. The version that the sink had before is therefore preferred, and then the newest one, even if
// they take only some keys.
func (f *rowFormat) keyed(ctx context.Context, key *codecs.Type) error {
	versions := []string{"latest"}
	if f.spec.Hints != nil {
		if before := parsePin(f.spec.Hints.Previous()); before.subject == f.subjectName() {
			versions = []string{before.number, "latest"}
		}
	}
	for _, version := range versions {
		old := &rowFormat{format: &format{library: f.library}, spec: f.spec}
		old.spec.Schema = f.subjectName() + ":" + version
		err := old.existing(key)
		if fault.Retryable(err) {
			return err
		}
		if err != nil || old.takes(key, false) != nil {
			continue
		}
		f.format, f.inferred = old.format, old.inferred
		if why := f.takesAll(key); why != nil {
			f.notice = fmt.Sprintf("the keys keep the %s, and rows whose key does not fit it are skipped: %v", f.text, why)
		}
		return nil
	}
	return f.made(ctx, key)
}
