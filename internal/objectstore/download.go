package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

// unknownEnd means that only the end of the response shows the end of an object. Google Cloud Storage sends no length
// if it decompresses one.
const unknownEnd = math.MaxInt64

// download reads one version of an object.
type download struct {
	*bucket
	ctx       context.Context
	key, etag string
	size      int64 // -1 if the store does not tell

	at, end int64         // the bytes that Read has yet to return; end may be unknownEnd
	body    io.ReadCloser // has those bytes; nil if there is no request
	cancel  context.CancelFunc
}

func (b *bucket) open(ctx context.Context, name string) (File, error) {
	info, err := b.stat(ctx, b.prefix+name)
	if err != nil {
		return nil, b.explain(err)
	}
	d := &download{bucket: b, ctx: ctx, key: b.prefix + name, etag: info.ETag, size: info.Size, end: info.Size}
	if d.size < 0 {
		d.end = unknownEnd
	}
	return d, nil
}

func (b *bucket) openRange(ctx context.Context, name string, end int64) (File, error) {
	return &download{bucket: b, ctx: ctx, key: b.prefix + name, size: end, end: end}, nil
}

func (d *download) Size() int64 { return d.size }

func (d *download) Read(p []byte) (n int, err error) {
	if d.at >= d.end {
		return 0, io.EOF
	}
	for try := 1; len(p) > 0; try++ {
		if err := d.request(); err != nil {
			return 0, err
		}
		stalled := time.AfterFunc(patience, d.cancel)
		n, err = d.body.Read(p)
		stalled.Stop()
		d.at += int64(n)
		if err != nil {
			_ = d.Close() // the next request continues at d.at
		}
		switch {
		case err == io.EOF && d.end == unknownEnd && d.at >= d.size:
			d.end = d.at
			return n, err
		case n > 0 || err == nil:
			return n, nil
		case d.ctx.Err() != nil:
			return 0, context.Cause(d.ctx)
		case try == attempts: // not io.ErrUnexpectedEOF, which would mean that the file is too short
			return 0, errors.New("the download was interrupted too often: " + err.Error())
		}
	}
	return 0, nil
}

// request asks for the remaining bytes, unless that has been done.
func (d *download) request() error {
	if d.body != nil {
		return nil
	}
	var options minio.GetObjectOptions
	if d.end == unknownEnd {
		options.Set("Range", fmt.Sprintf("bytes=%d-", d.at))
	} else if err := options.SetRange(d.at, d.end-1); err != nil {
		return err
	}
	if d.etag != "" && !strings.HasPrefix(d.etag, "W/") { // a weak one never matches
		_ = options.SetMatchETag(d.etag) // it only fails for ""
	}
	ctx, cancel := context.WithCancel(d.ctx)
	var body io.ReadCloser
	var info minio.ObjectInfo
	err := d.call(ctx, func(c *minio.Core) (err error) {
		body, info, _, err = c.GetObject(ctx, d.name, d.key, options)
		return err
	})
	if err != nil {
		cancel()
		switch minio.ToErrorResponse(err).Code {
		case minio.PreconditionFailed:
			return errors.New("the file was replaced while it was being read")
		case minio.InvalidRange:
			return io.ErrUnexpectedEOF
		}
		return d.explain(err)
	}
	if d.at == 0 && d.end == d.size && (info.Size < 0 || info.Size > d.size) { // size may be that of the stored bytes
		d.end = unknownEnd
	}
	d.body, d.cancel = body, cancel
	return nil
}

func (d *download) ReadAt(p []byte, offset int64) (int, error) {
	if d.size < 0 && offset > 0 {
		return 0, errors.New("the store does not tell the size of the file, so it can only be read from its beginning")
	}
	part := *d
	part.at, part.end, part.body = offset, offset+int64(len(p)), nil
	if d.size >= 0 {
		part.end = min(part.end, d.size)
	}
	defer func() { _ = part.Close() }()
	n, err := io.ReadFull(&part, p)
	if errors.Is(err, io.ErrUnexpectedEOF) && part.at >= d.size {
		err = io.EOF
	}
	return n, err
}

func (d *download) Close() error {
	if d.body != nil {
		_ = d.body.Close() // it was only read
		d.cancel()
		d.body = nil
	}
	return nil
}
