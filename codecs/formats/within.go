package formats

import (
	"slices"
	"strings"

	"leat/codecs/registry"
	"leat/internal/fault"
	"leat/internal/iolock"
)

// Within returns a library that sees only the schemas of topics with one of the prefixes. nil means no limit.
func (l *Library) Within(prefixes []string) *Library {
	if prefixes == nil {
		return l
	}
	limited := &limitedSchemas{Registry: l.whole, prefixes: prefixes, foreign: map[int]bool{}}
	return &Library{registry: limited, whole: l.whole, cache: l.cache}
}

// limitedSchemas hides the schemas of topics without one of the prefixes, as if they were not registered.
type limitedSchemas struct {
	Registry
	prefixes []string

	mu      iolock.Mutex // held while the registry is read
	foreign map[int]bool // whether an ID is outside of the limit, cached for the registry's state
	state   uint64
}

func (l *limitedSchemas) has(subject string) bool {
	return slices.ContainsFunc(l.prefixes, func(p string) bool { return strings.HasPrefix(registry.Topic(subject), p) })
}

// ByID returns the schema with an ID, if a subject within the limit has it.
func (l *limitedSchemas) ByID(id int) (*registry.Schema, error) {
	switch foreign, err := l.isForeign(id); {
	case err != nil:
		return nil, err
	case foreign:
		return nil, fault.New(fault.NotFound, registry.CodeSchemaNotFound, "Schema %d not found", id)
	}
	return l.Registry.ByID(id)
}

// isForeign reports whether no subject within the limit has the ID. It is called for every record, so it caches results
// until the registry changes.
func (l *limitedSchemas) isForeign(id int) (bool, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if state, _ := l.Changed(); state != l.state {
		clear(l.foreign)
		l.state = state
	}
	foreign, known := l.foreign[id]
	if known {
		return foreign, nil
	}
	subjects, err := l.SubjectsOf(id)
	if err == nil {
		foreign = !slices.ContainsFunc(subjects, l.has)
		l.foreign[id] = foreign
	}
	return foreign, err
}

// At returns a version of a subject within the limit.
func (l *limitedSchemas) At(subject string, number int) (registry.Version, error) {
	if !l.has(subject) {
		return registry.Version{}, fault.New(fault.NotFound, registry.CodeSubjectNotFound, "Subject %q not found", subject)
	}
	return l.Registry.At(subject, number)
}

// Every lists the versions of a subject within the limit.
func (l *limitedSchemas) Every(subject string) ([]registry.Version, error) {
	if !l.has(subject) {
		return nil, nil
	}
	return l.Registry.Every(subject)
}
