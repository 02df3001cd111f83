package checkpoint

import (
	"bytes"

	"leat/log"
	"leat/log/bus"
)

// LoadWhole returns Checkpoint.Whole of a query; nil if there is no checkpoint yet.
func LoadWhole(docs bus.DocReader, shard uint64, id string) (*log.Offset, error) {
	doc, err := docs.Doc(shard, Key(id))
	if err != nil {
		return nil, err
	}
	return WholeOf(doc)
}

// LoadSourceWhole is like LoadWhole, but also returns nil unless the query FollowsSource.
func LoadSourceWhole(docs bus.DocReader, shard uint64, id string) (*log.Offset, error) {
	doc, err := docs.Doc(shard, Key(id))
	if err != nil {
		return nil, err
	}
	c, err := decodeWhole(doc)
	if c.WithoutSource {
		return nil, err
	}
	return c.Whole, err
}

// WholeOf is LoadWhole for a document. It decodes nothing unless the checkpoint may have that member.
func WholeOf(doc bus.Doc) (*log.Offset, error) {
	c, err := decodeWhole(doc)
	return c.Whole, err
}

// wholeMembers are the members of a Checkpoint that say where its rounds end.
type wholeMembers struct {
	Whole         *log.Offset `json:"whole"`
	WithoutSource bool        `json:"without_source"`
}

func decodeWhole(doc bus.Doc) (wholeMembers, error) {
	if !bytes.Contains(doc.Value, []byte(`"whole":`)) {
		return wholeMembers{}, nil
	}
	return bus.DecodeDoc[wholeMembers](doc)
}
