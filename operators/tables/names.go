package tables

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"

	"leat/codecs"
	"leat/codecs/recordkey"
	"leat/operators"
)

// A deletion may have nothing but the key of its record, so a Table has to find rows by that. Mostly the key of the
// record spells the key of the row, as {"id":1} does if the key is the field id. Otherwise the row keeps the name of
// the record's key as its alias. That is so if the table's key is another unique column, for example.
//
// If the key of the table is fields, at most one row has a given alias: the newest. It is marked as shared if another
// row had the alias and still exists, because then the key of a record does not identify a row.
//
// If the key of the table is key(), the text of the record's key is the key of the row, and queries can read it. The
// row has an alias if that text differs from its name. A record then deletes the rows of all other spellings.

// aliasMark begins the key of a deleted row of which only the alias is known. No canonical key begins with it.
const aliasMark = 0xFE

// aliasFor returns the alias of the row p.key if a record writes it; nil if it needs none.
func (p *parser) aliasFor(r *record) []byte {
	switch {
	case !r.key.Exists() || p.FromRecordKey && !p.ByRecord:
		return nil
	case p.ByRecord:
		if r.isOwnName() {
			return nil
		}
	case len(p.KeyPaths) == 1 && r.key.IsPlain() && p.isWrittenAs(p.values[p.Keys[0]], r.key.Text()):
		return nil
	default:
		keys, fits := p.keysFor(r.key)
		for _, key := range keys {
			if bytes.Equal(key, p.key) {
				p.oddKeys = p.oddKeys || !fits
				return nil
			}
		}
	}
	if len(r.nameOf()) > operators.MaxKeyBytes {
		return nil
	}
	return r.nameOf()
}

// isOwnName reports whether the text of the record's key is the name of that key.
func (r *record) isOwnName() bool { return r.key.IsPlain() || string(r.nameOf()) == r.key.Text() }

// isWrittenAs reports whether a text or an integer is written as a text. That is a quick test for the usual keys.
func (p *parser) isWrittenAs(v codecs.Value, text string) bool {
	if v.Kind == codecs.Int {
		p.spelled = strconv.AppendInt(p.spelled[:0], v.Int(), 10)
		return string(p.spelled) == text
	}
	return v.Kind == codecs.String && v.Str == text
}

// keysFor returns the canonical keys of rows that the key of a record may spell, the likeliest first. They are valid
// until the next call. See recordkey.Key.AppendReadings for fits.
func (p *parser) keysFor(key recordkey.Key) (keys [][]byte, fits bool) {
	p.readings, fits = key.AppendReadings(p.readings[:0], p.KeyPaths)
	// A row with a key of bytes is found by its alias. An empty bytea has an empty name, which cannot be an alias.
	if len(p.KeyPaths) == 1 && key.Text() == `""` {
		p.readings = append(p.readings, codecs.BytesValue(""))
	}
	// In the table of a source, the text with its quotes is another key.
	if (p.OneReading || p.OfSource && !key.IsPlain()) && len(p.readings) > len(p.KeyPaths) {
		clear(p.readings[len(p.KeyPaths):])
		p.readings = p.readings[:len(p.KeyPaths)]
	}
	fits = fits || p.OneReading && key.HasMembers()
	p.spelled, p.spellings = p.spelled[:0], p.spellings[:0]
	for i := 0; i < len(p.readings); i += len(p.KeyPaths) {
		from := len(p.spelled)
		for part, v := range p.readings[i : i+len(p.KeyPaths)] {
			if p.KeyValue != nil {
				v = p.KeyValue(part, v)
			}
			p.spelled = codecs.AppendKey(p.spelled, v)
		}
		if len(p.spelled)-from <= operators.MaxKeyBytes {
			p.spellings = append(p.spellings, p.spelled[from:])
		}
	}
	clear(p.readings)
	return p.spellings, fits
}

// withAlias returns the rows that have an alias. They may be deleted.
func (t *Table) withAlias(alias []byte) (all []version) {
	if len(alias) > 0 && t.aliases.Len() > 0 {
		for key := range t.aliases.Scan(alias, nil) {
			v, _ := t.lookup(key)
			all = append(all, v)
		}
	}
	return all
}

// exists reports whether a version is a row that is neither deleted nor truncated.
func (t *Table) exists(v *version) bool { return len(v.cells) > 0 && !t.isTruncated(v) }

// mayBe reports whether a row may be the one that a record is about: it does not have the alias of another record.
func (t *Table) mayBe(r *record, v *version) bool {
	return len(v.alias) == 0 || !r.key.Exists() || bytes.Equal(v.alias, r.nameOf())
}

// spellingsOf returns the rows that a table by key() has for the name of a record key, in any spelling.
func (t *Table) spellingsOf(name []byte) []version {
	all := t.withAlias(name)
	if v, known := t.lookup(codecs.AppendKey(nil, codecs.StringValue(string(name)))); known && len(v.alias) == 0 {
		all = append(all, v)
	}
	return all
}

