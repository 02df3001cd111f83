package postgres

import (
	"maps"
	"slices"
	"strings"

	"leat/connectors/sources/postgres/introspect"
	"leat/connectors/sources/postgres/pgsql"
)

// upgradeShape fills in shape.Versions for a table that release 0.4 has stored. It takes the versions last read from
// the catalogs, except where the stored Identity or Labels show an older state. If the table needs a copy, it returns
// the reason, and otherwise "".
func (t *table) upgradeShape() string {
	s, o := &t.detail.Shape, &t.seen
	gone := func(label string) bool {
		_, found := slices.BinarySearch(o.Labels, label)
		return !found
	}
	switch {
	case slices.ContainsFunc(s.Labels, gone):
		return typesChanged
	case s.Identity.Table == o.Identity.Table || o.Identity.Extends(s.Identity):
	case s.Partitioned && s.Identity.Root == o.Identity.Root:
		return partitionsChanged
	default:
		return membershipChanged
	}
	v := o.Versions
	v.Types, v.Files = map[uint32]uint32{}, maps.Clone(v.Files)
	for _, word := range s.Labels {
		oid, _, _ := strings.Cut(word, ":")
		if version, exists := o.Versions.Types[uint32(pgsql.ParseInt(oid))]; exists {
			v.Types[uint32(pgsql.ParseInt(oid))] = version
		}
	}
	if s.Partitioned {
		nodes := s.Identity.Nodes()
		maps.DeleteFunc(v.Files, func(oid uint32, _ introspect.File) bool { _, had := nodes[oid]; return !had })
		for oid, f := range v.Files {
			f.Node = nodes[oid]
			v.Files[oid] = f
		}
	} else if s.Identity.Files != o.Identity.Files { // a new data file; only a TRUNCATE can explain it
		v.Files[s.OID] = introspect.File{Toast: v.Files[s.OID].Toast}
	}
	s.Versions = &v
	t.describe(nil)
	return ""
}
