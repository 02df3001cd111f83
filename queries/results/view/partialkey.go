package view

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"leat/codecs"
	"leat/queries/relation"
	"leat/queries/stored/catalogue"
)

// A lookup may leave out the parts of a key that the others imply, see relation.Column.Implied.

// essentialParts returns the indexes of the parts that are not implied.
func essentialParts(identity []relation.Column) (parts []int) {
	for i, c := range identity {
		if !c.Implied {
			parts = append(parts, i)
		}
	}
	return parts
}

// isPartialKey reports whether a lookup with count parts leaves out the implied ones.
func isPartialKey(identity []relation.Column, count int) bool {
	return count > 0 && count < len(identity) && count == len(essentialParts(identity))
}

// partsOf returns the canonical key for some parts of a group. It ends where the group has been shortened.
func partsOf(group []byte, parts []int) (key []byte) {
	for i := 0; len(group) > 0; i++ {
		_, rest, err := codecs.DecodeKey(group)
		if err != nil {
			break
		}
		if slices.Contains(parts, i) {
			key = append(key, group[:len(group)-len(rest)]...)
		}
		group = rest
	}
	return key
}

// partialKeys is like groupsFor for the essential parts of a key.
func (v *Views) partialKeys(ctx context.Context, q *catalogue.Query, texts []string) (keys [][]byte, _ error) {
	all, err := v.keyTypes(ctx, q)
	if err != nil {
		return nil, err
	}
	var columns []relation.Column
	var types []*codecs.Type
	for _, i := range essentialParts(q.Parsed.Identity()) {
		columns, types = append(columns, q.Parsed.Identity()[i]), append(types, all[i])
	}
	for _, spelling := range spellings(columns, texts) {
		more, err := groupKeys(spelling, types)
		if err != nil {
			return nil, err
		}
		keys = append(keys, more...)
	}
	return keys, nil
}

// findByPartialKey is like find. If several rows match, it asks for the whole key.
func (v *Views) findByPartialKey(
	ctx context.Context, q *catalogue.Query, texts []string,
) (row []byte, empty bool, _ error) {
	keys, err := v.partialKeys(ctx, q, texts)
	if err != nil {
		return nil, false, err
	}
	var by ordering // the order of the groups will do if they begin with the parts
	if parts := essentialParts(q.Parsed.Identity()); parts[len(parts)-1] >= len(parts) {
		by = ordering{sortKey: sortKey{Path: []string{"(key)"}}, KeyParts: parts}
	}
	rows, err := v.rows(ctx, q, request{by: by})
	if err != nil {
		return nil, false, err
	}
	for i := 0; i < len(keys) && row == nil; i++ {
		prefix := rows.table.latestKey(keys[i])
		if by.KeyParts != nil {
			prefix = append(rows.table.prefix(rows.index.Space), keys[i]...)
		}
		for r := range scanPrefix(rows.cursor, prefix, nil) {
			if rows.copy.hasDropped(r.at) {
				continue
			}
			if row != nil {
				return nil, false, cmp.Or(rows.Close(), viewable(q.Parsed, len(texts), false))
			}
			row = bytes.Clone(r.row)
		}
	}
	empty = row == nil && rows.isEmpty()
	return row, empty, rows.Close()
}
