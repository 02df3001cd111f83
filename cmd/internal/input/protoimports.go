package input

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"leat/cmd/internal/cli"
	"leat/codecs"
	"leat/codecs/protocodec"
)

// ProtoPathFlag adds --proto-path. Its folders are separated as in PATH.
func ProtoPathFlag(c *cobra.Command, folders *string) {
	c.Flags().StringVar(folders, "proto-path", "",
		"additional folder in which to look for imported .proto files; can be repeated")
	cli.Cumulative(c.Flags(), pathSeparator, "proto-path")
}

// importFolder is a folder that is searched for imports. No files outside of it are read, not even through symbolic
// links.
type importFolder struct {
	name string
	root *os.Root
}

// ProtoImports reads the transitive imports of a .proto file, whose contents are text. It looks for them in the file's
// own folder first, and then in importPaths.
func ProtoImports(file, text string, importPaths []string) ([]codecs.NamedSchema, error) {
	var folders []importFolder
	for _, name := range append([]string{filepath.Dir(file)}, importPaths...) {
		root, err := os.OpenRoot(name)
		if err != nil {
			return nil, fmt.Errorf("the folder of imports: %w", err)
		}
		defer root.Close()
		folders = append(folders, importFolder{name, root})
	}
	var list []codecs.NamedSchema
	known := map[string]bool{}
	texts := []string{text}
	for len(texts) > 0 && len(list) <= protocodec.MaxSchemaFiles {
		imports := protocodec.Imports(texts[0])
		texts = texts[1:]
		for _, name := range imports {
			if known[name] {
				continue
			}
			known[name] = true
			found, err := readImport(folders, name)
			switch {
			case errors.Is(err, fs.ErrNotExist) && protocodec.BuiltIn(name):
				continue
			case errors.Is(err, fs.ErrNotExist):
				return nil, fmt.Errorf("the import %q is neither in the folder of the file nor below it; name the folder that has it with --proto-path", name)
			case err != nil:
				return nil, fmt.Errorf("the import %q: %w", name, err)
			}
			list = append(list, codecs.NamedSchema{Name: name, Text: found})
			texts = append(texts, found)
		}
	}
	return list, nil
}

func readImport(folders []importFolder, name string) (string, error) {
	if !filepath.IsLocal(filepath.FromSlash(name)) {
		return "", fs.ErrNotExist
	}
	for _, folder := range folders {
		for _, path := range folder.paths(name) {
			text, err := folder.root.ReadFile(path)
			if errors.Is(err, fs.ErrNotExist) {
				continue
			}
			if err == nil {
				text, err = DecodeText(filepath.Join(folder.name, path), text)
			}
			return string(text), err
		}
	}
	return "", fs.ErrNotExist
}

// paths returns the paths, relative to the folder, at which an imported file may be found. The first is the import's
// full name. If the folder's path ends with leading directories of that name, the name is also tried without them: in
// the folder a/b, the import a/b/x.proto may be x.proto.
func (f *importFolder) paths(name string) []string {
	paths := []string{name}
	full, err := filepath.Abs(f.name)
	if err != nil {
		return paths
	}
	parts := strings.Split(name, "/")
	for i := 1; i < len(parts); i++ {
		if strings.HasSuffix(filepath.ToSlash(full), "/"+strings.Join(parts[:i], "/")) {
			paths = append(paths, strings.Join(parts[i:], "/"))
		}
	}
	return paths
}

// pathSeparator separates folders, as in PATH.
const pathSeparator = string(os.PathListSeparator)
