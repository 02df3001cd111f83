package postgres

import (
	"maps"
	"slices"
	"strings"

	"leat/connectors/sources/postgres/catalog"
	"leat/connectors/sources/postgres/introspect"
	"leat/connectors/sources/postgres/pgsql"
)

// Release 0.4 compares shape.Identity and shape.Labels. It does not know shape.Versions, and drops that field when it
// stores a shape.

// upgradeShape adds Versions to a shape that release 0.4 has stored. It uses the observed versions, except where the
// stored identity or labels differ from them. It returns the reason for a copy, or "".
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
	} else if s.Identity.Files != o.Identity.Files { // the old file is not known, so only a TRUNCATE can explain it
		v.Files[s.OID] = introspect.File{Toast: v.Files[s.OID].Toast}
	}
	s.Versions = &v
	t.describe(nil)
	return ""
}

// keepIdentity updates Identity and Labels in case a node with release 0.4 takes over, and reports whether they have
// changed. That release would mistake a partial copy for a full one. So the identity is cleared during a partial copy,
// which makes such a node start a full one.
func (t *table) keepIdentity(o catalog.Observed) (changed bool) {
	s, identity := &t.detail.Shape, o.Identity
	if t.hasQueuedCopy() || t.isPartlyCopied() {
		identity = introspect.Identity{}
	}
	changed = s.Identity != identity || !slices.Equal(s.Labels, o.Labels)
	s.Identity, s.Labels = identity, o.Labels
	return changed
}
