package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/access"
)

// served is a call of the protocol.
type served struct {
	key      kmsg.Key
	min, max int16 // versions that are supported
	// scope has the scopes of the HTTP route that does the same. A token needs one of them, see call.allow. Calls with
	// the scope admin are written to the audit log.
	scope  access.Scope
	public bool // a part of the login, which is allowed without a token
	handle handler
	// decode, if it is set, reads the body instead of package kmsg. It charges the memory with call.reserve, and the
	// handler passes every topic to call.allow.
	decode func(r *call, body []byte) (kmsg.Request, error)
}

// reading has the scopes that allow to list and describe topics.
const reading = access.Admin | access.Produce | access.Consume

// calls lists the calls, by key.
func calls() []served {
	return []served{
		{key: kmsg.Produce, min: 3, max: 12, scope: access.Produce, handle: typed((*call).produce),
			decode: (*call).readProduce},
		{key: kmsg.Fetch, min: 4, max: 18, scope: access.Consume, handle: typed((*call).fetch)},
		{key: kmsg.ListOffsets, min: 1, max: 9, scope: reading, handle: typed((*call).listOffsets)},
		{key: kmsg.Metadata, min: 0, max: 12, scope: reading, handle: typed((*call).metadata)},
		{key: kmsg.OffsetCommit, min: 2, max: 9, scope: access.Consume, handle: ofGroups(groupCall.commitOffsets)},
		{key: kmsg.OffsetFetch, min: 1, max: 9, scope: access.Consume, handle: ofGroups(groupCall.fetchOffsets)},
		{key: kmsg.FindCoordinator, min: 0, max: 5, scope: access.Any, handle: ofGroups(groupCall.findCoordinator)},
		{key: kmsg.JoinGroup, min: 0, max: 9, scope: access.Consume, handle: ofGroups(groupCall.joinGroup)},
		{key: kmsg.Heartbeat, min: 0, max: 4, scope: access.Consume, handle: ofGroups(groupCall.heartbeat)},
		{key: kmsg.LeaveGroup, min: 0, max: 5, scope: access.Consume, handle: ofGroups(groupCall.leaveGroup)},
		{key: kmsg.SyncGroup, min: 0, max: 5, scope: access.Consume, handle: ofGroups(groupCall.syncGroup)},
		{key: kmsg.DescribeGroups, min: 0, max: 5, scope: access.Consume, handle: ofGroups(groupCall.describeGroups)},
		{key: kmsg.ListGroups, min: 0, max: 5, scope: access.Consume, handle: ofGroups(groupCall.listGroups)},
		{key: kmsg.SASLHandshake, min: 0, max: 1, public: true, handle: typed((*call).saslHandshake)},
		{key: kmsg.ApiVersions, min: 0, max: 4, public: true, handle: typed((*call).versions)},
		{key: kmsg.CreateTopics, min: 2, max: 7, scope: access.Admin, handle: typed((*call).createTopics)},
		{key: kmsg.DeleteTopics, min: 1, max: 6, scope: access.Admin, handle: typed((*call).deleteTopics)},
		{key: kmsg.DeleteRecords, min: 0, max: 2, scope: access.Admin, handle: typed((*call).deleteRecords)},
		{key: kmsg.InitProducerID, min: 0, max: 5, scope: access.Any, handle: typed((*call).initProducerID)},
		{key: kmsg.OffsetForLeaderEpoch, min: 2, max: 4, scope: reading, handle: typed((*call).offsetsForEpochs)},
		{key: kmsg.AddPartitionsToTxn, min: 0, max: 3, scope: access.Produce, handle: typed((*call).addPartitions)},
		{key: kmsg.AddOffsetsToTxn, min: 0, max: 4, scope: access.Consume, handle: typed((*call).addGroup)},
		{key: kmsg.EndTxn, min: 0, max: 4, scope: access.Produce, handle: typed((*call).endTransaction)},
		{key: kmsg.WriteTxnMarkers, min: 0, max: 1, scope: access.Admin, handle: typed((*call).writeMarkers)},
		{key: kmsg.TxnOffsetCommit, min: 0, max: 4, scope: access.Consume, handle: ofGroups(groupCall.commitInTransaction)},
		{key: kmsg.DescribeACLs, min: 1, max: 3, scope: access.Any, handle: typed((*call).describeACLs)},
		{key: kmsg.CreateACLs, min: 1, max: 3, scope: access.Admin, handle: typed((*call).createACLs)},
		{key: kmsg.DeleteACLs, min: 1, max: 3, scope: access.Admin, handle: typed((*call).deleteACLs)},
		{key: kmsg.DescribeConfigs, min: 1, max: 4, scope: reading, handle: typed((*call).describeConfigs)},
		{key: kmsg.AlterConfigs, min: 0, max: 2, scope: access.Admin, handle: typed((*call).alterConfigs)},
		{key: kmsg.DescribeLogDirs, min: 1, max: 4, scope: reading, handle: typed((*call).describeLogDirs)},
		{key: kmsg.SASLAuthenticate, min: 0, max: 2, public: true, handle: typed((*call).saslAuthenticate)},
		{key: kmsg.CreatePartitions, min: 0, max: 3, scope: access.Admin, handle: typed((*call).createPartitions)},
		{key: kmsg.DeleteGroups, min: 0, max: 2, scope: access.Consume, handle: ofGroups(groupCall.deleteGroups)},
		{key: kmsg.ElectLeaders, min: 0, max: 2, scope: access.Admin, handle: typed((*call).electLeaders)},
		{key: kmsg.IncrementalAlterConfigs, min: 0, max: 1, scope: access.Admin, handle: typed((*call).alterSomeConfigs)},
		{key: kmsg.ListPartitionReassignments, min: 0, max: 0, scope: reading, handle: typed((*call).listReassignments)},
		{key: kmsg.OffsetDelete, min: 0, max: 0, scope: access.Consume, handle: ofGroups(groupCall.deleteOffsets)},
		{key: kmsg.DescribeClientQuotas, min: 0, max: 1, scope: access.Any, handle: typed((*call).describeQuotas)},
		{key: kmsg.DescribeUserSCRAMCredentials, min: 0, max: 0, scope: access.Any, handle: typed((*call).describeUsers)},
		{key: kmsg.DescribeCluster, min: 0, max: 1, scope: access.Any, handle: typed((*call).describeCluster)},
		{key: kmsg.DescribeProducers, min: 0, max: 0, scope: reading, handle: typed((*call).describeProducers)},
		{key: kmsg.DescribeTransactions, min: 0, max: 0, scope: reading, handle: typed((*call).describeTransactions)},
		{key: kmsg.ListTransactions, min: 0, max: 2, scope: reading, handle: typed((*call).listTransactions)},
		{key: kmsg.ConsumerGroupHeartbeat, min: 0, max: 1, scope: access.Consume,
			handle: ofGroups(groupCall.consumerHeartbeat)},
		{key: kmsg.ConsumerGroupDescribe, min: 0, max: 1, scope: access.Consume,
			handle: ofGroups(groupCall.describeConsumerGroups)},
		{key: kmsg.ListConfigResources, min: 0, max: 1, scope: reading, handle: typed((*call).listConfigResources)},
	}
}

