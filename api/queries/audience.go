package queries

import (
	"leat/api/access"
	"leat/queries/manage/status"
	"leat/queries/stored/authz"
)

// AudienceOf returns the audience for the grants of a token, or nil if they cover all queries.
func AudienceOf(grants access.Grants, s *Service) *status.Audience {
	if !grants.Limited(access.Query) {
		return nil
	}
	return &status.Audience{
		Touched:     s.Dependencies.Touched,
		CoversQuery: func(t authz.Touched) bool { return coversQuery(grants, t) },
		CoversName:  grants.Knows,
	}
}

// ReaderFilter returns a function that removes the queries that the grants do not cover from an error about readers.
func ReaderFilter(s *Service) func(access.Grants, error) error {
	return func(grants access.Grants, err error) error { return AudienceOf(grants, s).Error(err) }
}
