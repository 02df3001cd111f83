package spec

import "leat/codecs"

// storedRow is the stored form of the type of the rows that a query reads.
type storedRow struct {
	Nodes codecs.StoredType `json:"row"`
	// Declared has the codecs.Type.Declared of the members that have one, by their names. It is not a part of Nodes,
	// because checkpoints have a hash of those, which must not change when a query learns its declared types.
	Declared map[string]string `json:"declared,omitempty"`
	// Annotations has those of Nodes by their positions, and is separate for the same reason.
	Annotations map[int]codecs.Annotation `json:"annotations,omitempty"`
}

// AsStored returns a copy of the type of rows that has only what a Writer stores.
func AsStored(row *codecs.Type) *codecs.Type { return storeRow(row).rowType() }

func storeRow(row *codecs.Type) storedRow {
	stored := storedRow{Declared: map[string]string{}}
	stored.Nodes, stored.Annotations = row.StoredWithAnnotations()
	for _, f := range row.Fields {
		if f.Type.Declared != "" {
			stored.Declared[f.Name] = f.Type.Declared
		}
	}
	return stored
}

// rowType reverses storeRow. Members that share a node have had the same declared type, so they can still share it.
func (s storedRow) rowType() *codecs.Type {
	row := s.Nodes.TypeWithAnnotations(s.Annotations)
	for _, f := range row.Fields {
		f.Type.Declared = s.Declared[f.Name]
	}
	return row
}
