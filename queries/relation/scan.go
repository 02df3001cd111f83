package relation

// Scan reads the records of a topic, or the results of another query. It has no input.
type Scan struct {
	Record Column
	// Members are those of each record; nil if they are not known.
	Members []string
	// Table makes each record replace or delete the row with its Key.
	Table bool
	// Key has fields of Record, or columns that are computed from them. A stream has one only if its records are the
	// final rows of groups.
	Key                 []Column
	NullableKey, OneRow bool
}

func (s Scan) derive([]*Node) Properties {
	p := Properties{Columns: recordWith(s.Record, s.Members), Key: s.Key, NullableKey: s.NullableKey, OneRow: s.OneRow}
	if s.Table {
		p.Changes, p.Order, p.Consolidated = Retract, Unordered, true
	}
	return p
}

// recordWith returns the columns of a row that is a record. members is nil if they are not known.
func recordWith(record Column, members []string) []Column {
	record.Hidden = members != nil
	columns := []Column{record}
	for _, name := range members {
		columns = append(columns, NewColumn(name).of(record))
	}
	return columns
}
