package kafkaclient

import (
	"fmt"

	"leat/tests/sim"
)

// ReadOverHTTP returns the values in a partition as a node shows them to clients of the other protocol.
func ReadOverHTTP(client *sim.Client, n *sim.Node, topic string, partition int) (values []string, err error) {
	for offset := int64(0); ; {
		var page struct {
			Messages []struct{ Value string }
			Next     int64 `json:"next_offset"`
		}
		path := fmt.Sprintf("/broker/consume/%s/audit/%d?offset=%d&limit=100", topic, partition, offset)
		if err := client.CallAt(n, "GET", path, "").Decode(&page); err != nil || page.Next <= offset {
			return values, err
		}
		for _, m := range page.Messages {
			values = append(values, m.Value)
		}
		offset = page.Next
	}
}
