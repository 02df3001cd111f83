package schemafile

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"leat/codecs/protocodec"
	"leat/codecs/registry"
	"leat/internal/usertext"
)

// Folder finds the imports of Avro and Protobuf schemas among a set of files. It is not safe for concurrent use.
type Folder struct {
	byPath map[string]*member
	byType map[string]*member // by the full names of Avro types
}

// member is a file of a Folder.
type member struct {
	File
	names
	isProtobuf, imported bool
}

// NewFolder indexes files whose names are slash-separated paths. If several define an Avro type, the one with the
// fewest types provides it, because the others have usually inlined it.
func NewFolder(files []File) *Folder {
	f := &Folder{byPath: map[string]*member{}, byType: map[string]*member{}}
	for _, file := range files {
		d, _ := Read(file) // Link reports the error
		if d.Type != registry.Protobuf {
			d.Text = string(usertext.PlainJSON([]byte(d.Text)))
		}
		m := &member{File: file, names: namesOf(d), isProtobuf: d.Type == registry.Protobuf}
		f.byPath[file.Name] = m
		for name := range m.defined {
			if other := f.byType[name]; other == nil || len(m.defined) < len(other.defined) {
				f.byType[name] = m
			}
		}
	}
	return f
}

// Link returns the schema in the file name, which must be in the folder, with its direct and indirect imports.
func (f *Folder) Link(name string) (registry.Draft, error) {
	members := []*member{f.byPath[name]}
	files := []File{members[0].File}
	for i := 0; i < len(members); i++ {
		m := members[i]
		for _, used := range m.used {
			found, as := f.find(m, used)
			if found == nil && m.isProtobuf && !protocodec.BuiltIn(used) {
				return registry.Draft{}, fmt.Errorf("%q imports %q, which is not in the folder", m.Name, used)
			}
			if found == nil || slices.ContainsFunc(members, func(have *member) bool { return have.defined[used] }) ||
				slices.ContainsFunc(files[1:], func(have File) bool { return have.Name == as }) {
				continue
			}
			if len(files) == MaxFiles {
				return registry.Draft{}, fmt.Errorf("a schema can have %d files, including its imports", MaxFiles)
			}
			found.imported = true
			members = append(members, found)
			files = append(files, File{Name: as, Content: found.Content})
		}
	}
	return Link(files)
}

// find returns the file that provides a name which m uses, or nil, and the file name under which it is linked.
func (f *Folder) find(m *member, used string) (found *member, as string) {
	if m.isProtobuf {
		return cmp.Or(f.byPath[used], f.byPath[path.Join(path.Dir(m.Name), used)]), used
	}
	short := used[strings.LastIndexByte(used, '.')+1:]
	if found = cmp.Or(f.byType[used], f.byType[short]); found == nil || f.byType[used] == nil && m.defined[short] {
		return nil, ""
	}
	return found, found.Name
}

// IsImported reports whether a call of Link has used the file name as an import.
func (f *Folder) IsImported(name string) bool { return f.byPath[name].imported }
