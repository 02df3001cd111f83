package objectstore

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

const (
	// attempts is how often a request is sent before its error is returned. The pauses add up to a few seconds.
	attempts = 5
	// patience is how long a store may take for a request, or for the next bytes of a download.
	patience = 2 * time.Minute
)

// bucket keeps files in a bucket of S3.
type bucket struct {
	name     string
	prefix   string // "", or it ends with a slash
	endpoint *url.URL
	keys     *KeySource
	options  minio.Options                  // without the region
	client   atomic.Pointer[regionalClient] // use it through call
	// encryption goes with the request that begins an upload. S3 refuses it with all others.
	encryption encrypt.ServerSide
}

// newBucket returns the bucket for BUCKET or BUCKET/PREFIX.
func newBucket(address string, getenv func(string) string) (*bucket, error) {
	b := &bucket{}
	b.name, b.prefix, _ = strings.Cut(address, "/")
	if s3utils.CheckValidBucketName(b.name) != nil || strings.Contains(b.name, ":") || !validPrefix(b.prefix) {
		return nil, errors.New("the address has to be like s3://bucket/prefix, without credentials and endpoint, " +
			"which AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_ENDPOINT_URL give")
	}
	if b.prefix != "" {
		b.prefix += "/"
	}
	s, err := readSettings(getenv)
	if err != nil {
		return nil, err
	}
	b.encryption = s.encryption
	secure := s.endpoint.Scheme == "https"
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	if secure && s.caBundle != "" {
		text, err := os.ReadFile(s.caBundle)
		if err != nil {
			return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
		}
		transport.TLSClientConfig.RootCAs = x509.NewCertPool()
		if !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("AWS_CA_BUNDLE: %s has no certificate in PEM", s.caBundle)
		}
	}
	b.endpoint = &url.URL{Scheme: s.endpoint.Scheme, Host: s.endpoint.Host}
	b.keys = newKeySource("S3", getenv, transport)
	b.options = minio.Options{
		Creds: credentials.New(signing{b.keys}), Secure: secure, BucketLookup: s.addressing,
		Transport: genuineAnswers{wholeAnswers{transport}}, MaxRetries: attempts,
	}
	client, err := b.clientFor(s.region)
	b.client.Store(client)
	return b, err
}

// explain adds a remedy to an error of the store.
func (b *bucket) explain(err error) error {
	if err == nil {
		return nil
	}
	if failed, ok := errors.AsType[*url.Error](err); ok && !errors.Is(err, context.Canceled) {
		// The cause is not wrapped, because it may be io.EOF, which would mean that a file has ended.
		return fmt.Errorf("no answer from %s: %v", b.endpoint, failed.Err)
	}
	switch minio.ToErrorResponse(err).Code {
	case minio.NoSuchKey:
		return fs.ErrNotExist
	case minio.NoSuchBucket:
		return fmt.Errorf("%s has no bucket %q: create it", b.endpoint, b.name)
	case minio.AccessDenied, minio.InvalidAccessKeyID, minio.SignatureDoesNotMatch, "ExpiredToken":
		b.keys.refuse()
		return fmt.Errorf("%w: check the credentials for %s and their rights (%w)",
			fs.ErrPermission, b.endpoint, err)
	}
	return err
}

func (b *bucket) list(ctx context.Context, prefix string, deep bool) (all []Entry, err error) {
	options := minio.ListObjectsOptions{Prefix: b.prefix + prefix, Recursive: deep}
	err = b.call(ctx, func(c *minio.Core) error {
		all = nil
		for object := range c.ListObjectsIter(ctx, b.name, options) {
			if object.Err != nil {
				return object.Err
			}
			if name := strings.TrimPrefix(object.Key, b.prefix); validName(name) { // others stand for folders
				all = append(all, Entry{Name: name, Size: object.Size, Modified: object.LastModified})
			}
		}
		return nil
	})
	if err != nil {
		return nil, b.explain(err)
	}
	return all, context.Cause(ctx)
}

func (b *bucket) stat(ctx context.Context, key string) (info minio.ObjectInfo, err error) {
	err = b.call(ctx, func(c *minio.Core) (err error) {
		info, err = c.StatObject(ctx, b.name, key, minio.StatObjectOptions{})
		return err
	})
	return info, err
}

func (b *bucket) delete(ctx context.Context, name string) error {
	return b.explain(b.call(ctx, func(c *minio.Core) error {
		return ignoreGone(c.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{}))
	}))
}

// ignoreGone returns nil for the error of deleting something that does not exist. For an object, S3 reports a success,
// but Google Cloud Storage does not.
func ignoreGone(err error) error {
	if code := minio.ToErrorResponse(err).Code; code == minio.NoSuchKey || code == minio.NoSuchUpload {
		return nil
	}
	return err
}

func (b *bucket) deleteUnfinished(ctx context.Context, prefix string, before time.Time) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return b.explain(b.call(ctx, func(c *minio.Core) (failed error) {
		for upload := range c.ListIncompleteUploads(ctx, b.name, b.prefix+prefix, true) {
			err := upload.Err
			if err == nil && !upload.Initiated.After(before) {
				err = c.AbortMultipartUpload(ctx, b.name, upload.Key, upload.UploadID)
			}
			failed = cmp.Or(failed, ignoreGone(err))
		}
		return failed
	}))
}
