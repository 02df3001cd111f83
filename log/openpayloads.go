package log

import (
	"slices"
	"sync"
)

// openPayloads keeps the most recently read payload files open, so that a scan opens each of them once and not for
// every read. A reader takes a file out while it uses it. So nothing closes a file that is in use, and a second reader
// of the same file opens its own. A nil *openPayloads keeps no files. All methods are safe for concurrent use.
type openPayloads struct {
	limit int

	mu    sync.Mutex
	files []openPayload // the one that was used last is at the end
}

// openPayload is a payload file that was opened through the links of a segment.
type openPayload struct {
	File
	segment *segmentFile
	number  uint64 // see Payload.File
}

// take removes a file from the list and returns it, or returns nil if it is not open.
func (o *openPayloads) take(segment *segmentFile, number uint64) File {
	if o == nil {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for i, p := range slices.Backward(o.files) {
		if p.segment == segment && p.number == number {
			o.files = slices.Delete(o.files, i, i+1)
			return p.File
		}
	}
	return nil
}

// keep adds a file to the list, and closes the least recently used one if there are too many. The segment must be open.
func (o *openPayloads) keep(p openPayload) {
	if o != nil {
		o.mu.Lock()
		o.files = append(o.files, p)
		if len(o.files) <= o.limit {
			o.mu.Unlock()
			return
		}
		p = o.files[0]
		o.files = slices.Delete(o.files, 0, 1)
		o.mu.Unlock()
	}
	_ = p.Close() // only read, so an error does not matter
}

// closeAll closes all files, and reports whether there were any.
func (o *openPayloads) closeAll() bool { return o.close(func(openPayload) bool { return true }) }

// close closes the files for which selected returns true, and reports whether there were any.
func (o *openPayloads) close(selected func(openPayload) bool) bool {
	if o == nil {
		return false
	}
	var closing []File
	o.mu.Lock()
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
