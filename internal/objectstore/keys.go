package objectstore

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"leat/internal/redirect"
	"leat/internal/renewal"
)

// Keys sign requests to AWS. SessionToken is empty unless they are temporary.
type Keys struct{ ID, Secret, SessionToken string }

// KeySource has the credentials for S3 or another service of AWS. It is safe for concurrent use.
type KeySource struct {
	service string // for messages
	getenv  func(string) string
	client  *http.Client
	cache   *renewal.Cache[Keys]
}

// NewKeySource returns an error if no credentials are configured. It sends no request. service is for messages.
func NewKeySource(service string, getenv func(string) string) (*KeySource, error) {
	e, err := readEnvironment(getenv)
	if err == nil {
		_, err = e.findCredentials(service)
	}
	if err != nil {
		return nil, err
	}
	return newKeySource(service, getenv, http.DefaultTransport), nil
}

func newKeySource(service string, getenv func(string) string, transport http.RoundTripper) *KeySource {
	client := &http.Client{Transport: wholeAnswers{transport}, CheckRedirect: redirect.Never}
	s := &KeySource{service: service, getenv: getenv, client: client}
	s.cache = renewal.New(s.fetch)
	return s
}

// Keys returns the current keys. It renews temporary ones before they expire.
func (s *KeySource) Keys(ctx context.Context) (Keys, error) {
	keys, err := s.cache.Get(ctx)
	if errors.Is(err, renewal.ErrPending) {
		err = fmt.Errorf("the source of the credentials for %s %w", s.service, err)
	}
	return keys, err
}

// refuse asks for an early renewal, because the service has refused a request.
func (s *KeySource) refuse() { s.cache.Refuse(func(Keys) bool { return true }) }

// fetch reads the files again, and asks the provider that they name.
func (s *KeySource) fetch(ctx context.Context) (none renewal.Lease[Keys], _ error) {
	e, err := readEnvironment(s.getenv)
	if err != nil {
		return none, err
	}
	provider, err := e.findCredentials(s.service)
	if err != nil {
		return none, err
	}
	v, err := provider(&credentials.CredContext{Client: s.client, Context: ctx})
	if err != nil {
		return none, err
	}
	keys := Keys{v.AccessKeyID, v.SecretAccessKey, v.SessionToken}
	switch {
	case keys.ID == "" || keys.Secret == "":
		return none, fmt.Errorf("the credentials for %s lack the access key or its secret", s.service)
	case v.Expiration.IsZero() || v.Expiration.Equal(rereadEachTime):
		return renewal.Lease[Keys]{Value: keys, RenewAt: v.Expiration}, nil
	}
	return renewal.Until(keys, v.Expiration), nil
}

// signing is a credentials.Provider that leaves the caching to its KeySource.
type signing struct{ source *KeySource }

func (signing) IsExpired() bool { return true }

func (s signing) Retrieve() (credentials.Value, error) { return s.RetrieveWithCredContext(nil) }

func (s signing) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	keys, err := s.source.Keys(contextOf(cc))
	return credentials.Value{
		AccessKeyID: keys.ID, SecretAccessKey: keys.Secret, SessionToken: keys.SessionToken,
		SignerType: credentials.SignatureV4,
	}, err
}
