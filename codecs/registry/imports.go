package registry

import (
	"context"
	"slices"

	"leat/internal/fault"
)

// Imported is a schema that is sent together with a draft that needs it. It has the type of the draft, and becomes a
// version of the subject "{subject of the draft}/{Name}". So the token that covers the draft covers its imports, and
// unrelated files with the same name do not meet.
type Imported struct {
	Name  string // as in Reference
	Text  string
	Needs []string // the names of earlier imports that it refers to
}

// prepareWithImports is like prepare, but first adds the new imports of the draft to the session. reasons say why they
// are not compatible with their earlier versions, by the level of the draft's subject.
func (s *session) prepareWithImports(
	ctx context.Context, r *Registry, subject string, d Draft,
) (prepared *draft, reasons []string, err error) {
	versions := map[string]int{}
	references := func(names []string) (list []Reference) {
		for _, name := range names {
			list = append(list, Reference{Name: name, Subject: subject + "/" + name, Version: versions[name]})
		}
		return list
	}
	for _, i := range d.Imports {
		if ctx.Err() != nil {
			return nil, nil, fault.New(fault.Unavailable, codeOverloaded, "Compiling the imports timed out. Try again.")
		}
		imported := Draft{Type: d.Type, Text: i.Text, References: references(i.Needs), Reads: d.Reads, Copied: d.Copied}
		number, more, err := s.addImport(ctx, r, subject, i.Name, imported)
		if f := fault.As(err); f != nil {
			err = fault.New(f.Kind, f.Code, "The import %q: %s", fault.Clip(i.Name, 80), f.Message)
		}
		if err != nil {
			return nil, nil, err
		}
		versions[i.Name] = number
		reasons = append(reasons, more...)
	}
	if d.Needs != nil {
		d.References = slices.Concat(d.References, references(d.Needs))
	}
	prepared, err = s.prepare(r, d)
	return prepared, reasons, err
}

// addImport returns the version that has an import of the subject importer, and adds it if there is none.
func (s *session) addImport(
	ctx context.Context, r *Registry, importer, name string, d Draft,
) (number int, reasons []string, err error) {
	subject := importer + "/" + name
	if err := CheckSubject(subject); err != nil {
		return 0, nil, err
	}
	prepared, err := s.prepare(r, d)
	if err != nil {
		return 0, nil, err
	}
	record, err := s.subject(subject)
	if err != nil {
		return 0, nil, err
	}
	alike, err := s.alike(prepared)
	if err != nil {
		return 0, nil, err
	}
	if v, found := alike.version(slices.Values(record.live(false)), func(versionRecord) bool { return true }); found {
		return v.Number, nil, nil
	}
	if err := checkFlaw(prepared, alike); err != nil {
		return 0, nil, err
	}
	main, err := s.subject(importer)
	if err != nil {
		return 0, nil, err
	}
	level, err := levels.effective(s, importer)
	if err == nil && !d.Copied && len(main.live(false)) > 0 { // a deleted subject starts afresh, and so do its imports
		reasons, err = s.compare(ctx, r, prepared, level, record.live(false))
	}
	if err != nil {
		return 0, nil, err
	}
	v, err := s.add(r, subject, &record, prepared)
	return v.Number, reasons, err
}

// checkImportModes returns an error if the session has added an import to a subject that is not in the mode READWRITE.
func (s *session) checkImportModes(importer string, imports []Imported) error {
	for _, i := range imports {
		subject := importer + "/" + i.Name
		if s.puts[subjectPrefix+subject] == nil {
			continue
		}
		for _, name := range []string{importer, subject} {
			mode, err := s.effectiveMode(name)
			if err != nil {
				return err
			}
			if mode != ReadWrite {
				return errNotPermitted("Subject %s is in the mode %s, in which imports cannot be added", name, mode)
			}
		}
	}
	return nil
}
