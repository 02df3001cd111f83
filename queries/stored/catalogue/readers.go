package catalogue

import (
	"context"
	"slices"
	"time"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/sink"
)

// readerIndex has the readers of each query, by its name. It is immutable.
type readerIndex struct {
	sequence uint64 // version of the document sequenceKey
	stored   uint64 // storedSequence
	of       map[string][]*Query
}

// Readers returns the queries that read the results of a query, sorted by name. A query counts if its current version
// does, or the one that is being built.
func (c *Catalogue) Readers(name string) ([]*Query, error) {
	sequence, err := c.docs.Doc(bus.MetaShard, sequenceKey)
	if err != nil {
		return nil, err
	}
	stored := c.storedSequence()
	if known := c.readers.Load(); known != nil && known.sequence == sequence.Version && known.stored == stored {
		return known.of[name], nil
	}
	all, err := c.All()
	if all == nil && err != nil { // an entry that cannot be decoded does not run, so it reads nothing
		return nil, err
	}
	index := &readerIndex{sequence: sequence.Version, stored: stored, of: map[string][]*Query{}}
	for _, q := range all {
		for _, writer := range q.WriterNames() {
			index.of[writer] = append(index.of[writer], q)
		}
	}
	c.readers.Store(index)
	return index.of[name], nil
}

// storedSequence returns the Sequence below all overlays, or 0 if c is not one. An overlay hides that number once it
// has a change, but still shows the entries that change below it.
func (c *Catalogue) storedSequence() uint64 {
	if c.base == nil {
		return 0
	}
	for c.base != nil {
		c = c.base
	}
	return c.Sequence()
}

// WriterNames returns the names of the queries that the jobs of q read, sorted.
func (q *Query) WriterNames() (names []string) {
	for _, v := range q.Jobs() {
		names = append(names, v.Reads.Names()...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Dependents returns the queries that read a query, directly or through others, each after those that it reads.
func (c *Catalogue) Dependents(name string) ([]*Query, error) {
	readers, err := c.Readers(name)
	if err != nil {
		return nil, err
	}
	return c.withDependents(readers, map[string]bool{name: true})
}

// WithDependents returns those of some queries that exist, and their Dependents, each after those that it reads.
func (c *Catalogue) WithDependents(names []string) ([]*Query, error) {
	var list []*Query
	for _, name := range names {
		if q, err := c.Find(name); err == nil {
			list = append(list, q)
		} else if fault.KindOf(err) != fault.NotFound {
			return nil, err
		}
	}
	return c.withDependents(list, map[string]bool{})
}

func (c *Catalogue) withDependents(first []*Query, seen map[string]bool) (list []*Query, _ error) {
	var visit func(queries []*Query) error
	visit = func(queries []*Query) error {
		for _, q := range queries {
			if seen[q.Name] {
				continue
			}
			seen[q.Name] = true
			readers, err := c.Readers(q.Name)
			if err == nil {
				err = visit(readers)
			}
			if err != nil {
				return err
			}
			list = append(list, q)
		}
		return nil
	}
	err := visit(first)
	slices.Reverse(list)
	return list, err
}

// readerDigits returns the least plan.Plan.SinkDigits of the queries that depend on a query, or 0 if none has a limit.
// If it cannot tell at the moment, it returns 1, so that no value is rounded.
func (c *Catalogue) readerDigits(ctx context.Context, name string) (least int) {
	ctx, cancel := context.WithTimeout(ctx, time.Second) // for a schema that this node does not have yet
	defer cancel()
	dependents, err := c.Dependents(name)
	if err != nil {
		return 1
	}
	for _, q := range dependents {
		if !slices.ContainsFunc(q.Sinks, func(s sink.Sink) bool { return s.StoresDigits() }) {
			continue
		}
		switch p, err := c.Compile(ctx, q); {
		case fault.Retryable(err) || ctx.Err() != nil:
			return 1
		case err == nil && p.SinkDigits() > 0 && (least == 0 || p.SinkDigits() < least):
			least = p.SinkDigits()
		}
	}
	return least
}

// upstreamPaths returns plan.Plan.PathsIn of the queries that a version reads. If it cannot tell at the moment, it
// returns the whole row.
func (c *Catalogue) upstreamPaths(ctx context.Context, v *Query, topic string, streams bool) (paths []codecs.Path) {
	ctx, cancel := context.WithTimeout(ctx, time.Second) // for a schema that this node does not have yet
	defer cancel()
	for i := range v.Reads {
		if !slices.Contains(v.Reads[i].Topics, topic) {
			continue
		}
		writer, err := c.Find(v.Reads[i].Name)
		if err != nil {
			return []codecs.Path{{}}
		}
		p, err := c.Compile(ctx, writer)
		if err != nil {
			return []codecs.Path{{}}
		}
		paths = append(paths, p.PathsIn(topic, streams)...)
	}
	return paths
}

// Chain returns the names of queries, each of which reads the next, from one to another; nil if there is no such chain.
func (c *Catalogue) Chain(from, to string) []string {
	seen := map[string]bool{}
	var find func(name string) []string
	find = func(name string) []string {
		if name == to {
			return []string{to}
		}
		q, err := c.Find(name)
		if err != nil || seen[name] {
			return nil
		}
		seen[name] = true
		for _, writer := range q.WriterNames() {
			if rest := find(writer); rest != nil {
				return append([]string{name}, rest...)
			}
		}
		return nil
	}
	return find(from)
}

// Outdated returns the name of a query that a version reads and that has since been rebuilt or restarted; "" if there
// is none. Such a version gets no further rows, and has to be rebuilt.
func (c *Catalogue) Outdated(v *Query) (writer string, err error) {
	for i := range v.Reads {
		now, err := c.Find(v.Reads[i].Name)
		if err != nil && fault.KindOf(err) != fault.NotFound {
			return "", err
		}
		if err != nil || now.ID != v.Reads[i].ID {
			return v.Reads[i].Name, nil
		}
	}
	return "", nil
}
