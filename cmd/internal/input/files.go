// Package input reads what a user passes to a command: files, folders and patterns on disk or on S3, the standard
// input, the imports of a .proto file, and specs, which may also come from an editor.
package input

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
	"leat/codecs/recordfile"
	"leat/internal/objectstore"
	"leat/internal/usertext"
)

// Open opens a file, which may be s3://…, or the standard input for "-". size is 0 if it is unknown.
func Open(s *cli.Session, name string) (in io.ReadCloser, size int64, err error) {
	if name == "-" {
		return io.NopCloser(s.In), 0, nil
	}
	if IsStream(s, name) {
		in, err = cli.OpenStream(s.Context(), s.ExpandPath(name))
		return in, 0, err
	}
	if objectstore.IsURL(name) {
		return openObject(s, name)
	}
	f, err := os.Open(s.ExpandPath(name))
	if err != nil {
		return nil, 0, openError(err)
	}
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
		size = info.Size()
	}
	return f, size, nil
}

func openError(err error) error {
	if errors.Is(err, os.ErrNotExist) {
		return &cli.Error{Exit: cli.ExitNotFound, Code: "no_such_file", Text: err.Error()}
	}
	return err
}

// openObject is Open for a file in an object store.
func openObject(s *cli.Session, address string) (in io.ReadCloser, size int64, err error) {
	store, name, err := objectstore.Beside(address, s.StoreOptions(address))
	if err != nil {
		return nil, 0, cli.Usagef("%v", err)
	}
	f, err := store.Open(s.Context(), name)
	if err != nil {
		return nil, 0, openError(err)
	}
	return f, max(f.Size(), 0), nil
}

// FullPath returns the absolute name of a file with slashes, and "" for the standard input.
func FullPath(s *cli.Session, name string) string {
	if objectstore.IsURL(name) {
		return name
	}
	full, err := filepath.Abs(s.ExpandPath(name))
	if err != nil || name == "-" {
		return ""
	}
	return filepath.ToSlash(full)
}

// Find returns the data files in a folder, or those that match a pattern. It returns nil if name is a single file or
// does not exist; the caller then passes it to Open.
func Find(s *cli.Session, name string) (files []recordfile.File, err error) {
	address, ctx := s.ExpandPath(name), s.Context()
	several, pattern := isFolderOrPattern(ctx, s, address)
	if !several {
		return nil, nil
	}
	store, all, err := objectstore.Find(ctx, address, pattern, s.StoreOptions(address))
	if err != nil {
		if !pattern && objectstore.IsURL(address) && !strings.HasSuffix(address, "/") && errors.Is(err, os.ErrPermission) {
			return nil, nil // the address cannot be listed as a folder, so it most likely names a missing file
		}
		return nil, err
	}
	if format := tableFormat(s, store, all, pattern); format != "" {
		return nil, &cli.Error{Exit: cli.ExitFailure, Code: "table_format", Text: fmt.Sprintf("%s has files of a table of "+
			"%s, whose log Leat does not read: for the present rows, export the table to Parquet; for the rows of all "+
			"files, even changed and deleted ones, name the pattern '%s'", name, format, store.Address("**/*.parquet"))}
	}
	var skipped, links []string
	anyExtension := pattern && !strings.HasSuffix(address, "*") && !strings.HasSuffix(address, "/")
	for _, e := range all {
		file := store.Address(e.Name)
		switch {
		case recordfile.IsHidden(e.Name):
		case e.Unfollowed:
			links = append(links, file)
		case e.Size == 0:
		case !anyExtension && !recordfile.IsData(e.Name):
			skipped = append(skipped, file)
		default:
			files = append(files, recordfile.File{Name: file, Path: FullPath(s, file), Size: e.Size,
				Open: func() (io.ReadCloser, error) { return store.Open(ctx, e.Name) }})
		}
	}
	if run := recordfile.RepeatingRun(files); run != "" && !pattern {
		return nil, &cli.Error{Exit: cli.ExitFailure, Code: "several_runs", Text: fmt.Sprintf("%s has files of a query "+
			"that has started over, so rows repeat: for its newest run alone, which lacks the rows from before a restore or "+
			"a replacement, name the pattern '%s'; for all files, '%s'", name,
			store.Address("**/"+run+"-*"), store.Address("**/*"))}
	}
	if len(skipped) > 0 {
		s.Warn(fmt.Sprintf("%s in %s, such as %s, %s skipped for the extension; to read them, name a pattern like '%s'",
			output.Plural(len(skipped), "file"), name, skipped[0], output.WasOrWere(int64(len(skipped))),
			store.Address("**/*"+filepath.Ext(skipped[0]))))
	}
	if len(links) > 0 {
		s.Warn(fmt.Sprintf("%s in %s, such as %s, %s skipped, because links are followed only to files that exist; "+
			"to read a linked folder, name the link itself", output.Plural(len(links), "symbolic link"), name, links[0],
			output.WasOrWere(int64(len(links)))))
	}
	if len(files) == 0 && (pattern || len(all) > 0 || !objectstore.IsURL(address) || strings.HasSuffix(address, "/")) {
		return nil, &cli.Error{Exit: cli.ExitNotFound, Code: "no_such_file",
			Text: "there are no files with records in " + name}
	}
	return files, nil
}

