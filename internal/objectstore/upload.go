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
	// firstPartBytes is the size of the first parts of an upload. It doubles after each partsOfOneSize parts, because S3
	// accepts at most 10,000 parts and the size of a file is not known in advance.
	firstPartBytes = 8 << 20
	partsOfOneSize = 1000
	// abortTime limits the attempt to free the parts of an upload that has failed.
	abortTime = 2 * time.Second
)

// upload writes one object. A small one takes a single request, and a large one is sent in parts.
type upload struct {
	*bucket
	ctx    context.Context
	key    string
	buffer []byte
	id     string // "" before the first part
	parts  []minio.CompletePart
	size   int64 // of the parts
	err    error
}

func (b *bucket) put(ctx context.Context, name string, write func(io.Writer) error) error {
	u := &upload{bucket: b, ctx: ctx, key: b.prefix + name}
	err := write(u)
	if u.err != nil { // write may have wrapped or dropped it
		err = u.err
	}
	if err == nil {
		err = b.explain(u.finish())
	}
	if err != nil && u.id != "" {
		aborting, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTime)
		defer cancel()
		_ = b.client.AbortMultipartUpload(aborting, b.name, u.key, u.id) // otherwise DeleteUnfinished frees the parts
	}
	return err
}

func (u *upload) Write(p []byte) (written int, _ error) {
	for u.err == nil && written < len(p) {
		room := firstPartBytes<<(len(u.parts)/partsOfOneSize) - len(u.buffer)
		if room == 0 {
			u.err = u.explain(u.sendPart())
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
	ctx, cancel := context.WithTimeout(u.ctx, patience*time.Duration(1+len(u.buffer)/firstPartBytes))
	return ctx, cancel, base64.StdEncoding.EncodeToString(sum[:])
}

func (u *upload) sendPart() (err error) {
	ctx, cancel, checksum := u.request()
	defer cancel()
	if u.id == "" {
		if u.id, err = u.client.NewMultipartUpload(ctx, u.name, u.key, minio.PutObjectOptions{}); err != nil {
			return err
		}
	}
	number := len(u.parts) + 1
	part, err := u.client.PutObjectPart(ctx, u.name, u.key, u.id, number, bytes.NewReader(u.buffer), int64(len(u.buffer)),
		minio.PutObjectPartOptions{Md5Base64: checksum, DisableContentSha256: true})
	u.size += int64(len(u.buffer))
	u.parts, u.buffer = append(u.parts, minio.CompletePart{PartNumber: number, ETag: part.ETag}), u.buffer[:0]
	return err
}

func (u *upload) finish() error {
	if u.id == "" {
		ctx, cancel, checksum := u.request()
		defer cancel()
		_, err := u.client.PutObject(ctx, u.name, u.key, bytes.NewReader(u.buffer), int64(len(u.buffer)), checksum, "",
			minio.PutObjectOptions{DisableContentSha256: true})
		return err
	}
	if err := u.sendPart(); err != nil { // Write has left at least one byte
		return err
	}
	// A store may take many minutes to join the parts of a very large object.
	ctx, cancel := context.WithTimeout(u.ctx, patience*time.Duration(1+len(u.parts)/100))
	defer cancel()
	before, known := u.present(ctx)
	_, err := u.client.CompleteMultipartUpload(ctx, u.name, u.key, u.id, u.parts, minio.PutObjectOptions{})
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
	info, err := u.client.StatObject(ctx, u.name, u.key, minio.StatObjectOptions{})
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
