package groups

import (
	"context"
	"maps"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/log/bus"
)

// Client is a member that a group has over Kafka's protocol.
type Client struct {
	ID         string             `json:"id"`
	Partitions map[string][]int32 `json:"partitions,omitempty"` // assigned to it, by topic
	SessionMs  int64              `json:"session_ms"`           // how long it may be silent
}

// ClientsPrefix begins the keys of the documents with the clients of groups.
const ClientsPrefix = "clients/"

// ClientsKey returns the key of the document with the clients of a group, in the shard DataShard(group). It exists
// while a group has clients. Only the node that coordinates them writes it.
//
// A group has members over HTTP or over Kafka's protocol. Each side first stores its member, and then looks for those
// of the other side in the state that includes everything acknowledged before. So if both join at once, at least one
// of them sees the other, and withdraws.
func ClientsKey(group string) string { return ClientsPrefix + group }

// Present has the methods of a node that HasMembers needs.
type Present interface {
	ListTopics() []bus.Topic
	Locate(topic string, partition int32) (bus.Location, bool)
	DocsPage(shard uint64, prefix, after string, limit int) ([]bus.Doc, error)
}

// HasMembers reports whether a group has members over HTTP in any topic, as far as the node knows. It leaves out the
// shards without a leader, whose members cannot read or commit.
func HasMembers(node Present, group string) (bool, error) {
	if strings.Contains(group, "/") { // no such group can have members over HTTP
		return false, nil
	}
	for _, t := range node.ListTopics() {
		at, ok := node.Locate(t.Name, 0)
		if !ok || at.Leader == 0 { // not ok: the topic was deleted meanwhile
			continue
		}
		m := Member{Topic: t, Group: group}
		found, err := node.DocsPage(at.Shard, m.prefix(), "", 1)
		if err != nil || len(found) > 0 {
			return len(found) > 0, err
		}
	}
	return false, nil
}

// checkClients returns the error Conflict "kafka_group" if a group has clients, as far as this node knows.
func (g *Groups) checkClients(group string) error {
	d, err := g.node.Doc(g.node.DataShard(group), ClientsKey(group))
	if err == nil && d.Version != 0 {
		err = fault.New(fault.Conflict, "kafka_group", "Group %q is in use by Kafka clients: stop them, or use another group",
			group)
	}
	return err
}

// checkLatestClients is like checkClients, but includes the clients that have just joined or left at another node.
func (g *Groups) checkLatestClients(ctx context.Context, group string) error {
	g.node.Settle(ctx, g.node.DataShard(group))
	return g.checkClients(group)
}

// withdraw ends a membership that has just begun, if the group has clients and no other member.
func (g *Groups) withdraw(ctx context.Context, home uint64, m *Member) error {
	if members, err := g.members(home, m); err != nil || len(members) > 1 {
		return err
	}
	if err := g.node.Confirm(ctx, g.node.DataShard(m.Group)); err != nil {
		return err
	}
	refused := g.checkClients(m.Group)
	if refused != nil {
		if _, err := g.node.Transact(ctx, bus.Txn{Shard: home, Deletes: []string{m.presence()}}); err != nil {
			return err
		}
	}
	return refused
}

// clients returns the IDs of a group's clients that have partitions of a topic, or none at all, and for each partition
// the client that it is assigned to.
func (g *Groups) clients(topic bus.Topic, group string) (members, owners []string, err error) {
	d, err := g.node.Doc(g.node.DataShard(group), ClientsKey(group))
	if err != nil || d.Version == 0 {
		return nil, nil, err
	}
	all, err := bus.DecodeDoc[[]Client](d)
	owners = make([]string, topic.Partitions)
	for _, c := range all {
		if len(c.Partitions) == 0 || len(c.Partitions[topic.Name]) > 0 {
			members = append(members, c.ID)
		}
		for _, p := range c.Partitions[topic.Name] {
			if p >= 0 && p < topic.Partitions {
				owners[p] = c.ID
			}
		}
	}
	return members, owners, err
}

// clientNames returns up to limit groups with clients that have partitions of a topic, sorted, beginning after the name
// in after.
func (g *Groups) clientNames(topic bus.Topic, after string, limit int) ([]string, error) {
	const page = 1000
	found := make(map[string]bool)
	for _, shard := range g.node.Shards() {
		last, matches := ClientsKey(after), 0
		for matches < limit {
			docs, err := g.node.DocsPage(shard.ID, ClientsPrefix, last, page)
			if err != nil {
				return nil, err
			}
			for _, d := range docs {
				all, err := bus.DecodeDoc[[]Client](d)
				if err == nil && slices.ContainsFunc(all, func(c Client) bool { return len(c.Partitions[topic.Name]) > 0 }) {
					found[strings.TrimPrefix(d.Key, ClientsPrefix)] = true
					matches++
				}
			}
			if len(docs) < page {
				break
			}
			last = docs[page-1].Key
		}
	}
	names := slices.Sorted(maps.Keys(found))
	return names[:min(limit, len(names))], nil
}
