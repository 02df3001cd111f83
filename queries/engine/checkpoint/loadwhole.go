package checkpoint

import (
	"bytes"

	"leat/log"
	"leat/log/bus"
)

// LoadWhole returns Checkpoint.Whole of a query; nil if there is no checkpoint yet.
func LoadWhole(docs Documents, shard uint64, id string) (*log.Offset, error) {
	doc, err := docs.Doc(shard, Key(id))
	if err != nil {
		return nil, err
	}
	return WholeOf(doc)
}

// WholeOf is LoadWhole for a document. It decodes nothing unless the checkpoint may have that member.
func WholeOf(doc bus.Doc) (*log.Offset, error) {
	if !bytes.Contains(doc.Value, []byte(`"whole":`)) {
		return nil, nil
	}
	c, err := bus.DecodeDoc[struct {
		Whole *log.Offset `json:"whole"`
	}](doc)
	return c.Whole, err
}
