package main

func topicScenarios() []scenario {
	return []scenario{
		{"storage of topics", compareStorage},
	}
}

func compareStorage(c *conversation) {
	replicated := topicToCreate(c.name("replicated"), 1)
	replicated.ReplicationFactor = 3
	c.differs("replication factor", "more replicas than nodes", errorName(c.createTopics(replicated)[0].ErrorCode))
	small := c.topic("small", 1, "max.message.bytes=100")
	c.differs("max.message.bytes", "a record over the limit of its topic", c.produce(small, batchOf(string(make([]byte, 200)))))
}
