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
}
