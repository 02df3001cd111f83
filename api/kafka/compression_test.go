package kafka

import (
	"encoding/binary"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/log/bus"
)

// agedNode shows its topics as those of release 0.3 while old is true.
type agedNode struct {
	Node
	old atomic.Bool
}

func (n *agedNode) Topic(name string) (bus.Topic, bool) {
	t, ok := n.Node.Topic(name)
	t.Packs = t.Packs && !n.old.Load()
	return t, ok
}

// codecs returns the types of compression in which a consumer gets the records from one offset to another.
func (c wire) codecs(from, to int64) (codecs []byte) {
	c.consume(12, from, to, 1<<20)
	for from < to {
		for rest := c.fetch(12, from, 1<<20); len(rest) > 0 && from < to; rest = rest[12+binary.BigEndian.Uint32(rest[8:]):] {
			codecs = append(codecs, rest[22]&7)
			from = int64(binary.BigEndian.Uint64(rest)) + int64(binary.BigEndian.Uint32(rest[23:])) + 1
		}
	}
	slices.Sort(codecs)
	return slices.Compact(codecs)
}

// TestCompressionType checks what consumers get of batches that were stored before the setting changed, and which
// batches are stored compressed after that.
func TestCompressionType(t *testing.T) {
	t.Parallel()
	node := new(agedNode)
	c := newRig(t, func(s *Server) { node.Node, s.config.Node = s.config.Node, node }).dial(t, "boss")
	next := int64(0)
	produce := func() (from, to int64) {
		from = next
		for _, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression()} {
			c.must(produceBatch(sentBatch(t, codec, 1, next, 10)))
			next += 10
		}
		return from, next
	}
	set := func(value *string) {
		q := example(kmsg.IncrementalAlterConfigs, 1, "payroll", "").(*kmsg.IncrementalAlterConfigsRequest)
		q.Resources[0].Configs = []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: compressionType, Value: value}}
		if codes := errorCodes(c.must(q)); len(codes) > 0 {
			t.Fatal(codes)
		}
	}
	_, stored := produce()
	for _, test := range []struct {
		old    bool
		value  *string
		shown  string
		codecs []byte
	}{
		{false, nil, "producer", []byte{0, 1, 2}},
		{false, new("uncompressed"), "uncompressed", []byte{0}},
		{false, new("gzip"), "gzip", []byte{0, 1}},
		{true, nil, "uncompressed", []byte{0}},
		{true, new("producer"), "producer", []byte{0, 1, 2}},
	} {
		node.old.Store(test.old)
		set(test.value)
		q := example(kmsg.DescribeConfigs, 4, "payroll", "").(*kmsg.DescribeConfigsRequest)
		q.Resources[0].ConfigNames = []string{compressionType}
		shown := *c.must(q).(*kmsg.DescribeConfigsResponse).Resources[0].Configs[0].Value
		served := c.codecs(3, stored)
		from, to := produce()
		set(new("producer"))
		kept := c.codecs(from, to)
		if shown != test.shown || !slices.Equal(served, test.codecs) || !slices.Equal(kept, test.codecs) {
			t.Errorf("%+v: shown as %s, served with %v, stored with %v", test, shown, served, kept)
		}
	}
}
