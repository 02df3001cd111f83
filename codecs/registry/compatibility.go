package registry

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/internal/fault"
)

// maxReasons is the maximum number of reasons that one schema returns for another one.
const maxReasons = 100

// Check reports whether a draft is compatible with a version of a subject or, if number is 0, with the versions that
// the compatibility level of the subject demands. If it is not, reasons says why. If the subject has no versions and
// number is 0 or Latest, every draft is compatible.
//
// Errors are faults: NotFound, Unprocessable, and those of the documents.
func (r *Registry) Check(ctx context.Context, subject string, number int,
	d Draft) (ok bool, reasons []string, err error) {
	if err := CheckSubject(subject); err != nil {
		return false, nil, err
	}
	reasons, err = read(ctx, r, func(s *session) ([]string, error) {
		draft, ofImports, err := s.prepareWithImports(ctx, r, subject, d)
		if err != nil || len(ofImports) > 0 {
			return ofImports, err
		}
		alike, err := s.alike(draft)
		if err == nil {
			err = checkFlaw(draft, alike)
		}
		if err != nil {
			return nil, err
		}
		record, err := s.subject(subject)
		if err != nil {
			return nil, err
		}
		versions := record.live(false)
		level, err := levels.effective(s, subject)
		if err != nil {
			return nil, err
		}
		if number > 0 || number == Latest && len(versions) > 0 {
			v, err := s.versionOf(subject, number, false)
			if err != nil {
				return nil, err
			}
			versions = []versionRecord{v}
		}
		return s.compare(ctx, r, draft, level, versions)
	})
	return err == nil && len(reasons) == 0, reasons, err
}

// compare returns the reasons why a draft is not compatible with earlier versions. It starts with the latest version,
// and stops at the first one that is not compatible.
func (s *session) compare(ctx context.Context, r *Registry, d *draft, level Level,
	versions []versionRecord) ([]string, error) {
	if level == LevelNone {
		return nil, nil
	}
	if !level.transitive() && len(versions) > 0 {
		versions = versions[len(versions)-1:]
	}
	for _, v := range slices.Backward(versions) {
		if ctx.Err() != nil {
			return nil, fault.New(fault.Unavailable, codeOverloaded,
				"Comparing the schema with all versions timed out. Try again.")
		}
		old, err := s.schema(r, v.ID)
		if err != nil {
			return nil, err
		}
		var reasons []string
		if old.Type != d.Type {
			reasons = []string{fmt.Sprintf("{errorType:'SCHEMA_TYPE', description:'The new schema is of type %s and the old one of type %s'}", d.Type, old.Type)}
		} else {
			form, err := s.form(r, v.ID)
			if err != nil {
				return nil, err
			}
			if level.backward() {
				reasons = append(reasons, capped(d.parsed.reads(form, roles{"new", "old"}))...)
			}
			if level.forward() {
				reasons = append(reasons, capped(form.reads(d.parsed, roles{"old", "new"}))...)
			}
		}
		if len(reasons) > 0 {
			return append(reasons,
				fmt.Sprintf("{oldSchemaVersion: %d}", v.Number),
				fmt.Sprintf("{oldSchema: '%s'}", fault.Clip(old.Text, maxTextInMessage)),
				fmt.Sprintf("{compatibility: '%s'}", level)), nil
		}
	}
	return nil, nil
}

func capped(reasons []string) []string {
	if len(reasons) > maxReasons {
		return append(slices.Clip(reasons[:maxReasons]), fmt.Sprintf("and %d more", len(reasons)-maxReasons))
	}
	return reasons
}

func joined(reasons []string) string { return "[" + strings.Join(reasons, ", ") + "]" }
