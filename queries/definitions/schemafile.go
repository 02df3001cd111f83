package definitions

import (
	"context"
	"fmt"
	"strings"

	"leat/codecs/registry"
	"leat/codecs/schemafile"
	"leat/internal/fault"
	"leat/queries/manage/change"
)

// schemaSpec is the object of a file *.avsc or *.proto, which has the newest version of a subject. The subject keeps
// its compatibility level and its earlier versions.
type schemaSpec struct {
	subject string
	draft   registry.Draft
}

// readSchemas adds a step for each schema file that is directly in subjectFolder. Those in subfolders are only imports.
func (in *reader) readSchemas() {
	files := make([]schemafile.File, len(in.schemas))
	for i, f := range in.schemas {
		files[i] = schemafile.File{Name: strings.TrimPrefix(f.Path, subjectFolder+"/"), Content: []byte(f.Text)}
	}
	folder := schemafile.NewFolder(files)
	for i, f := range in.schemas {
		if strings.Contains(files[i].Name, "/") {
			continue
		}
		name := baseName(f)
		draft, err := folder.Link(files[i].Name)
		if err != nil && in.has(Subject, name) {
			in.problems = append(in.problems, problemOf(&step{file: f}, err))
			continue
		}
		in.add(&step{kind: Subject, name: name, file: f, text: f.Text, word: name, object: &schemaSpec{name, draft}})
	}
	for i, f := range in.schemas {
		if name := files[i].Name; strings.Contains(name, "/") && !folder.IsImported(name) {
			in.warn(fmt.Sprintf("file %q is left out, because no schema imports it; the file of a subject is directly in %s",
				fault.Clip(f.Path, 200), subjectFolder))
		}
	}
}

func (s *schemaSpec) show(ctx context.Context, at *site) (text string, _ error) {
	return at.showSubject(ctx, s.subject)
}

func (s *schemaSpec) apply(ctx context.Context, at *site) (result change.Redefined, _ error) {
	registered, err := at.register(ctx, s.subject, s.draft)
	if err != nil {
		return result, err
	}
	result.Warnings = registered.Warnings
	present, err := at.subjectFile(ctx, s.subject)
	result.Warnings = append(result.Warnings, present.newerThan(registered.Number)...)
	return result, err
}