// dropOtherSpellings deletes the rows of a table by key() whose keys are equal to t.key by value. It returns false, and
// does nothing, if one of them is newer than the record.
func (t *Table) dropOtherSpellings(r *record) (newest bool) {
	if t.aliases.Len() == 0 && r.isOwnName() {
		return true
	}
	others := t.spellingsOf(r.nameOf())
	for _, v := range others {
		if r.place.before(v.place) {
			return false
		}
	}
	for _, v := range others {
		if len(v.cells) > 0 && !bytes.Equal(v.key, t.key) {
			t.newest(v.key, version{place: r.place, alias: v.alias})
		}
	}
	return true
}

// spelledAs returns the existing row whose last record had a key; a version without cells if there is none.
func (t *Table) spelledAs(key recordkey.Key) version {
	var all []version
	if t.ByRecord {
		all = t.spellingsOf(key.AppendName(nil))
	} else {
		all = t.withAlias(key.AppendName(nil))
		keys, _ := t.keysFor(key)
		for _, key := range keys {
			if v, _ := t.lookup(key); len(v.alias) == 0 {
				all = append(all, v)
			}
		}
	}
	for _, v := range all {
		if t.exists(&v) && !v.shared {
			return v
		}
	}
	return version{}
}

// takeAlias takes the alias of a new version of the row t.key away from the row that has it. An update deletes that
// row, because it has changed the key. So does an insertion that the connector repeats, because the later changes of
// the row will be repeated too.
func (t *Table) takeAlias(r *record, v *version) {
	for _, old := range t.withAlias(v.alias) {
		if v.place.before(old.place) { // from another partition, or the partition is being read again
			if len(old.cells) == 0 && !old.shared {
				v.cells = nil
			}
			v.alias = nil
			return
		}
		if (r.kind == update || v.commit.Before(old.commit)) && !old.shared {
			t.put(old.key, &old, r.tombstone())
			continue
		}
		if t.exists(&old) && t.Flat && r.key.HasMembers() {
			t.warnings.add(fmt.Sprintf(sharedRecordKey, t.Topic))
		}
		v.shared = old.shared || t.exists(&old)
		plain := old
		plain.alias, plain.shared = nil, false
		t.set(old.key, &old, &plain)
	}
}

// deletedBy returns the row that a record deletes, which may be deleted already. t.before is the key that the record
// has in its value, if any. That is not always right: in the row before a deletion, Postgres has only the primary key,
// and Debezium fills other columns with "" or 0.
func (t *Table) deletedBy(r *record) (v version, known bool) {
	if v, known := t.lookup(t.before); known && t.mayBe(r, &v) {
		if len(v.cells) > 0 || len(v.alias) > 0 || t.aliased == 0 {
			return v, true
		}
	}
	for _, found := range t.withAlias(r.nameOf()) {
		switch {
		case len(found.cells) > 0 && (!found.shared || r.kind == deletion):
			return found, true
		case len(found.cells) == 0 && found.key[0] != aliasMark:
			v, known = found, true
		}
	}
	// Without an envelope, the records of a row may have any key, as long as its tombstone record has that of the row.
	anyAlias := t.Op < 0 && !t.OfSource && !r.key.HasMembers() && !r.key.IsAmbiguous() && !known
	keys, _ := t.keysFor(r.key)
	for _, key := range keys {
		switch found, is := t.lookup(key); {
		case len(found.cells) > 0 && (len(found.alias) == 0 || anyAlias):
			return found, true
		case is && len(found.cells) == 0 && len(found.alias) == 0 && !known && r.kind == tombstoneRecord && t.Op >= 0:
			// The deletion before this tombstone record has found the row.
			v, known = found, true
		}
	}
	return v, known
}

// isFiller reports whether a column in t.values has what Debezium writes for a value that the database has not logged.
func (t *Table) isFiller(column int) bool {
	v := t.values[column].WithoutDetail()
	return v.Num == 0 && v.Str == "" || v.IsNumber() && v.AsFloat() == 0
}

// deleteUnknown applies the deletion of a row that the table does not have. That is usual after compaction. Another
// partition may still have an older record of the row.
func (t *Table) deleteUnknown(r *record) (reason string) {
	keys, fits := t.keysFor(r.key)
	fits = fits || t.oddKeys || len(t.before) > 0 && !slices.ContainsFunc(t.Before, t.isFiller)
	isShared := func(v version) bool { return v.shared }
	switch {
	case t.OfSource || t.existing == t.aliased:
	case !fits || slices.ContainsFunc(t.withAlias(r.nameOf()), isShared):
		return unmatchedDeletion
	case t.aliased > 0:
		t.warnings.add(fmt.Sprintf(doubtfulDeletion, t.Topic))
	}
	if t.Partitions == 1 {
		return ""
	}
	if len(t.before) > 0 {
		keys = append(keys, t.before)
	}
	for _, key := range keys {
		if v, _ := t.lookup(key); len(v.cells) == 0 && len(v.alias) == 0 {
			t.newest(key, r.tombstone())
		}
	}
	name := r.nameOf()
	if all := t.withAlias(name); len(name) > 0 && len(name) <= operators.MaxKeyBytes &&
		(all == nil || all[0].key[0] == aliasMark) {
		t.newest(append([]byte{aliasMark}, name...), version{place: r.place, alias: name})
	}
	return ""
}
