package definitions

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"leat/codecs/registry"
	"leat/internal/fault"
)

// Release 0.6 read only files *.sql and *.json. A folder for it may have other files that are no valid definitions,
// such as a schema whose imports are in another repository. These files are optional: one that cannot be applied is
// left out with a warning, unless it edits an existing object.

// isOptional reports whether a file has a type that release 0.6 skipped, and later ones read.
func (f *File) isOptional() bool {
	return slices.Contains([]string{".jsonc", ".avsc", ".proto"}, f.extension())
}

func (f *File) isRequired() bool { return f.extension() == ".sql" || f.extension() == ".json" }

func (f *File) mayDefineQuery() bool { return strings.Contains("/"+f.Path, "/"+queryFolder+"/") }

// isRefusedEdit reports whether the failed step of an optional file changes an object that exists. Leaving the file out
// would report success for a deployment that has not happened. A schema only counts if the registry finds it
// incompatible, because its subject may be registered from another folder that has the imports.
func (t *trial) isRefusedEdit(ctx context.Context, s *step, failure error) bool {
	if s.file == nil || !s.file.isOptional() {
		return false
	}
	if s.kind == Subject {
		return fault.CodeOf(failure) == registry.CodeIncompatible
	}
	before, _ := s.show(ctx, t.site) // an error would have been that of the step
	return before != ""
}

// markUnreadEdits sets isEdit in the problems of files *.jsonc that could not be read. Such a file has no step, so it
// counts as an edit if it has the name of an existing object that no other file defines.
func (in *reader) markUnreadEdits(ctx context.Context, cluster *site) {
	kinds := map[string]Kind{queryFolder: Query, topicFolder: Topic, subjectFolder: Subject, sourceFolder: Source}
	for i, p := range in.problems {
		f := &File{Path: p.File}
		folder, _, _ := strings.Cut(f.Path, "/")
		id := identity{kinds[folder], baseName(f)}
		defines := func(s *step) bool {
			return s.identity() == id || id.kind == Topic && s.identity() == identity{Table, id.name}
		}
		in.problems[i].isEdit = f.extension() == ".jsonc" && in.has(id.kind, id.name) &&
			!slices.ContainsFunc(in.steps, defines) && cluster.exists(ctx, id)
	}
}

// exists reports whether the client can see a query, a topic, a subject or a source.
func (s *site) exists(ctx context.Context, id identity) bool {
	var text string
	var err error
	switch id.kind {
	case Query:
		text, err = s.showQuery(ctx, id.name)
	case Topic:
		text, err = s.topicText(id.name)
	case Subject:
		text, err = s.showSubject(ctx, id.name)
	case Source:
		_, err = s.sources.Get(id.name)
		return err == nil
	}
	return err == nil && text != ""
}

func problemsOf(refused error) []Problem {
	problems, _ := fault.As(refused).Detail["problems"].([]Problem)
	return problems
}

// withProblem adds a problem to a refusal that does not have it yet.
func withProblem(refused error, p Problem) error {
	if slices.Contains(problemsOf(refused), p) {
		return refused
	}
	return refusal(append(problemsOf(refused), p))
}

// planLeavingOut is like planAfterSources, but leaves out the optional files that cause a refusal. If that does not
// help, it returns the refusal of the whole folder.
func (s *Service) planLeavingOut(ctx context.Context, request Request, cluster *site) (*trial, error) {
	first, refused := s.planAfterSources(ctx, request, cluster)
	if !slices.ContainsFunc(request.Files, func(f File) bool { return f.isRequired() }) {
		return first, refused
	}
	t, err := first, refused
	for fault.CodeOf(err) == codeInvalid {
		if at := slices.IndexFunc(problemsOf(err), func(p Problem) bool { return p.isEdit }); at >= 0 {
			return first, withProblem(refused, problemsOf(err)[at])
		}
		leftOut := t.filesToLeaveOut(err)
		if len(leftOut) == len(request.leftOut) {
			return first, refused
		}
		request.leftOut = leftOut
		t, err = s.planAfterSources(ctx, request, cluster)
	}
	if err == nil && t.mayDropLeftOutQuery() {
		return first, refused
	}
	return t, err
}

// filesToLeaveOut returns r.leftOut together with the optional files that a refusal blames. If it blames none, one of
// them may still conflict with a required file, so the result has all of them. It omits queries while a source is
// behind, because they may only lack a migration.
func (r *run) filesToLeaveOut(refused error) map[string]string {
	problems := problemsOf(refused)
	isBehind := slices.ContainsFunc(r.sources, func(u *usedSource) bool { return u.lag != nil })
	blamed, all := map[string]string{}, map[string]string{}
	for _, f := range r.Files {
		if _, done := r.leftOut[f.Path]; done || !f.isOptional() || isBehind && f.mayDefineQuery() {
			continue
		}
		all[f.Path] = fmt.Sprintf("the folder is refused with it: %s", problems[0])
		if i := slices.IndexFunc(problems, func(p Problem) bool { return p.File == f.Path }); i >= 0 {
			blamed[f.Path] = fmt.Sprintf("it cannot be applied: %s", problems[i])
		}
	}
	if len(blamed) == 0 {
		blamed = all
	}
	maps.Copy(blamed, r.leftOut)
	return blamed
}

// mayDropLeftOutQuery reports whether the plan drops a query although a file that is left out may define it.
func (r *run) mayDropLeftOutQuery() bool {
	isLeftOutQuery := func(f File) bool { return r.leftOut[f.Path] != "" && f.mayDefineQuery() }
	dropsQuery := func(c Change) bool { return c.Action == Drop && c.Kind != View }
	return slices.ContainsFunc(r.Files, isLeftOutQuery) && slices.ContainsFunc(r.result.Changes, dropsQuery)
}

// leavesOut reports whether the run leaves out a file, and adds the warning if so.
func (r *run) leavesOut(f *File) bool {
	reason, found := r.leftOut[f.Path]
	if found {
		r.warn(fmt.Sprintf("file %q is left out, because %s", fault.Clip(f.Path, 200), reason))
	}
	return found
}