// handler answers a request.
type handler func(*call, kmsg.Request) (kmsg.Response, error)

// typed adapts a handler of one type of request.
func typed[Q kmsg.Request, A kmsg.Response](handle func(*call, Q) (A, error)) handler {
	return func(r *call, request kmsg.Request) (kmsg.Response, error) { return handle(r, request.(Q)) }
}

// ofGroups adapts a handler of groups.
func ofGroups[Q kmsg.Request, A kmsg.Response](handle func(groupCall, Q) (A, error)) handler {
	return typed(func(r *call, request Q) (A, error) { return handle(groupCall{r}, request) })
}

// versions answers with the calls and their versions. A client that asks in a newer version than this server knows gets
// an error in version 0, and asks again in a version of the table.
func (r *call) versions(*kmsg.ApiVersionsRequest) (*kmsg.ApiVersionsResponse, error) {
	answer := kmsg.NewPtrApiVersionsResponse()
	for _, c := range calls() {
		if c.key == kmsg.Produce {
			c.min = 0 // librdkafka does not compress if the oldest version is higher
		}
		answer.ApiKeys = append(answer.ApiKeys,
			kmsg.ApiVersionsResponseApiKey{ApiKey: c.key.Int16(), MinVersion: c.min, MaxVersion: c.max})
	}
	if r.version < r.served.min || r.version > r.served.max {
		answer.ErrorCode, r.version = kerr.UnsupportedVersion.Code, 0
	}
	return answer, nil
}
