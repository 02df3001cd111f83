package definitioncmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/input"
	"leat/cmd/internal/output"
)

const prefixUsage = "only objects whose names begin with this text"

func newExport(s *cli.Session) *cobra.Command {
	var prefix string
	c := &cobra.Command{
		Use:   "export DIR",
		Short: "Write all definitions to a folder",
		Long: `Write the definitions of tables, plain views, queries, sources, topics and subjects to files, which
"leat diff" and "leat apply" read. The folder has to be missing or empty, apart from hidden files
such as .git. Records, offsets, tokens and connections are not exported.`,
		Example: "  leat export definitions",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if err := checkEmpty(args[0]); err != nil {
				return err
			}
			exported, err := c.ExportDefinitions(cmd.Context(), prefix)
			if err == nil {
				err = writeFolder(args[0], exported.Files)
			}
			if err != nil {
				return err
			}
			s.Warn(exported.Warnings...)
			paths := []string{}
			for _, f := range exported.Files {
				paths = append(paths, f.Path)
			}
			return s.Print(map[string]any{"ok": true, "files": paths, "warnings": exported.Warnings},
				output.Line("wrote %s to %s", output.Plural(len(paths), "file"), args[0]))
		}),
	}
	c.Flags().StringVar(&prefix, "prefix", "", prefixUsage)
	s.ClientFlags(c)
	return c
}

func isHidden(entry fs.DirEntry) bool { return strings.HasPrefix(entry.Name(), ".") }

func checkEmpty(folder string) error {
	entries, err := os.ReadDir(folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if len(slices.DeleteFunc(entries, isHidden)) > 0 {
		return &cli.Error{Exit: cli.ExitConflict, Code: "not_empty", Text: fmt.Sprintf(
			`%s is not empty; export to a new folder, or compare this one with "leat diff %[1]s"`, folder)}
	}
	return nil
}

// writeFolder creates the given files in folder. It never overwrites a file, so on a case-insensitive file system it
// fails if two names differ only in case.
func writeFolder(folder string, files []client.DefinitionFile) error {
	if err := os.MkdirAll(folder, 0o777); err != nil {
		return err
	}
	root, err := os.OpenRoot(folder) // os.Root keeps paths sent by the node from escaping the folder
	if err != nil {
		return err
	}
	defer root.Close()
	for _, f := range files {
		name := filepath.FromSlash(f.Path)
		if _, err := root.Lstat(name); err == nil {
			return fmt.Errorf("write %s: this file system does not tell it from a name with other capital letters", f.Path)
		}
		if err := root.MkdirAll(filepath.Dir(name), 0o777); err != nil {
			return err
		}
		if err := root.WriteFile(name, []byte(f.Text), 0o666); err != nil {
			return err
		}
	}
	return nil
}

// definitionPatterns describes the paths that isDefinitionFile accepts.
const definitionPatterns = "*.sql, *.json, *.jsonc, subjects/*.avsc or subjects/*.proto"

// isDefinitionFile reports whether a file can hold definitions. path is relative to the folder, with slashes.
func isDefinitionFile(path string) bool {
	return hasExtension(path, ".sql", ".json", ".jsonc") ||
		hasExtension(path, ".avsc", ".proto") && strings.HasPrefix(path, "subjects/")
}

func hasExtension(path string, extensions ...string) bool {
	return slices.Contains(extensions, strings.ToLower(filepath.Ext(path)))
}

// readFolder returns the files with definitions in a folder and below it, and a warning for each other file. It ignores
// hidden folders, and hidden files such as .gitignore.
func readFolder(folder string) (files []client.DefinitionFile, warnings []string, _ error) {
	if info, err := os.Stat(folder); err != nil {
		return nil, nil, err
	} else if !info.IsDir() {
		return nil, nil, cli.Usagef(`%s is not a folder; to run one file of SQL, write "leat sql -f %[1]s"`, folder)
	}
	err := fs.WalkDir(os.DirFS(folder), ".", func(path string, entry fs.DirEntry, err error) error {
		full := filepath.Join(folder, path)
		switch {
		case err != nil || path == ".":
			return err
		case isHidden(entry) && entry.IsDir():
			return fs.SkipDir
		case isHidden(entry) && isDefinitionFile(path):
			warnings = append(warnings, fmt.Sprintf("file %q is left out, because it is hidden", path))
			return nil
		case isHidden(entry) || entry.IsDir():
			return nil
		case !isDefinitionFile(path):
			// A symbolic link to a folder is an error: if it were skipped, --prune would drop the objects defined
			// there.
			if info, err := os.Stat(full); err == nil && info.IsDir() {
				return fmt.Errorf("%s is a link to a folder, which is not followed; copy its files instead", full)
			}
			warnings = append(warnings, fmt.Sprintf("file %q is left out, because it is not %s", path, definitionPatterns))
			return nil
		}
		text, err := input.ReadText(full)
		files = append(files, client.DefinitionFile{Path: path, Text: string(text)})
		return err
	})
	if err == nil && files == nil {
		return nil, nil, fmt.Errorf(`%s has no files %s; "leat export" writes them`, folder, definitionPatterns)
	}
	return files, warnings, err
}