// tableLogs has the formats of tables in which only a log says which files are current. folder has the log, and the
// name of one of its files contains mark.
var tableLogs = []struct{ format, folder, mark string }{
	{"Delta Lake", "_delta_log/", "/_delta_log/"}, {"Hudi", ".hoodie/", "/.hoodie/"},
	{"Iceberg", "metadata/", ".metadata.json"},
}

// tableFormat returns the format of a table whose log is among the files found, or "". For a folder like day=1, it also
// looks in the folder above the partitions.
func tableFormat(s *cli.Session, store *objectstore.Store, found []objectstore.Entry, pattern bool) string {
	folder := FullPath(s, store.String())
	root := folder
	for strings.Contains(path.Base(root), "=") {
		root = root[:max(strings.LastIndexByte(root, '/'), 0)]
	}
	for _, log := range tableLogs {
		isLog := func(e objectstore.Entry) bool {
			return strings.Contains("/"+e.Name, log.mark) && strings.Contains("/"+e.Name, "/"+log.folder)
		}
		var above []objectstore.Entry
		if root != folder && !pattern {
			if table, err := objectstore.New(root, s.StoreOptions(root)); err == nil {
				above, _ = table.List(s.Context(), log.folder) // the credentials may not reach that far
			}
		}
		if slices.ContainsFunc(found, isLog) || slices.ContainsFunc(above, isLog) {
			return log.format
		}
	}
	return ""
}

// isFolderOrPattern classifies a path or S3 address. several is true if it may be a folder or a glob pattern, and
// pattern is true if it is a glob pattern. An existing local file or folder is never a pattern. On S3, any address that
// is not an existing object may be a folder.
func isFolderOrPattern(ctx context.Context, s *cli.Session, address string) (several, pattern bool) {
	pattern = objectstore.IsPattern(address)
	if !objectstore.IsURL(address) {
		if info, err := os.Stat(address); err == nil {
			return info.IsDir() && address != "-", false
		}
		return pattern, pattern
	}
	store, name, err := objectstore.Beside(address, s.StoreOptions(address))
	if err != nil {
		_, err = objectstore.New(address, s.StoreOptions(address))
		return err == nil || pattern, pattern
	}
	f, err := store.Open(ctx, name)
	if err == nil {
		_ = f.Close() // ignore the error: the file was opened only to check that it exists
	}
	// If the credentials are limited to a prefix, S3 reports a missing file as a permission error.
	return errors.Is(err, os.ErrNotExist) || errors.Is(err, os.ErrPermission), pattern
}

// IsStream reports whether an input may have no end: the standard input, a pipe or a device.
func IsStream(s *cli.Session, name string) bool {
	if name == "-" {
		return true
	}
	info, err := os.Stat(s.ExpandPath(name))
	return err == nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeCharDevice) != 0
}

// ReadText reads a file of text, such as a schema, as UTF-8.
func ReadText(name string) ([]byte, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	return DecodeText(name, text)
}

// DecodeText converts the text of a file to UTF-8.
func DecodeText(name string, text []byte) ([]byte, error) {
	decoded, err := usertext.Decode(text)
	if err != nil {
		return nil, &cli.Error{Exit: cli.ExitFailure, Code: "invalid_text", Text: fmt.Sprintf("%s: %v", name, err)}
	}
	return decoded, nil
}

// MaxBytes limits an input that is read into memory whole. It is higher than the server's limits, so that the user
// normally gets the server's error for an oversized value.
const MaxBytes = 64 << 20
