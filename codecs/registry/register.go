package registry

import (
	"context"
	"fmt"
	"slices"

	"leat/internal/fault"
)

// Register registers a draft as a new version of a subject, and returns the version. If an existing version that is not
// deleted has the same schema, it returns this version. So Register is idempotent.
//
// Errors are faults: Unprocessable, Conflict "incompatible_schema" with the reasons in its
// message, Exhausted "quota_exceeded", and those of the documents.
func (r *Registry) Register(ctx context.Context, subject string, d Draft) (Version, error) {
	if err := CheckSubject(subject); err != nil {
		return Version{}, err
	}
	if err := r.complete(ctx); err != nil {
		return Version{}, err
	}
	var done Version
	err := r.change(ctx, func(s *session) error {
		prepared, reasons, err := s.prepareWithImports(ctx, r, subject, d)
		if err != nil {
			return err
		}
		if err := s.checkImportModes(subject, d.Imports); err != nil {
			return err
		}
		if len(reasons) > 0 {
			return errIncompatible(subject, reasons)
		}
		done, err = s.register(ctx, r, subject, prepared)
		done.Warnings = prepared.parsed.warnings()
		return err
	})
	if err != nil {
		return Version{}, fmt.Errorf("register a schema for %q: %w", fault.Clip(subject, 80), err)
	}
	return done, nil
}

func (s *session) register(ctx context.Context, r *Registry, subject string, d *draft) (Version, error) {
	record, err := s.subject(subject)
	if err != nil {
		return Version{}, err
	}
	alike, err := s.alike(d)
	if err != nil {
		return Version{}, err
	}
	asked := func(v versionRecord) bool {
		return (d.ID == 0 || d.ID == v.ID) && (d.Version == 0 || d.Version == v.Number)
	}
	if v, found := alike.version(slices.Values(record.live(false)), asked); found {
		return s.full(r, subject, v)
	}
	mode, err := s.effectiveMode(subject)
	if err != nil {
		return Version{}, err
	}
	switch {
	case mode == ReadOnly || mode == ReadOnlyOverride:
		return Version{}, errNotPermitted("Subject %s is in read-only mode", subject)
	case mode == Import && d.ID == 0:
		return Version{}, errNotPermitted(`Subject %s is in import mode: send the schema with its "id"`, subject)
	case mode != Import && d.ID != 0:
		return Version{}, errNotPermitted(`Subject %s is not in import mode: send the schema without an "id"`, subject)
	case mode != Import && d.Version != 0 && d.Version != record.next():
		return Version{}, errInvalidSchema("Version %d does not follow the latest version, %d", d.Version, record.next()-1)
	case mode != Import && !d.Copied:
		if err := checkFlaw(d, alike); err != nil {
			return Version{}, err
		}
		if err := s.checkDraft(ctx, r, subject, d, &record); err != nil {
			return Version{}, err
		}
	}
	return s.add(r, subject, &record, d)
}

// checkFlaw returns an error if a draft has a flaw, unless it is registered already, under any subject.
func checkFlaw(d *draft, registered alike) error {
	if d.Copied || len(registered.all()) > 0 {
		return nil
	}
	if err := d.parsed.flaw(); err != nil {
		return errInvalidSchema("%w%s", err, otherLanguage(d.Type, d.Text))
	}
	return nil
}

// checkDraft returns an error if a draft is not compatible with the earlier versions.
func (s *session) checkDraft(ctx context.Context, r *Registry, subject string, d *draft, record *subjectRecord) error {
	level, err := levels.effective(s, subject)
	if err != nil {
		return err
	}
	reasons, err := s.compare(ctx, r, d, level, record.live(false))
	if err != nil || len(reasons) == 0 {
		return err
	}
	return errIncompatible(subject, reasons)
}

func errIncompatible(subject string, reasons []string) error {
	return fault.New(fault.Conflict, CodeIncompatible,
		"Schema being registered is incompatible with an earlier schema for subject %q, details: %s", subject,
		joined(reasons))
}

