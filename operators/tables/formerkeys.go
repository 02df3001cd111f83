package tables

import (
	"bytes"

	"leat/codecs"
)

// The topic of a source also has records from times when its table had another key, or another type in a column of the
// key. Whatever their rows are, only the newest record of each record key counts, and the copy that follows such a
// change writes or deletes every record key. The functions in this file keep the older rows from outliving that copy.

// hasFormerKey reports whether the row in p.values cannot be one of the table with the present key.
func (p *parser) hasFormerKey() bool {
	for i, kinds := range p.KeyKinds {
		switch v := p.values[p.Keys[i]]; {
		case kinds.Has(codecs.Object): // a JSON document may be any value
		case v.IsNull():
			return true
		case v.Kind != codecs.String:
			if kinds.Has(codecs.String) {
				return true
			}
		case kinds&codecs.Kinds(codecs.Bool, codecs.Int) != 0:
			return true
		case kinds&codecs.Kinds(codecs.Float, codecs.Decimal) != 0 && !isNumberAsText(v.Str):
			return true
		}
	}
	return false
}

// isNumberAsText reports whether a source may have written a text for a value of a numeric column. It does that for a
// value that is not finite, and for one with more than 308 digits.
func isNumberAsText(text string) bool {
	return text == "NaN" || text == "Infinity" || text == "-Infinity" || len(text) > 308
}

// dropFormerRows deletes the other rows that were written with the key of a record. alias is that of its row t.key. If
// both rows have an alias, takeAlias does this.
func (t *Table) dropFormerRows(r *record, alias []byte) {
	var former []version
	if len(alias) > 0 {
		keys, _ := t.keysFor(r.key)
		for _, key := range keys {
			if v, _ := t.lookup(key); len(v.alias) == 0 {
				former = append(former, v)
			}
		}
	} else if t.aliases.Len() > 0 {
		former = t.withAlias(r.nameOf())
	}
	for _, v := range former {
		if t.exists(&v) && !bytes.Equal(v.key, t.key) {
			t.newest(v.key, r.tombstone())
		}
	}
}
