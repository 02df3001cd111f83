package objectstore

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	// minPartBytes is the size of the parts of an upload, unless Expect announces a large file. All parts but the last
	// have one size, because Cloudflare R2 refuses an upload otherwise.
	minPartBytes = 8 << 20
	// maxPartBytes and maxParts are limits of S3.
	maxPartBytes = 5 << 30
	maxParts     = 10_000
	// expectedParts is the most parts that a file of the announced size has. The file may be four times as large.
	expectedParts = maxParts / 4
	// abortTime limits the attempt to free the parts of an upload that has failed.
	abortTime = 2 * time.Second
)

// upload writes one object. A small one takes a single request, and a large one is sent in parts.
type upload struct {
	*bucket
	ctx       context.Context
	key       string
	partBytes int
	buffer    []byte
	id        string // "" before the first part
	parts     []minio.CompletePart
	size      int64 // of the parts
	err       error
}

// Expect announces the approximate size of the file that is written to a writer of Store.Put. It has no effect on other
// writers, or once 8 MiB have been written.
func Expect(to io.Writer, size int64) {
	if u, ok := to.(*upload); ok && len(u.parts) == 0 {
		u.partBytes = max(u.partBytes, partBytesFor(size))
	}
}

// partBytesFor returns the size of the parts of a file that has about size bytes, in whole mebibytes.
func partBytesFor(size int64) int {
	const unit = 1 << 20
	return int(min(max((size/expectedParts+unit-1)/unit*unit, minPartBytes), maxPartBytes))
}

func (b *bucket) put(ctx context.Context, name string, write func(io.Writer) error) error {
	u := &upload{bucket: b, ctx: ctx, key: b.prefix + name, partBytes: minPartBytes}
	err := write(u)
	size := u.size + int64(len(u.buffer))
	if u.err != nil { // write may have wrapped or dropped it
		err = u.err
	}
	if err == nil {
		err = b.explainWrite(u.finish())
	}
	if err != nil && u.id != "" {
		aborting, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTime)
		defer cancel()
		// If this fails, DeleteUnfinished frees the parts.
		_ = b.call(aborting, func(c *minio.Core) error { return c.AbortMultipartUpload(aborting, b.name, u.key, u.id) })
	}
	if err != nil {
		return err
	}
	return b.confirm(ctx, u.key, size)
}

// confirm returns nil if the store shows an object with a size. The answer to an upload is no proof, because it may
// come from a proxy. The error is never fs.ErrNotExist, which callers take for the answer of a working store.
func (b *bucket) confirm(ctx context.Context, key string, size int64) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if info, err := b.stat(ctx, key); err == nil && info.Size == size {
		return nil
	}
	// The credentials may not allow reading, and a cache may have an old answer or omit the length.
	found := false
	err := b.call(ctx, func(c *minio.Core) error {
		for first := range c.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: key, MaxKeys: 1}) {
			found = first.Key == key && first.Size == size
			return first.Err
		}
		return nil
	})
	switch {
	case found:
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		return fmt.Errorf("the upload cannot be confirmed: %v", b.explain(err))
	}
	return fmt.Errorf("%s has accepted the upload, but does not have its %d bytes", b.endpoint, size)
}

func (u *upload) Write(p []byte) (written int, _ error) {
	for u.err == nil && written < len(p) {
		room := u.partBytes - len(u.buffer)
		if room == 0 {
			u.err = u.explainWrite(u.sendPart())
			continue
		}
		n := min(room, len(p)-written)
		u.buffer, written = append(u.buffer, p[written:written+n]...), written+n
	}
	return written, u.err
}

// request returns the context for sending the buffer, and the checksum with which the store tests it.
func (u *upload) request() (_ context.Context, _ context.CancelFunc, checksum string) {
	sum := md5.Sum(u.buffer)
	ctx, cancel := context.WithTimeout(u.ctx, patience*time.Duration(1+len(u.buffer)/minPartBytes))
	return ctx, cancel, base64.StdEncoding.EncodeToString(sum[:])
}

func (u *upload) sendPart() error {
	if len(u.parts) == maxParts {
		return fmt.Errorf("the file needs more than %d parts of %d MiB", maxParts, u.partBytes>>20)
	}
	ctx, cancel, checksum := u.request()
	defer cancel()
	if u.id == "" {
		err := u.call(ctx, func(c *minio.Core) (err error) {
			u.id, err = c.NewMultipartUpload(ctx, u.name, u.key, minio.PutObjectOptions{ServerSideEncryption: u.encryption})
			return err
		})
		if err != nil {
			return err
		}
	}
	number := len(u.parts) + 1
	var part minio.ObjectPart
	err := u.call(ctx, func(c *minio.Core) (err error) {
		part, err = c.PutObjectPart(ctx, u.name, u.key, u.id, number, bytes.NewReader(u.buffer), int64(len(u.buffer)),
			minio.PutObjectPartOptions{Md5Base64: checksum, DisableContentSha256: true})
		return err
	})
	u.size += int64(len(u.buffer))
	u.parts, u.buffer = append(u.parts, minio.CompletePart{PartNumber: number, ETag: part.ETag}), u.buffer[:0]
	return err
}

func (u *upload) finish() error {
	if u.id == "" {
		ctx, cancel, checksum := u.request()
		defer cancel()
		return u.call(ctx, func(c *minio.Core) error {
			_, err := c.PutObject(ctx, u.name, u.key, bytes.NewReader(u.buffer), int64(len(u.buffer)), checksum, "",
				minio.PutObjectOptions{DisableContentSha256: true, ServerSideEncryption: u.encryption})
			return err
		})
	}
	if err := u.sendPart(); err != nil { // Write has left at least one byte
		return err
	}
	// A store may take many minutes to join the parts of a very large object.
	ctx, cancel := context.WithTimeout(u.ctx, patience*time.Duration(1+u.size/(100*minPartBytes)))
	defer cancel()
	before, known := u.present(ctx)
	err := u.call(ctx, func(c *minio.Core) error {
		_, err := c.CompleteMultipartUpload(ctx, u.name, u.key, u.id, u.parts, minio.PutObjectOptions{})
		return err
	})
	if err == nil {
		return nil
	}
	// The store may have completed the upload although its answer was lost. A repeated request then finds no upload.
	// An older object of the same size must not be taken for the result.
	after, _ := u.present(ctx)
	if after.Size == u.size && (after.ETag == u.expectedETag() || known && after.ETag != before.ETag) {
		return nil
	}
	return err
}

// present describes the object that has the key now, and is zero if there is none. known is false if the store does
// not tell.
func (u *upload) present(ctx context.Context) (_ minio.ObjectInfo, known bool) {
	info, err := u.stat(ctx, u.key)
	if err != nil {
		return minio.ObjectInfo{}, minio.ToErrorResponse(err).Code == minio.NoSuchKey
	}
	return info, true
}

// expectedETag returns the ETag that most stores give to an object with these parts, unless they encrypt it.
func (u *upload) expectedETag() string {
	all := md5.New()
	for _, part := range u.parts {
		sum, _ := hex.DecodeString(part.ETag) // if it is no checksum, the result equals no ETag
		all.Write(sum)
	}
	return fmt.Sprintf("%x-%d", all.Sum(nil), len(u.parts))
}
