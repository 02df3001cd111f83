package change

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/internal/loss"
	"leat/log/bus"
	"leat/queries/spec/sqltable"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
)

// This file finds what a change of a topic or a schema would break. Dependents that the caller may not see count
// too, but are not named. Completed queries count, because SQL needs their plans to read their results.

// CheckTopicDeletion passes the queries, tables and plain views that use one of the topics to loss.Check.
func (s *Service) CheckTopicDeletion(ctx context.Context, topics ...string) error {
	dependents, err := s.usersOf(ctx, topics)
	if err != nil {
		return err
	}
	action := `deleting topic "` + strings.Join(topics, `", topic "`) + `"`
	_, err = loss.Check(ctx, loss.Damage{Action: action, Dependents: dependents})
	return err
}

// CheckTopicGrowth is like CheckTopicDeletion for adding partitions, which moves keys to other partitions.
func (s *Service) CheckTopicGrowth(ctx context.Context, topic string) error {
	if err := s.checkGrowthOfTable(ctx, topic); err != nil {
		return err
	}
	groups, err := s.compiler.tables.OrderedQueues(topic)
	if err != nil {
		return err
	}
	damage := loss.Damage{
		Action: fmt.Sprintf("adding partitions to topic %q", topic),
		Remedy: `a key's jobs keep their order only within a partition, so stop the producers, let the workers finish, ` +
			`and turn "ordered" off for the change`,
	}
	for _, group := range groups {
		damage.Dependents = append(damage.Dependents, fmt.Sprintf("ordered queue %q", group))
	}
	_, err = loss.Check(ctx, damage)
	return err
}

// checkGrowthOfTable refuses new partitions for a compacted topic with records. In its new partition, the tombstone of
// a key expires without having removed the old record, so a deleted row returns.
func (s *Service) checkGrowthOfTable(ctx context.Context, topic string) error {
	dependents, err := s.usersOf(ctx, []string{topic})
	if err != nil || dependents == nil {
		return err
	}
	t, _ := s.topics.Topic(topic)
	if compacted, err := s.compiler.tables.IsCompacted(topic); err != nil || !compacted {
		return err
	}
	if found, err := s.hasRecord(ctx, t, func([]byte) bool { return true }); err != nil || !found {
		return err
	}
	_, err = loss.Check(ctx, loss.Damage{
		Action: fmt.Sprintf("adding partitions to compacted topic %q", topic), Dependents: dependents,
		Losses: []string{"rows that are deleted later would return when their tombstones expire"},
		Remedy: "copy the rows to a new topic with more partitions instead",
	})
	return err
}

// usersOf describes the queries, tables and plain views that use one of the topics.
func (s *Service) usersOf(ctx context.Context, topics []string) ([]string, error) {
	if err := s.topics.Barrier(ctx, bus.MetaShard); err != nil {
		return nil, fmt.Errorf("wait for the log to catch up: %w", err)
	}
	users, err := s.dependencies.TopicUsers(topics)
	if err != nil {
		return nil, err
	}
	queries, err := s.describeQueries(ctx, func(q *catalogue.Query) bool { return slices.Contains(users, q.Name) })
	if err != nil {
		return nil, err
	}
	declared, err := s.compiler.tables.Declarations(authz.Unrestricted(ctx))
	if err != nil {
		return nil, err
	}
	var tables []string
	for _, d := range declared {
		// A table over a source's topic has no rows of its own, and serves again if the source returns.
		if t, _ := s.topics.Topic(d.Topic); slices.Contains(topics, d.Topic) && t.Source() == "" {
			tables = append(tables, describeDependent("table", d.Name, authz.CheckTable(ctx, d.Name)))
		}
	}
	isTopic := func(d *sqltable.Definition) bool { return d.Kind != sqltable.Query && slices.Contains(topics, d.Topic) }
	views, err := s.viewsReading(ctx, isTopic, topics...)
	return slices.Compact(slices.Concat(queries, tables, views)), err
}

// CheckSchemaDeletion passes the queries and the records that need the schemas with some IDs to loss.Check. subject is
// the last one that has them.
func (s *Service) CheckSchemaDeletion(ctx context.Context, subject string, ids []int) error {
	if err := s.topics.Barrier(ctx, bus.MetaShard); err != nil {
		return fmt.Errorf("wait for the log to catch up: %w", err)
	}
	needs := func(v *catalogue.Query) bool { return v.NeedsSchema(ids) }
	queries, err := s.describeQueries(ctx, func(q *catalogue.Query) bool { return slices.ContainsFunc(q.Jobs(), needs) })
	if err != nil {
		return err
	}
	damage := loss.Damage{Action: fmt.Sprintf("deleting a schema of subject %q permanently", subject), Dependents: queries}
	if queries == nil {
		damage.Losses, damage.Remedy = s.recordsWithSchema(ctx, subject, ids), "delete these records first"
	}
	_, err = loss.Check(ctx, damage)
	return err
}

// describeQueries describes the queries for which a condition is true.
func (s *Service) describeQueries(ctx context.Context, is func(*catalogue.Query) bool) (texts []string, _ error) {
	all, err := s.catalogue.All()
	if all == nil { // otherwise the error is about a query that cannot be decoded, which needs nothing
		return nil, err
	}
	for _, q := range all {
		if is(q) {
			texts = append(texts, describeDependent("query", q.Name, authz.CheckQuery(ctx, q)))
		}
	}
	return slices.Compact(texts), nil
}

// viewsReading describes the plain views that read a table for which a condition is true. names has the names of
// these tables.
func (s *Service) viewsReading(
	ctx context.Context, is func(*sqltable.Definition) bool, names ...string,
) (texts []string, _ error) {
	views, err := s.compiler.tables.ViewsMentioning(names...)
	if err != nil {
		return nil, err
	}
	all := authz.Unrestricted(ctx)
	for _, view := range views {
		// A view that no longer binds still depends on the tables before its error.
		tables, _ := s.compiler.tables.BindView(all, s.compiler.currentNames(all), view)
		if slices.ContainsFunc(tables, is) {
			texts = append(texts, describeDependent("view", view, authz.CheckTable(ctx, view)))
		}
	}
	return slices.Compact(texts), ctx.Err()
}

// describeDependent returns an entry of loss.Damage.Dependents. denied is the caller's error for reading the dependent.
func describeDependent(kind, name string, denied error) string {
	if denied != nil {
		return "a " + kind + " that the token does not cover"
	}
	return fmt.Sprintf("%s %q", kind, name)
}
