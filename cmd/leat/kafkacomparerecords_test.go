package main

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

func recordScenarios() []scenario {
	return []scenario{
		{"features that Leat lacks", compareFeatures},
	}
}

func compareFeatures(c *conversation) {
	c.differs("no transactions", "EndTxn is offered", c.offers(kmsg.EndTxn))
	c.differs("KIP-848", "ConsumerGroupHeartbeat is offered", c.offers(kmsg.ConsumerGroupHeartbeat))

	topic := c.topic("t", 1)
	c.note("a compressed batch", c.produce(topic, batchOf("a").with(func(b *wireBatch) { b.Attributes = 1 })))
	c.differs("without compression", "its compression", fetchedRecords(c.fetch(fetchRequest(topic, 0))[0], 0)[0].Attrs.CompressionType())
	c.differs("offset at a time", "the offset after its timestamp", c.listOffset(topic, 0, someTime+1).Offset)

	request := fetchRequest(topic, 0)
	request.SessionEpoch = 0
	c.differs("fetch sessions", "a session is created", c.send(request).(*kmsg.FetchResponse).SessionID != 0)
}
