package proposal

import (
	"leat/cluster/internal/wire"
	"leat/cluster/state"
)

// CreateWithDocs creates a topic and documents whose keys contain its ID, which is only known when the command is
// applied. If the topic exists, nothing is written.
type CreateWithDocs struct {
	Topic state.Topic
	// The key of a document is Prefix, the topic's ID in decimal, and the key in Docs. The documents do not expire.
	Prefix string
	Docs   []Put
}

// Encode appends the command to a proposal.
func (c *CreateWithDocs) Encode(dst []byte) []byte {
	start := len(dst)
	dst = encodeTopic(dst, KindCreateWithDocs, c.Topic)
	dst = wire.AppendUint(wire.AppendBytes(dst, c.Prefix), len(c.Docs))
	for _, d := range c.Docs {
		dst = wire.AppendBytes(wire.AppendBytes(dst, d.Key), d.Value)
	}
	return end(dst, start)
}

// SizeBytes returns an upper bound for the number of bytes that Encode appends.
func (c *CreateWithDocs) SizeBytes() int {
	size := len(c.Topic.Name) + 10*len(c.Topic.Shards) + len(c.Prefix) + 64
	for _, d := range c.Docs {
		size += len(d.Key) + len(d.Value) + 16
	}
	return size
}

// DecodeCreateWithDocs reads the body of a KindCreateWithDocs. The values of its documents are copies.
func DecodeCreateWithDocs(r *wire.Reader) CreateWithDocs {
	c := CreateWithDocs{Topic: DecodeCreateTopic(r), Prefix: r.String()}
	for range r.Count() {
		c.Docs = append(c.Docs, Put{Key: r.String(), Value: r.Bytes()})
	}
	return c
}

// EncodeEndCompaction appends a command that ends the compaction of a partition.
func EncodeEndCompaction(dst []byte, id state.PartitionID) []byte {
	start := len(dst)
	return end(state.AppendPartitionID(begin(dst, KindEndCompaction), id), start)
}
