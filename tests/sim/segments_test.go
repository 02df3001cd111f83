package sim_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"

	"leat/tests/sim"
)

// checkEqualSegments checks that stopped nodes have the same segments. None may have received a snapshot, because that
// divides the records into other frames.
func checkEqualSegments(c *sim.Cluster) {
	copies := make(map[string][][]byte)
	for _, n := range c.Nodes() {
		for _, name := range n.Glob("shards/*/p/*/*.seg") {
			replica, file, _ := strings.Cut(name, "/p/")
			shard, _, _ := strings.Cut(replica, "-")
			copies[shard+"/p/"+file] = append(copies[shard+"/p/"+file], readSegment(n, name))
		}
	}
	if len(copies) == 0 {
		c.Fatalf("no node has a segment")
	}
	for name, all := range copies {
		if len(all) != len(c.Nodes()) {
			c.Fatalf("%s is on %d nodes", name, len(all))
		}
		for i, segment := range all {
			if !bytes.Equal(segment, all[0]) {
				c.Fatalf("%s differs on %s: %d and %d bytes", name, c.Nodes()[i], len(all[0]), len(segment))
			}
		}
	}
}

// readSegment reads a segment, and fills its holes with the frames in payload files. See log/links.go.
func readSegment(n *sim.Node, name string) []byte {
	const linkBytes, frameHeaderBytes = 64, 40
	segment, links, order := n.ReadFile(name), strings.TrimSuffix(name, ".seg")+".links", binary.LittleEndian
	for table := n.ReadFile(links + "/table"); len(table) >= linkBytes; table = table[linkBytes:] {
		frame := segment[order.Uint64(table):]
		copy(frame, table[20:][:frameHeaderBytes])
		payload := n.ReadFile(fmt.Sprintf("%s/%016x.payload", links, order.Uint64(table[8:])))
		copy(frame[frameHeaderBytes:], payload[order.Uint32(table[16:]):][:order.Uint32(frame[8:])])
	}
	return segment
}
