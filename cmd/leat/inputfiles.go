package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"leat/codecs/recordfile"
	"leat/internal/objectstore"
)

// openInput opens a file, which may be s3://…, or the standard input for "-". size is 0 if it is unknown.
func (s *session) openInput(name string) (in io.ReadCloser, size int64, err error) {
	if name == "-" {
		return io.NopCloser(s.in), 0, nil
	}
	if stdin, ok := s.in.(*interruptible); ok && s.isStream(name) {
		in, err = openStream(stdin.ctx, s.path(name))
		return in, 0, err
	}
	if objectstore.IsURL(name) {
		return s.openObject(name)
	}
	f, err := os.Open(s.path(name))
	if err != nil {
		return nil, 0, notOpened(err)
	}
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
		size = info.Size()
	}
	return f, size, nil
}

func notOpened(err error) error {
	if errors.Is(err, os.ErrNotExist) {
		return &failure{exit: exitNotFound, code: "no_such_file", text: err.Error()}
	}
	return err
}

// openObject is openInput for a file on an object store.
func (s *session) openObject(address string) (in io.ReadCloser, size int64, err error) {
	store, name, err := objectstore.Beside(address, s.storeOptions(address))
	if err != nil {
		return nil, 0, usage("%v", err)
	}
	f, err := store.Open(s.inputContext(), name)
	if err != nil {
		return nil, 0, notOpened(err)
	}
	return f, f.Size(), nil
}

// inputContext returns a context that ends with an interrupt.
func (s *session) inputContext() context.Context {
	if stdin, ok := s.in.(*interruptible); ok {
		return stdin.ctx
	}
	return context.Background()
}

// storeOptions returns the options for the store at an address. The first time that this is on S3, it warns about the
// settings that are not used.
func (s *session) storeOptions(address string) objectstore.Options {
	if objectstore.IsURL(address) && !s.warnedOfS3 {
		s.warnedOfS3 = true
		s.warn(objectstore.Warnings(s.getenv)...)
	}
	return objectstore.Options{Getenv: s.getenv}
}

// fullPath returns the absolute name of a file with slashes, and "" for the standard input.
func (s *session) fullPath(name string) string {
	if objectstore.IsURL(name) {
		return name
	}
	full, err := filepath.Abs(s.path(name))
	if err != nil || name == "-" {
		return ""
	}
	return filepath.ToSlash(full)
}

// findFiles returns the files with records in a folder, or those that match a pattern. It returns nil if the name is
// that of a single file, or of nothing, which openInput then reports.
func (s *session) findFiles(name string) (files []recordfile.File, err error) {
	address, ctx := s.path(name), s.inputContext()
	several, pattern := s.namesSeveral(ctx, address)
	if !several {
		return nil, nil
	}
	store, all, err := objectstore.Find(ctx, address, pattern, s.storeOptions(address))
	if err != nil {
		if !pattern && objectstore.IsURL(address) && !strings.HasSuffix(address, "/") && errors.Is(err, os.ErrPermission) {
			return nil, nil // most likely a missing file was meant
		}
		return nil, err
	}
	s.warnOfTableFormats(name, all)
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
			files = append(files, recordfile.File{Name: file, Path: s.fullPath(file), Size: e.Size,
				Open: func() (io.ReadCloser, error) { return store.Open(ctx, e.Name) }})
		}
	}
	if len(skipped) > 0 {
		s.warn(fmt.Sprintf("%s in %s, such as %s, %s skipped for the extension; to read them, name a pattern like '%s'",
			plural(len(skipped), "file"), name, skipped[0], strings.TrimSpace(wasOrWere(int64(len(skipped)))),
			store.Address("**/*"+filepath.Ext(skipped[0]))))
	}
	if len(links) > 0 {
		s.warn(fmt.Sprintf("%s in %s, such as %s, %s skipped, because links are followed only to files that exist; "+
			"to read a linked folder, name the link itself", plural(len(links), "symbolic link"), name, links[0],
			strings.TrimSpace(wasOrWere(int64(len(links))))))
	}
	if len(files) == 0 && (pattern || len(all) > 0 || !objectstore.IsURL(address) || strings.HasSuffix(address, "/")) {
		return nil, &failure{exit: exitNotFound, code: "no_such_file", text: "there are no files with records in " + name}
	}
	return files, nil
}

// warnOfTableFormats warns if files belong to a table with a log, which alone tells the present files from former ones.
func (s *session) warnOfTableFormats(name string, all []objectstore.Entry) {
	for _, format := range []struct{ log, name string }{{"/_delta_log/", "Delta Lake"}, {"/.hoodie/", "Hudi"}} {
		if slices.ContainsFunc(all, func(e objectstore.Entry) bool { return strings.Contains("/"+e.Name, format.log) }) {
			s.warn(fmt.Sprintf("%s has a table of %s, whose log Leat does not read, so rows that were changed or deleted may "+
				"be among the records; for the present rows, export the table to Parquet first", name, format.name))
		}
	}
}

// namesSeveral reports whether an address may be a folder or a pattern, and which of them. A file or folder that exists
// is never a pattern. On S3, all that is not a file may be a folder.
func (s *session) namesSeveral(ctx context.Context, address string) (several, pattern bool) {
	pattern = objectstore.IsPattern(address)
	if !objectstore.IsURL(address) {
		if info, err := os.Stat(address); err == nil {
			return info.IsDir() && address != "-", false
		}
		return pattern, pattern
	}
	store, name, err := objectstore.Beside(address, s.storeOptions(address))
	if err != nil {
		_, err = objectstore.New(address, s.storeOptions(address))
		return err == nil || pattern, pattern
	}
	f, err := store.Open(ctx, name)
	if err == nil {
		_ = f.Close() // nothing was read
	}
	// Rights that are limited to a prefix make S3 refuse to say that a file is missing.
	return errors.Is(err, os.ErrNotExist) || errors.Is(err, os.ErrPermission), pattern
}
