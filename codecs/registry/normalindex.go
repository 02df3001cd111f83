package registry

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"iter"
	"slices"
)

// The index of normal forms is used to find equal schemas with different notations. Schemas that are not in the index
// yet are added before the next lookup.

// indexBatch is the maximum number of schemas that are added to the index in one change.
const indexBatch = 200

// indexed says which schemas are in the index.
type indexed struct {
	To int `json:"to"` // all schemas up to this ID
}

func normalKey(t Type, normal string) string {
	h := sha256.New()
	h.Write([]byte(t))
	h.Write([]byte{0})
	h.Write([]byte(normal))
	return normalPrefix + hex.EncodeToString(h.Sum(nil))
}

// alike has the IDs of the schemas that are equal to a draft: in same those with the same identity, and in other those
// with a different notation.
type alike struct{ same, other []int }

// alike returns the schemas that are equal to a draft. Of those with a different notation, it leaves out schemas with
// references that the sender of the draft may not read.
func (s *session) alike(d *draft) (found alike, err error) {
	var same, spelt identity
	if _, err := s.load(hashPrefix+d.hash, &same); err != nil {
		return found, err
	}
	if _, err := s.load(d.normal, &spelt); err != nil {
		return found, err
	}
	found.same = same.IDs
	for _, id := range spelt.IDs {
		var old record
		there, err := s.load(idKey(id), &old)
		if err != nil {
			return found, err
		}
		// Earlier releases did not update the index when they deleted a schema.
		if there && !slices.Contains(same.IDs, id) && d.reads(old.References) {
			found.other = append(found.other, id)
		}
	}
	return found, nil
}

// all returns all IDs, those in same first.
func (a alike) all() []int { return slices.Concat(a.same, a.other) }

// version returns the first version in list for which fits is true and that has one of the schemas. Schemas in same
// take precedence over those in other.
func (a alike) version(list iter.Seq[versionRecord], fits func(versionRecord) bool) (versionRecord, bool) {
	for _, ids := range [][]int{a.same, a.other} {
		for v := range list {
			if slices.Contains(ids, v.ID) && fits(v) {
				return v, true
			}
		}
	}
	return versionRecord{}, false
}

// reads reports whether the sender of the draft may read all subjects in references.
func (d *draft) reads(references []Reference) bool {
	return d.Reads == nil || !slices.ContainsFunc(references, func(r Reference) bool { return !d.Reads(r.Subject) })
}

// index adds a schema to the index.
func (s *session) index(key string, id int) error {
	var spelt identity
	if _, err := s.load(key, &spelt); err != nil {
		return err
	}
	if !slices.Contains(spelt.IDs, id) {
		s.put(key, identity{IDs: append(slices.Clone(spelt.IDs), id)})
	}
	return nil
}

// unindex removes a schema from the index.
func (s *session) unindex(r *Registry, id int) error {
	form, err := s.form(r, id)
	if err != nil {
		return nil //nolint:nilerr // Schemas that cannot be parsed are not in the index.
	}
	schema, err := s.schema(r, id)
	if err != nil {
		return err
	}
	key := normalKey(schema.Type, form.normal(schema.References))
	var spelt identity
	if found, err := s.load(key, &spelt); err != nil || !found {
		return err
	}
	if rest := slices.DeleteFunc(slices.Clone(spelt.IDs), func(other int) bool { return other == id }); len(rest) > 0 {
		s.put(key, identity{IDs: rest})
	} else {
		s.drop(key)
	}
	return nil
}

// complete adds all missing schemas to the index.
func (r *Registry) complete(ctx context.Context) error {
	for {
		whole, err := local(r, func(s *session) (bool, error) {
			var done indexed
			_, err := s.load(indexedKey, &done)
			return done.To >= s.head.LastID, err
		})
		if err != nil || whole {
			return err
		}
		if err := r.change(ctx, func(s *session) error { return s.indexNext(r) }); err != nil {
			return fmt.Errorf("index the schemas: %w", err)
		}
	}
}

// indexNext adds the next batch of schemas to the index.
func (s *session) indexNext(r *Registry) error {
	var done indexed
	if _, err := s.load(indexedKey, &done); err != nil || done.To >= s.head.LastID {
		return err
	}
	page := s.page(idPrefix, idKey(done.To), indexBatch)
	done.To = s.head.LastID
	for i := range page {
		var id int
		if _, err := fmt.Sscanf(page[i].Key, idPrefix+"%d", &id); err != nil {
			return errCorrupt(page[i].Key, err)
		}
		if len(page) == indexBatch {
			done.To = id
		}
		form, err := s.form(r, id)
		if err != nil {
			continue // it cannot be parsed, so it has no normal form
		}
		schema, err := s.schema(r, id)
		if err != nil {
			return err
		}
		if err := s.index(normalKey(schema.Type, form.normal(schema.References)), id); err != nil {
			return err
		}
	}
	s.put(indexedKey, done)
	return nil
}
