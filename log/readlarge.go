package log

import (
	"errors"
	"fmt"
	"math"
)

// ownRead is the size, in multiples of Options.IndexBytes, up to which a frame is read into the buffer of its reader
// even if that has asked for less: 2 MiB by default.
const ownRead = 128

// frameTooLarge is the size of a frame that was not read, because it is larger than request.most.
type frameTooLarge int

func (e frameTooLarge) Error() string { return fmt.Sprintf("the frame has %d bytes", int(e)) }

// read reads in one of the forms. A frame has to be read whole to be verified. If a hundred readers did that at the
// same time for a few records each, they would take a hundred times its size. So large frames are left to readLarge.
func (r *reader) read(q request, buf []byte) (Frames, error) {
	q.most, q.repairs = math.MaxInt, maxRepairs
	if q.as == stored {
		q.repairs = 0
	} else if u := &r.unpacking; u.Unpacker != nil {
		q.most = max(q.maxBytes, cap(buf), ownRead*r.indexBytes)
		if q.as == unpacked {
			u.cache.pass(&u.cached, q.from)
		}
	}
	frames, err := r.readFrames(q, buf)
	if _, large := errors.AsType[frameTooLarge](err); !large {
		return frames, err
	}
	if frames, err = r.readLarge(q, buf); err == nil {
		return frames, nil
	}
	q.most = math.MaxInt
	return r.readFrames(q, buf) // repairs the damage, or reports it
}

// readLarge reads a large frame into memory of the Unpacker, and copies the requested part to buf. Afterwards the frame
// is divided, or its batch is in the cache, so the readers that have waited read only their parts. It repairs nothing,
// because other readers would wait for the network.
func (r *reader) readLarge(q request, buf []byte) (Frames, error) {
	r.readingLarge.Lock()
	defer r.readingLarge.Unlock()
	q.repairs = 0
	frames, err := r.readFrames(q, buf)
	size, large := errors.AsType[frameTooLarge](err)
	if !large {
		return frames, err
	}
	u := r.unpacking.Unpacker
	defer u.reading.reserve(int(size))()
	whole := u.cache.buffers.get(int(size) + q.maxBytes) // small batches are unpacked behind the frame
	defer u.cache.buffers.put(whole)
	most := q.most
	q.most = math.MaxInt
	if frames, err = r.readFrames(q, whole); err == nil && frames.part.count == 0 && frames.SizeBytes() > most {
		frames, err = r.readFrames(q, whole) // now it is divided
	}
	frames.buf = append(buf[:0], frames.buf[frames.start:frames.end]...)
	frames.start, frames.end = 0, len(frames.buf)
	return frames, err
}
