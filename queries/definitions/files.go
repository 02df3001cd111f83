package definitions

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"leat/codecs/jsoncodec"
	"leat/internal/fault"
	"leat/internal/usertext"
	"leat/queries/manage/change"
	"leat/queries/sql/sqltext"
)

// step creates or changes one object, or drops it.
type step struct {
	kind Kind
	name string
	file *File // nil if it drops or renames the object
	at   int   // the offset of its definition in the file
	// text is the definition in the file. The step is skipped if the object shows that very text.
	text string
	// word is how other steps mention the object, and mentions has the words of those that it may need.
	word      string
	mentions  []string
	unchecked bool // see Change.Unchecked
	object
}

// names reports whether the definition seems to refer to the object name.
func (s *step) names(name string) bool {
	return slices.Contains(s.mentions, sqltext.LastWord(name)) && strings.Contains(s.foldedText(), strings.ToLower(name))
}

// foldedText returns the definition in lower case, without the quotes of names. A spec has these escaped.
func (s *step) foldedText() string {
	return strings.ToLower(strings.ReplaceAll(strings.ReplaceAll(s.text, `\"`, ""), `"`, ""))
}

// object is the part of a step that depends on its kind. Its methods are called for the trial, and then for the
// cluster.
type object interface {
	// show returns the present definition as an export has it, "" if there is none.
	show(ctx context.Context, at *site) (text string, err error)
	// apply may be called again after it has failed.
	apply(ctx context.Context, at *site) (change.Redefined, error)
}

// reader turns files into steps.
type reader struct {
	*run
	steps    []*step
	schemas  []*File // they import each other, so they are read together
	problems []Problem
	outside  int // objects that are not in the scope
}

// readFiles returns the steps for the objects in the scope. Their order depends only on the paths.
func (r *run) readFiles() ([]*step, error) {
	in := &reader{run: r}
	files := slices.SortedFunc(slices.Values(r.Files), func(a, b File) int { return strings.Compare(a.Path, b.Path) })
	for _, f := range files {
		f.Text = withUnixLines(strings.TrimPrefix(f.Text, "\ufeff"))
		in.read(&f)
	}
	in.readSchemas()
	if in.steps == nil && in.problems == nil && in.outside == 0 {
		return nil, refusal([]Problem{{Message: "none of the files has a definition; " + whereDefinitionsAre}})
	}
	in.checkDistinct()
	in.checkPartitions()
	if in.outside > 0 {
		r.warn(fmt.Sprintf("%d of the definitions in the files are left out, because their names do not begin with %q",
			in.outside, r.Prefix))
	}
	return in.steps, refusal(in.problems)
}

const whereDefinitionsAre = "definitions are in files *.sql, in *.json and *.jsonc in the top-level folders " +
	queryFolder + ", " + sourceFolder + ", " + topicFolder + " and " + subjectFolder +
	", and in *.avsc and *.proto in " + subjectFolder

func (in *reader) read(f *File) {
	folder, _, _ := strings.Cut(f.Path, "/")
	var err error
	extension := f.extension()
	isJSON := extension == ".json" || extension == ".jsonc"
	switch {
	case (extension == ".avsc" || extension == ".proto") && folder == subjectFolder:
		in.schemas = append(in.schemas, f)
	case extension == ".sql":
		err = in.readSQL(f)
	case isJSON && folder == queryFolder:
		err = in.readQuery(f)
	case isJSON && folder == topicFolder:
		err = in.readTopic(f)
	case isJSON && folder == subjectFolder:
		err = in.readSubject(f)
	case isJSON && folder == sourceFolder:
		err = in.readSource(f)
	case in.Prune && strings.Contains(f.Path, "/"+queryFolder+"/"):
		err = errors.New("the file would be left out, and its query dropped; " + whereDefinitionsAre)
	default:
		in.warn(fmt.Sprintf("file %q is left out; %s", fault.Clip(f.Path, 200), whereDefinitionsAre))
	}
	if err != nil {
		in.problems = append(in.problems, problemOf(&step{file: f}, err))
	}
}

func (in *reader) add(s *step) {
	if !in.has(s.kind, s.name) {
		in.outside++
		return
	}
	s.word = cmp.Or(s.word, sqltext.LastWord(s.name))
	in.steps = append(in.steps, s)
	if s.identity().kind == Query {
		in.defined = append(in.defined, s.name)
	}
}

// identity is equal for two steps if they cannot both have their way.
type identity struct {
	kind Kind
	name string
}

func (s *step) identity() identity {
	switch s.kind {
	case MaterializedView:
		return identity{Query, s.name}
	case View:
		return identity{Table, s.name}
	}
	return identity{s.kind, s.name}
}

func (in *reader) checkDistinct() {
	first := map[identity]*step{}
	for _, s := range in.steps {
		if other := first[s.identity()]; other != nil {
			in.problems = append(in.problems, problemOf(s, fmt.Errorf("%q is also defined in %s, at line %d", s.name,
				other.file.Path, other.file.line(other.at))))
		}
		first[s.identity()] = s
	}
}

// decodeFile reads a file of JSON, which may have comments, and refuses unknown members.
func decodeFile(f *File, into any) error {
	text := usertext.PlainJSON([]byte(f.Text))
	if err := jsoncodec.Valid(text); err != nil {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	err := d.Decode(into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf("%q cannot be a JSON %s", cmp.Or(wrong.Field, "the file"), wrong.Value)
	} else if err != nil {
		return errors.New(strings.TrimPrefix(err.Error(), "json: "))
	}
	return nil
}

func (f *File) extension() string { return strings.ToLower(path.Ext(f.Path)) }

// baseName returns the name of an object whose file does not state it.
func baseName(f *File) string { return strings.TrimSuffix(path.Base(f.Path), path.Ext(f.Path)) }
