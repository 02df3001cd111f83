package feeds

import (
	"slices"

	"leat/codecs"
)

// projection is the set of members that are decoded for a chunk: all that some readers need. Only readers may change.
type projection struct {
	paths   []codecs.Path
	columns map[string]int // by the ID of the path
	headers bool           // headers are needed, too
	keys    bool           // record keys as well
	readers []*Reader      // that need exactly this
}

// maxProjections limits the projections that a feed remembers to reuse their decoders.
const maxProjections = 4

func namesOf(paths []codecs.Path) []string {
	names := make([]string, len(paths))
	for i, p := range paths {
		names[i] = p.ID()
	}
	return names
}

// projectionFor returns the projection that some readers need together.
func (f *feed) projectionFor(readers []*Reader) *projection {
	known := slices.IndexFunc(f.projections, func(p *projection) bool { return slices.Equal(p.readers, readers) })
	if known >= 0 {
		return f.projections[known]
	}
	p := &projection{columns: map[string]int{}, readers: slices.Clone(readers)}
	for _, r := range readers {
		p.headers, p.keys = p.headers || r.Source.ReadsHeaders(), p.keys || r.Source.ReadsKeys()
		for i, name := range r.names {
			if _, found := p.columns[name]; !found {
				p.columns[name] = len(p.paths)
				p.paths = append(p.paths, r.Source.DecodedPaths()[i])
			}
		}
	}
	for _, same := range f.projections {
		if len(same.paths) == len(p.paths) && same.headers == p.headers && same.keys == p.keys &&
			same.columnsOf(namesOf(p.paths)) != nil {
			same.readers = p.readers
			return same
		}
	}
	f.projections = slices.Insert(f.projections, 0, p)
	f.projections = f.projections[:min(len(f.projections), maxProjections)]
	return p
}

// columnsOf returns the columns of some paths; nil if one of them is missing.
func (p *projection) columnsOf(names []string) []int {
	columns := make([]int, len(names))
	for i, name := range names {
		column, found := p.columns[name]
		if !found {
			return nil
		}
		columns[i] = column
	}
	return columns
}
