package kafka

import (
	"context"
	"crypto/sha256"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kerr"

	"leat/log/bus"
)

// topicID is the UUID of a topic (KIP-516). The zero value means that there is none.
//
// It is computed from replicated data, so it is not stored, and the computation must never change. The last eight bytes
// are the number of the topic, which a cluster never reuses. The first eight are a hash of its name and creation time.
// They tell it from a topic with the same number in another cluster, or in a cluster that was restored from a backup.
//
// The hash leaves out the ID of the cluster, which changes in a restore. Some producers, such as that of franz-go, fail
// for good when the ID of their topic changes.
type topicID = [16]byte

// idOf returns the ID of a topic.
func idOf(t bus.Topic) (id topicID) {
	binary.BigEndian.PutUint64(id[:8], uint64(t.CreatedMs))
	binary.BigEndian.PutUint64(id[8:], t.ID)
	sum := sha256.Sum256(append(id[:], t.Name...))
	copy(id[:8], sum[:])
	id[0] &= 0x7f // in base64 the ID must not begin with a hyphen, which tools would take for an option
	return id
}

// noID is the ID of every topic for clients that are not told IDs.
func noID(bus.Topic) topicID { return topicID{} }

// topicWithID returns the topic with an ID, if this node knows it.
func (s *Server) topicWithID(id topicID) (bus.Topic, bool) {
	t, found := s.config.Node.TopicByID(binary.BigEndian.Uint64(id[8:]))
	return t, found && !t.Internal && idOf(t) == id
}

func errNoTopicID() error { return refuse(kerr.UnknownTopicID.Code, "There is no topic with this ID") }

// findTopicByID returns the topic with an ID if the token has the scope of the call for it. Handlers have to resolve
// IDs with it, because handle masks only names. No error has the name of the topic.
func (r *call) findTopicByID(ctx context.Context, id topicID) (bus.Topic, error) {
	t, found := r.server.topicWithID(id)
	if !found {
		if err := r.server.config.Node.Confirm(ctx, bus.MetaShard); err != nil { // another node may just have created it
			return bus.Topic{}, err
		}
		t, found = r.server.topicWithID(id)
	}
	switch {
	case !found:
		return bus.Topic{}, errNoTopicID()
	case r.allow(t.Name) != nil:
		return bus.Topic{}, refuse(kerr.TopicAuthorizationFailed.Code, "The token has no access to the topic with this ID")
	}
	return t, nil
}
