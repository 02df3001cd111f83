package protocodec

import (
	"crypto/sha256"
	"maps"
	"sync"
	"weak"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// Compiler compiles schemas that share their imports: an imported file is in memory once, for as long as a schema uses
// it. The zero value is ready for use. It is safe for concurrent use.
type Compiler struct {
	mu      sync.Mutex
	imports map[importKey]weak.Pointer[importedFile]
}

type importKey struct {
	name string
	text [sha256.Size]byte
}

// importedFile is a compiled import. Immutable.
type importedFile struct {
	file  protoreflect.FileDescriptor
	bytes int64
}

// importSet has the compiled files that one schema imports, directly or not.
type importSet struct {
	compiler *Compiler
	texts    map[string]string
	// byName has nil for a file that has to be compiled, and for those below google/protobuf/.
	byName map[string]*importedFile
}

// key returns false for a file without a text.
func (s *importSet) key(name string) (_ importKey, found bool) {
	text, found := findText(s.texts, name)
	return importKey{name, sha256.Sum256([]byte(text))}, found
}

// find returns a compiled file with the name and text of an import, or nil. The file must be linked with the very files
// that the set has for its own imports, or their symbols would be defined twice.
func (s *importSet) find(name string) *importedFile {
	if f, known := s.byName[name]; known {
		return f
	}
	s.byName[name] = nil
	key, _ := s.key(name)
	s.compiler.mu.Lock()
	f := s.compiler.imports[key].Value()
	s.compiler.mu.Unlock()
	if f == nil {
		return nil
	}
	for i := range f.file.Imports().Len() {
		linked := f.file.Imports().Get(i).FileDescriptor
		if isStandard(linked.Path()) {
			continue
		}
		if present := s.find(linked.Path()); present == nil || present.file != linked {
			return nil
		}
	}
	s.byName[name] = f
	return f
}

// findAll looks for all references and their imports.
func (s *importSet) findAll() {
	for name := range s.texts {
		if name != mainFile {
			s.find(name)
		}
	}
}

// share offers the imports of a compiled file to later schemas, and returns them.
func (s *importSet) share(main protoreflect.FileDescriptor) (all []*importedFile) {
	added := map[importKey]weak.Pointer[importedFile]{}
	for _, file := range allImports(main) {
		f := s.byName[file.Path()]
		if f == nil || f.file != file {
			f = &importedFile{file, descriptorBytes(file)}
			if key, found := s.key(file.Path()); found {
				added[key] = weak.Make(f)
			}
		}
		all = append(all, f)
	}
	c := s.compiler
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.imports == nil {
		c.imports = map[importKey]weak.Pointer[importedFile]{}
	}
	maps.DeleteFunc(c.imports, func(_ importKey, f weak.Pointer[importedFile]) bool { return f.Value() == nil })
	maps.Copy(c.imports, added)
	return all
}

// allImports returns the direct and indirect imports of a file, without those below google/protobuf/.
func allImports(main protoreflect.FileDescriptor) []protoreflect.FileDescriptor {
	files, seen := []protoreflect.FileDescriptor{main}, map[string]bool{}
	for at := 0; at < len(files); at++ {
		for i := range files[at].Imports().Len() {
			file := files[at].Imports().Get(i).FileDescriptor
			if !seen[file.Path()] && !isStandard(file.Path()) {
				seen[file.Path()] = true
				files = append(files, file)
			}
		}
	}
	return files[1:]
}