// add adds a new version to a subject, and the schema if it is new.
func (s *session) add(r *Registry, subject string, record *subjectRecord, d *draft) (Version, error) {
	number := d.Version
	if number == 0 {
		number = record.next()
	}
	switch at := record.find(number); {
	case at >= 0 && !record.Versions[at].Deleted:
		return Version{}, errNotPermitted("Overwriting version %d of subject %s is not permitted", number, subject)
	case at >= 0:
		if err := s.remove(r, subject, record, []versionRecord{record.Versions[at]}, true); err != nil {
			return Version{}, err
		}
	case len(record.Versions) >= r.limits.Versions:
		return Version{}, errQuota("Subject %s has %d versions, which is the limit; delete some permanently", subject,
			len(record.Versions))
	}
	if len(record.Versions) == 0 {
		if s.head.Subjects++; s.head.Subjects > r.limits.Subjects {
			return Version{}, errQuota("There are %d subjects, which is the limit; delete some permanently", r.limits.Subjects)
		}
	}
	alike, err := s.alike(d) // again, because remove may have removed some of them
	if err != nil {
		return Version{}, err
	}
	id, known, err := s.chooseID(d, alike.all())
	if err != nil {
		return Version{}, err
	}
	schema := &Schema{ID: id, Type: d.Type, Text: d.Text, References: d.References, Sources: d.sources}
	schema.FirstSubject = subject
	if known {
		if schema, err = s.schema(r, id); err != nil {
			return Version{}, err
		}
	} else {
		if s.head.Bytes += len(d.Text); s.head.Bytes > r.limits.TotalBytes {
			return Version{}, errQuota("The schemas take %d bytes in total, and the limit is %d; delete some permanently",
				s.head.Bytes, r.limits.TotalBytes)
		}
		if err := s.addSchema(id, subject, d); err != nil {
			return Version{}, err
		}
	}
	at, _ := slices.BinarySearchFunc(record.Versions, number, func(v versionRecord, n int) int { return v.Number - n })
	record.Versions = slices.Insert(record.Versions, at, versionRecord{Number: number, ID: id})
	s.put(subjectPrefix+subject, record)
	s.put(useKey(id, subject), struct{}{})
	return Version{Subject: subject, Number: number, Schema: schema}, nil
}

// chooseID returns the schema ID for a draft: that of an equal schema, the requested one, or the next one. known is
// true if a schema with this ID exists already.
func (s *session) chooseID(d *draft, alike []int) (id int, known bool, err error) {
	switch {
	case d.ID == 0 && len(alike) > 0:
		return alike[0], true, nil
	case d.ID == 0 && s.head.LastID >= maxID:
		return 0, false, errQuota("All schema ids are used up")
	case d.ID == 0:
		return s.head.LastID + 1, false, nil
	}
	if slices.Contains(alike, d.ID) {
		return d.ID, true, nil
	}
	if taken, err := s.load(idKey(d.ID), new(record)); taken || err != nil {
		return 0, false, errNotPermitted("Overwriting the schema with id %d is not permitted", d.ID)
	}
	return d.ID, false, nil
}

// addSchema adds a new schema.
func (s *session) addSchema(id int, subject string, d *draft) error {
	var same identity
	if _, err := s.load(hashPrefix+d.hash, &same); err != nil {
		return err
	}
	if err := s.index(d.normal, id); err != nil {
		return err
	}
	var done indexed
	if _, err := s.load(indexedKey, &done); err != nil {
		return err
	}
	complete := done.To >= s.head.LastID
	s.head.LastID = max(s.head.LastID, id)
	if complete {
		s.put(indexedKey, indexed{To: s.head.LastID})
	}
	s.put(idKey(id), record{Type: d.Type, Hash: d.hash, References: d.References, Text: d.Text, FirstSubject: subject})
	s.put(hashPrefix+d.hash, identity{IDs: append(slices.Clone(same.IDs), id)})
	for _, reference := range d.References {
		s.put(referrerKey(reference.Subject, reference.Version, id), struct{}{})
	}
	return nil
}

// Lookup returns the last version of a subject that has the same schema as a draft. It ignores deleted versions unless
// deletedToo is set.
//
// Errors are faults: NotFound "subject_not_found" and "schema_not_found",
// Unprocessable, and those of the documents.
func (r *Registry) Lookup(ctx context.Context, subject string, d Draft, deletedToo bool) (Version, error) {
	// If this fails because writes are not possible, Lookup may not find schemas with a different notation.
	_ = r.complete(ctx)
	return read(ctx, r, func(s *session) (Version, error) {
		record, err := s.subject(subject)
		if err != nil {
			return Version{}, err
		}
		list := record.live(deletedToo)
		if len(list) == 0 {
			return Version{}, errSubjectNotFound(subject)
		}
		draft, _, err := s.prepareWithImports(ctx, r, subject, d)
		if err != nil {
			return Version{}, err
		}
		alike, err := s.alike(draft)
		if err != nil {
			return Version{}, err
		}
		slices.Reverse(list)
		v, known := alike.version(slices.Values(list), func(versionRecord) bool { return true })
		if !known {
			return Version{}, errSchemaNotFound()
		}
		return s.full(r, subject, v)
	})
}

// full returns a version with its schema.
func (s *session) full(r *Registry, subject string, v versionRecord) (Version, error) {
	schema, err := s.schema(r, v.ID)
	return Version{Subject: subject, Number: v.Number, Deleted: v.Deleted, Schema: schema}, err
}
