package objectstore

import (
	"cmp"
	"context"
	"net/http"

	"github.com/minio/minio-go/v7"
)

// regionalClient signs its requests for one region.
type regionalClient struct {
	*minio.Core
	region string // "" = the client asks the store
}

// clientFor returns a client for a region. For Amazon S3, the region also selects the endpoint.
func (b *bucket) clientFor(region string) (*regionalClient, error) {
	options := b.options
	options.Region = region
	core, err := minio.NewCore(b.endpoint.Host, &options)
	return &regionalClient{core, region}, err
}

// call runs send, through which every request has to go. The configured region is usually that of the machine, and the
// bucket may be elsewhere. If the store says so, call runs send once more for the bucket's region.
func (b *bucket) call(ctx context.Context, send func(*minio.Core) error) error {
	client := b.client.Load()
	err := send(client.Core)
	if !mayBeMisdirected(err) {
		return err
	}
	region := minio.ToErrorResponse(err).Region
	if region == "" {
		region = b.askRegion(ctx, client.region)
	}
	if region == "" || region == client.region {
		return err
	}
	if client, err = b.clientFor(region); err != nil {
		return err
	}
	b.client.Store(client)
	return send(client.Core)
}

// mayBeMisdirected reports whether an error is one with which stores answer a request for the wrong region.
func mayBeMisdirected(err error) bool {
	switch answer := minio.ToErrorResponse(err); answer.StatusCode {
	case http.StatusMovedPermanently, http.StatusFound, http.StatusTemporaryRedirect:
		return true
	case http.StatusBadRequest:
		switch answer.Code {
		case minio.AuthorizationHeaderMalformed, minio.InvalidRegion, "IllegalLocationConstraintException",
			"400 Bad Request": // the answer to HEAD has no body with a code
			return true
		}
	}
	return false
}

// askRegion returns the region of the bucket if the store refuses requests for another one, and otherwise "". Amazon
// S3 names it in a header of HeadBucket. Other stores name it only in the body of an error, which a listing has.
func (b *bucket) askRegion(ctx context.Context, refused string) string {
	client, err := b.clientFor(cmp.Or(refused, "us-east-1")) // without a region, it would only ask for the location again
	if err != nil {
		return ""
	}
	_, err = client.BucketExists(ctx, b.name)
	if region := minio.ToErrorResponse(err).Region; err == nil || region != "" {
		return region
	}
	for object := range client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix, MaxKeys: 1}) {
		return minio.ToErrorResponse(object.Err).Region
	}
	return ""
}
