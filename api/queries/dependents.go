package queries

import (
	"context"

	"leat/api/access"
)

// CheckTopicDeletion is Changes.CheckTopicDeletion for a client with some grants.
func (s *Service) CheckTopicDeletion(ctx context.Context, grants access.Grants, topic string) error {
	return s.Changes.CheckTopicDeletion(WithGrants(ctx, grants), topic)
}

// CheckTopicGrowth is Changes.CheckTopicGrowth for a client with some grants.
func (s *Service) CheckTopicGrowth(ctx context.Context, grants access.Grants, topic string) error {
	return s.Changes.CheckTopicGrowth(WithGrants(ctx, grants), topic)
}

// CheckSchemaDeletion is Changes.CheckSchemaDeletion for a client with some grants.
func (s *Service) CheckSchemaDeletion(ctx context.Context, grants access.Grants, subject string, ids []int) error {
	return s.Changes.CheckSchemaDeletion(WithGrants(ctx, grants), subject, ids)
}
