package streamfs

import (
	"io"
	"io/fs"

	"leat/log"
)

// File is an open file or directory. Only one goroutine at a time may call Read, Write and Seek.
type File struct {
	log.File
	info     fs.FileInfo // as of the opening, because the file may outlive its name
	position int64
}

// Read implements io.Reader. Like an os.File, it returns io.EOF only without bytes.
func (f *File) Read(p []byte) (int, error) {
	n, err := f.ReadAt(p, f.position)
	f.position += int64(n)
	if n > 0 && err == io.EOF {
		err = nil
	}
	return n, err
}

// Write implements io.Writer.
func (f *File) Write(p []byte) (int, error) {
	n, err := f.WriteAt(p, f.position)
	f.position += int64(n)
	return n, err
}

// Seek implements io.Seeker.
func (f *File) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekCurrent:
		offset += f.position
	case io.SeekEnd:
		size, err := f.Size()
		if err != nil {
			return 0, err
		}
		offset += size
	}
	if offset < 0 {
		return 0, fs.ErrInvalid
	}
	f.position = offset
	return offset, nil
}

// Stat describes the file, with its current size.
func (f *File) Stat() (fs.FileInfo, error) {
	size, err := f.Size()
	return resized{f.info, size}, err
}

type resized struct {
	fs.FileInfo
	size int64
}

func (r resized) Size() int64 { return r.size }
