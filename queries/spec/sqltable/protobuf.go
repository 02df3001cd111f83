package sqltable

import (
	"maps"

	"leat/codecs"
	"leat/queries/sql"
	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
)

// WithoutExtensions returns a resolver that sets Request.OmitsExtensions. r may be nil.
func WithoutExtensions(r Resolver) Resolver {
	switch r := r.(type) {
	case nil, *Pins:
		return r
	case planned:
		r.Resolver = WithoutExtensions(r.Resolver)
		return r
	}
	return ResolverFunc(func(request Request) (*Definition, error) {
		request.OmitsExtensions = true
		return r.Resolve(request)
	})
}

// OmitExtensions makes the catalog look its topics up again, without columns for Protobuf extensions. It returns false
// if none of them can have such columns.
func (c *Catalog) OmitExtensions() bool {
	before := len(c.entries)
	maps.DeleteFunc(c.entries, func(_ string, e *entry) bool { return e.found.Kind == Topic && e.found.Extensible })
	if len(c.entries) == before {
		return false
	}
	c.resolver = WithoutExtensions(c.resolver)
	return true
}

// JSONReads returns what the generated columns read within the jsonb of records that have a format.
func (d *Definition) JSONReads(format codecs.Format) (reads []sql.JSONRead) {
	for i := range d.Columns {
		if d.Columns[i].Generated == "" {
			continue
		}
		f, err := d.formulaOf(&d.Columns[i])
		if err != nil {
			continue // see CheckGenerated
		}
		types := map[scalar.ColumnID]*codecs.Type{}
		for id, path := range f.stored.paths() {
			types[scalar.ColumnID(id)], _ = format.TypeAt(path) // nil after an error
		}
		for call := range f.calls {
			types[scalar.ColumnID(len(f.stored.Columns)+call)] = codecs.UnknownType()
		}
		reads = logical.AppendJSONReads(reads, f.expr, types)
	}
	return reads
}
