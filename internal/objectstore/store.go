// Package objectstore keeps files in a folder or in a bucket of S3 or a compatible store. A file is written as a whole:
// readers see all of it or nothing. This is the only package that imports minio-go.
package objectstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Options configure a Store.
type Options struct {
	// Getenv returns the variables that configure S3, see readSettings. A folder does not need it.
	Getenv func(string) string
	// Private makes the files in a folder readable by their owner only. Otherwise the umask decides.
	Private bool
}

// Store is a place for files. It is safe for concurrent use.
//
// The name of a file is relative to the place, and has slashes between its elements. No element may be empty, "." or
// "..", so a name cannot leave the place. A missing file gives an error that is fs.ErrNotExist.
type Store struct {
	address string // without a slash at the end
	backend backend
}

// backend gets valid names. The prefixes that it gets are valid names, or "", or either followed by a slash.
type backend interface {
	put(ctx context.Context, name string, write func(io.Writer) error) error
	open(ctx context.Context, name string) (File, error)
	// openRange is like open for a caller that only reads before the position end. It may leave errors to the read.
	openRange(ctx context.Context, name string, end int64) (File, error)
	list(ctx context.Context, prefix string, deep bool) ([]Entry, error)
	delete(ctx context.Context, name string) error
	deleteUnfinished(ctx context.Context, prefix string, before time.Time) error
}

// File is an open file. It is not safe for concurrent use.
type File interface {
	io.ReadCloser
	io.ReaderAt
	// Size returns the size in bytes, or -1 if it is unknown, as for a pipe. Such a file may not support ReadAt.
	Size() int64
}

// Entry describes a file.
type Entry struct {
	Name     string
	Size     int64
	Modified time.Time
	// Unfollowed marks a symbolic link that leads to a folder or to nothing. Only Find returns these.
	Unfollowed bool
}

const s3Scheme = "s3://"

// IsURL reports whether an address begins with s3:// or another scheme, so that it is not the path of a file.
func IsURL(address string) bool { return scheme.MatchString(address) }

// scheme matches the beginning of a URL.
var scheme = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]*://`)

// ResemblesURL reports whether an address is the path of a folder, but was probably meant as a URL, like s3:/bucket.
// A path that begins with ./ or / never is.
func ResemblesURL(address string) bool { return !IsURL(address) && mistypedScheme.MatchString(address) }

// mistypedScheme matches any scheme with its colon, and the usual ones without it.
var mistypedScheme = regexp.MustCompile(`(?i)^\s*([a-z][a-z0-9+.-]*\s*:|:/|(s3[an]?|gs|https?)(;/|//))`)

// New returns the store at an address, which is s3://BUCKET, s3://BUCKET/PREFIX or the path of a folder. It neither
// connects to the store nor creates the folder.
func New(address string, o Options) (*Store, error) {
	s := &Store{address: strings.TrimRight(address, "/")}
	var err error
	switch {
	case strings.HasPrefix(address, s3Scheme):
		s.backend, err = newBucket(strings.TrimRight(address[len(s3Scheme):], "/"), o.Getenv)
	case IsURL(address):
		err = fmt.Errorf("%s is not supported: give a folder or s3://BUCKET/PREFIX, and set AWS_ENDPOINT_URL for "+
			"a store that is compatible with S3", scheme.FindString(address))
	case address == "":
		err = fmt.Errorf("the address is empty: give a folder or s3://BUCKET/PREFIX")
	default:
		s.backend = &folder{dir: address, private: o.Private}
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// Beside returns the store that has the file at an address, and the name of the file in it.
func Beside(address string, o Options) (s *Store, name string, err error) {
	at := strings.LastIndexByte(address, '/') + 1
	place, name := address[:at], address[at:]
	if place == s3Scheme || !validName(name) {
		return nil, "", fmt.Errorf("%s lacks the name of a file, as in s3://bucket/folder/name", address)
	}
	place = cmp.Or(place, "./")
	s, err = New(place, o)
	return s, name, err
}

// Address returns the address of a file, for messages.
func (s *Store) Address(name string) string {
	if s.address == "." {
		return name
	}
	return s.address + "/" + name
}

// String returns the address of the store.
func (s *Store) String() string { return s.address }

func validName(name string) bool {
	return !strings.ContainsRune(name, 0) && !slices.ContainsFunc(strings.Split(name, "/"), func(element string) bool {
		return element == "" || element == "." || element == ".."
	})
}

// do checks a name, calls a function and adds the address to its error.
func (s *Store) do(verb, name string, valid bool, call func() error) error {
	err := fs.ErrInvalid
	if valid {
		err = call()
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", verb, s.Address(name), err)
	}
	return nil
}

func validPrefix(prefix string) bool {
	return prefix == "" || validName(strings.TrimSuffix(prefix, "/"))
}

// Put stores what write writes as a file, or replaces the file. It succeeds only if the file is durable, and a bucket
// has shown it in answer to another request. If write fails, nothing changes, and the error wraps that of write. If the
// file may exceed 78 GiB, write has to call Expect first.
//
// Put needs about 8 MiB of memory, and a thousandth of the size at most for a very large file.
func (s *Store) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	return s.do("write", name, validName(name), func() error { return s.backend.put(ctx, name, write) })
}

// Open opens a file. Its reads end with ctx. They continue by themselves if a connection breaks.
func (s *Store) Open(ctx context.Context, name string) (f File, err error) {
	err = s.do("open", name, validName(name), func() (err error) {
		f, err = s.backend.open(ctx, name)
		return err
	})
	return f, err
}

// ReadRange fills buf with the bytes of a file from a position on. Unlike Open, it needs only one request. If the file
// ends too early, the error is io.ErrUnexpectedEOF.
func (s *Store) ReadRange(ctx context.Context, name string, pos int64, buf []byte) error {
	return s.do("read", name, validName(name), func() error {
		f, err := s.backend.openRange(ctx, name, pos+int64(len(buf)))
		if err != nil {
			return err
		}
		defer f.Close()
		switch n, err := f.ReadAt(buf, pos); {
		case n == len(buf):
			return nil
		case errors.Is(err, io.EOF):
			return io.ErrUnexpectedEOF
		default:
			return err
		}
	})
}

// List returns the files whose names begin with a prefix and have no further slash, sorted by name.
func (s *Store) List(ctx context.Context, prefix string) ([]Entry, error) {
	return s.list(ctx, prefix, false)
}

// ListAll returns all files whose names begin with a prefix, sorted by name.
func (s *Store) ListAll(ctx context.Context, prefix string) ([]Entry, error) {
	return s.list(ctx, prefix, true)
}

func (s *Store) list(ctx context.Context, prefix string, deep bool) (all []Entry, err error) {
	err = s.do("list", prefix, validPrefix(prefix), func() (err error) {
		all, err = s.backend.list(ctx, prefix, deep)
		return err
	})
	slices.SortFunc(all, func(a, b Entry) int { return strings.Compare(a.Name, b.Name) })
	return all, err
}

// Delete deletes a file. A missing one is not an error.
func (s *Store) Delete(ctx context.Context, name string) error {
	return s.do("delete", name, validName(name), func() error { return s.backend.delete(ctx, name) })
}

// DeleteUnfinished frees the space of calls of Put that a crash has interrupted, for the names with a prefix. It leaves
// those that were begun after a time. A Put that is still running may fail.
func (s *Store) DeleteUnfinished(ctx context.Context, prefix string, before time.Time) error {
	return s.do("delete the unfinished files", prefix, validPrefix(prefix), func() error {
		return s.backend.deleteUnfinished(ctx, prefix, before)
	})
}
