package log

import (
	"slices"
	"sync"
)

// openPayloads keeps the most recently read payload files open, so that a scan opens each of them once and not for
// every read. A reader takes a file out while it uses it. So nothing closes a file that is in use, and a second reader
// of the same file opens its own. The zero value keeps no files. All methods are safe for concurrent use.
type openPayloads struct {
	limit int

	mu     sync.Mutex
	files  []openPayload // the one that was used last is at the end
	closes uint64        // number of calls of close
}

// openPayload is a payload file that was opened through the links of a segment.
type openPayload struct {
	File
	segment *segmentFile
	number  uint64 // see Payload.File
	closes  uint64 // openPayloads.closes when it was taken
}

// take removes a file from the list and returns it. If it is not open, File is nil, and the caller opens it.
func (o *openPayloads) take(segment *segmentFile, number uint64) openPayload {
	taken := openPayload{segment: segment, number: number}
	o.mu.Lock()
	defer o.mu.Unlock()
	taken.closes = o.closes
	for i, p := range slices.Backward(o.files) {
		if p.segment == segment && p.number == number {
			o.files = slices.Delete(o.files, i, i+1)
			taken.File = p.File
			break
		}
	}
	return taken
}

// keep gives back a file that was taken. Its segment must be open.
func (o *openPayloads) keep(p openPayload) {
	if unwanted := o.add(p); unwanted != nil {
		_ = unwanted.Close() // only read, so an error does not matter
	}
}

// add adds a file to the list, and returns the least recently used one if there are too many. It returns the file
// itself if close has been called since it was taken, because that call could not see it.
func (o *openPayloads) add(p openPayload) (unwanted File) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if p.closes != o.closes {
		return p.File
	}
	o.files = append(o.files, p)
	if len(o.files) > o.limit {
		unwanted = o.files[0].File
		o.files = slices.Delete(o.files, 0, 1)
	}
	return unwanted
}

// closeAll closes all files, and reports whether there were any.
func (o *openPayloads) closeAll() bool { return o.close(func(openPayload) bool { return true }) }

// close closes the files for which selected returns true, and reports whether there were any.
func (o *openPayloads) close(selected func(openPayload) bool) bool {
	var closing []File
	o.mu.Lock()
	o.closes++
	o.files = slices.DeleteFunc(o.files, func(p openPayload) bool {
		if !selected(p) {
			return false
		}
		closing = append(closing, p.File)
		return true
	})
	o.mu.Unlock()
	for _, f := range closing {
		_ = f.Close() // only read, so an error does not matter
	}
	return len(closing) > 0
}
