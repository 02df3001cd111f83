package tables

import "bytes"

// Releases up to 0.6 named the key of a record by its decoded value alone, with long numbers rounded. A row that
// stems from such a table may have that loose name as its alias. The present name cannot be derived from it, because
// the key itself is not stored. So the alias is converted when the next record of that key is read.

// convertAlias gives the rows that have the loose name of a record's key its present name.
func (t *Table) convertAlias(r *record) {
	if t.looseBefore == 0 || t.ByRecord || t.aliases.Len() == 0 || !r.key.Exists() || r.key.IsPlain() {
		return
	}
	loose := t.reader.keys.Read(r.RecordKeys[r.row]).AppendValueName(nil)
	if bytes.Equal(loose, r.nameOf()) {
		return
	}
	for _, old := range t.withAlias(loose) {
		if old.place.t < t.looseBefore {
			v := old
			v.alias = r.nameOf()
			t.set(old.key, &old, &v)
		}
	}
}
