package schemafile

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"leat/codecs/protocodec"
	"leat/codecs/registry"
	"leat/internal/usertext"
)

const (
	// MaxFiles is the maximum number of files of one schema.
	MaxFiles = 1 + protocodec.MaxSchemaFiles
	// maxBytes is the maximum length of their texts together.
	maxBytes = protocodec.MaxSchemaBytes
)

// ErrTooLarge is the error for files whose texts exceed the limit of a schema.
var ErrTooLarge = fmt.Errorf("a schema can have %d bytes, including its imports", maxBytes)

// Link returns the schema in the first file, with the other files as its imports. These may be in any order, but each
// has to be needed.
func Link(files []File) (registry.Draft, error) {
	l := linker{builtIn: map[string]bool{}}
	size := 0
	for _, f := range files {
		d, err := Read(f)
		if err != nil {
			return d, err
		}
		if size += len(d.Text); size > maxBytes {
			return d, ErrTooLarge
		}
		if strings.TrimSpace(d.Text) == "" {
			return d, fmt.Errorf("the file %q is empty", f.Name)
		}
		if d.Type != registry.Protobuf {
			d.Text = string(usertext.PlainJSON([]byte(d.Text)))
		}
		l.units = append(l.units, &unit{file: f.Name, draft: d, names: namesOf(d)})
	}
	d := l.units[0].draft
	needs, err := l.link(l.units[0])
	if err != nil {
		return d, err
	}
	for _, u := range l.units[1:] {
		if u.reference == "" && !l.builtIn[path.Base(u.file)] {
			return d, fmt.Errorf("%q does not use %q: send the schema first, and then only the files that it imports",
				files[0].Name, u.file)
		}
	}
	d.Needs = needs
	d.Imports = l.imports
	return d, nil
}

// unit is a file that is being linked.
type unit struct {
	names
	file      string
	draft     registry.Draft
	reference string // the name under which it is imported; "" until a schema needs it
	open      bool   // its imports are being linked
}

type linker struct {
	units   []*unit
	imports []registry.Imported // each after those that it needs
	builtIn map[string]bool     // base names of the imported Protobuf files that need not be sent
}

// link adds the direct and indirect imports of u, and returns the names of the direct ones.
func (l *linker) link(u *unit) (needs []string, _ error) {
	u.open = true
	defer func() { u.open = false }()
	for _, used := range u.used {
		other, name, err := l.find(u, used)
		switch {
		case err != nil:
			return nil, err
		case other == nil || other == u:
			continue
		case other.open:
			return nil, fmt.Errorf("%q and %q import each other", u.file, other.file)
		case other.reference == "":
			other.reference = name
			below, err := l.link(other)
			if err != nil {
				return nil, err
			}
			l.imports = append(l.imports, registry.Imported{Name: name, Text: other.draft.Text, Needs: below})
		case other.reference != name && u.draft.Type == registry.Protobuf:
			return nil, ambiguous(name)
		}
		if !slices.Contains(needs, other.reference) {
			needs = append(needs, other.reference)
		}
	}
	return needs, nil
}

// find returns the file that provides a name which u uses, and the name for a reference to it. found is nil if the
// name needs no file, or if the registry has the better error for it.
func (l *linker) find(u *unit, used string) (found *unit, name string, _ error) {
	if u.draft.Type == registry.Avro {
		// As in Java's libraries, a short name may also be that of a type without a namespace.
		for _, name := range []string{used, used[strings.LastIndexByte(used, '.')+1:]} {
			if i := slices.IndexFunc(l.units, func(other *unit) bool { return other.defined[name] }); i >= 0 {
				return l.units[i], name, nil
			}
		}
		return nil, "", nil
	}
	var similar []*unit // curl and browsers send file names without their folders
	for _, other := range l.units[1:] {
		if other.file == used {
			return other, used, nil
		}
		if other != u && (other.file == path.Base(used) || strings.HasSuffix(other.file, "/"+used)) {
			similar = append(similar, other)
		}
	}
	switch {
	case protocodec.BuiltIn(used):
		l.builtIn[path.Base(used)] = true
	case len(similar) == 1:
		return similar[0], used, nil
	case len(similar) > 1:
		return nil, "", ambiguous(used)
	case u.draft.Type == registry.Protobuf:
		return nil, "", fmt.Errorf("%q imports %q: send that file too, as another field of the form", u.file, used)
	}
	return nil, "", nil
}

func ambiguous(name string) error {
	return fmt.Errorf("it is not clear which file is the import %q: name each file as it is imported, "+
		"as in curl -F 'file=@FILE;filename=IMPORT'", name)
}
