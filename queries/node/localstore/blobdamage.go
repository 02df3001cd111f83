package localstore

import (
	"context"
	"fmt"

	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble 2.1 panics if it opens a blob file that is missing or has a damaged footer. In a compaction that would end the
// process. So such files are found before Pebble sees them, and are reported as ordinary errors, which fail the store.

func (f *files) openBlob(name string, options ...vfs.OpenOption) (vfs.File, error) {
	opened, err := f.FS.Open(name, options...)
	if err == nil {
		if err = checkFooter(opened); err == nil {
			return opened, nil
		}
		_ = opened.Close()
	}
	return nil, fmt.Errorf("open the blob file %s: %v", f.PathBase(name), err) // Pebble must not find the cause
}

// checkFooter returns an error unless Pebble accepts the footer of a blob file. It leaves the file open.
func checkFooter(file vfs.File) error {
	readable, err := sstable.NewSimpleReadable(file)
	if err == nil {
		_, err = blob.NewFileReader(context.Background(), readable, blob.FileReaderOptions{})
	}
	return err
}

// checkBlobsExist returns an error if the manifest names a blob file that is missing. Pebble lists the directory when
// it opens, and does not even try to open such a file. No compaction may have begun.
func (s *pebbleStore) checkBlobsExist() error {
	for each := range s.db.DebugCurrentVersion().BlobFiles.All() {
		path := s.files.PathJoin(s.folder.path(s.name), each.Physical.FileNum.String()+".blob")
		if _, err := s.files.Stat(path); err != nil {
			return err
		}
	}
	return nil
}
