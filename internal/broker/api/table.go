package api

import (
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// API keys.
const (
	keyProduce                    = 0
	keyFetch                      = 1
	keyListOffsets                = 2
	keyMetadata                   = 3
	keyOffsetCommit               = 8
	keyOffsetFetch                = 9
	keyFindCoordinator            = 10
	keyJoinGroup                  = 11
	keyHeartbeat                  = 12
	keyLeaveGroup                 = 13
	keySyncGroup                  = 14
	keyDescribeGroups             = 15
	keyListGroups                 = 16
	keySaslHandshake              = 17
	keyAPIVersions                = 18
	keyCreateTopics               = 19
	keyDeleteTopics               = 20
	keyDeleteRecords              = 21
	keyInitProducerID             = 22
	keyOffsetForLeaderEpoch       = 23
	keyAddPartitionsToTxn         = 24
	keyAddOffsetsToTxn            = 25
	keyEndTxn                     = 26
	keyWriteTxnMarkers            = 27
	keyTxnOffsetCommit            = 28
	keyDescribeACLs               = 29
	keyCreateACLs                 = 30
	keyDeleteACLs                 = 31
	keyDescribeConfigs            = 32
	keyAlterConfigs               = 33
	keyAlterReplicaLogDirs        = 34
	keyDescribeLogDirs            = 35
	keySaslAuthenticate           = 36
	keyCreatePartitions           = 37
	keyCreateDelegationToken      = 38
	keyRenewDelegationToken       = 39
	keyExpireDelegationToken      = 40
	keyDescribeDelegationToken    = 41
	keyDeleteGroups               = 42
	keyElectLeaders               = 43
	keyIncrementalAlterConfigs    = 44
	keyAlterPartitionReassigns    = 45
	keyListPartitionReassignments = 46
	keyOffsetDelete               = 47
	keyDescribeClientQuotas       = 48
	keyAlterClientQuotas          = 49
	keyDescribeScramCredentials   = 50
	keyAlterScramCredentials      = 51
	keyDescribeQuorum             = 55
	keyUpdateFeatures             = 57
	keyDescribeCluster            = 60
	keyDescribeProducers          = 61
	keyUnregisterBroker           = 64
	keyDescribeTransactions       = 65
	keyListTransactions           = 66
	keyConsumerGroupHeartbeat     = 68
	keyConsumerGroupDescribe      = 69
	keyGetTelemetrySubscriptions  = 71
	keyPushTelemetry              = 72
	keyListConfigResources        = 74
	keyDescribeTopicPartitions    = 75
	keyShareGroupHeartbeat        = 76
	keyShareGroupDescribe         = 77
	keyShareFetch                 = 78
	keyShareAcknowledge           = 79
	keyAddRaftVoter               = 80
	keyRemoveRaftVoter            = 81
	keyInitializeShareGroupState  = 83
	keyReadShareGroupState        = 84
	keyWriteShareGroupState       = 85
	keyDeleteShareGroupState      = 86
	keyReadShareGroupStateSummary = 87
	keyStreamsGroupHeartbeat      = 88
	keyStreamsGroupDescribe       = 89
	keyDescribeShareGroupOffsets  = 90
	keyAlterShareGroupOffsets     = 91
	keyDeleteShareGroupOffsets    = 92
	keyStreamsDescriptionUpdate   = 93
	keyUnregisterController       = 94
)

// access is one check that a handler makes of its caller.
type access struct {
	op       auth.Operation
	resource auth.ResourceType
}

// row is one line of the table: an API with the versions that are served (those of Apache Kafka 3.9 and 4.4 together), its
// handler, and all checks that the handler makes. Anybody may call an API without any.
type row struct {
	rpc.API
	access []access
}

// highestAPIVersions is the highest version of ApiVersions that is served.
const highestAPIVersions = 5

// rows is the table of all APIs that are served, in the order of their keys. Only these are advertised.
func (d *domains) rows(errors *errorCounts) []row {
	api := func(key, highest int16, h handler, a ...access) row {
		known, _ := wire.APIOf(key)
		handle := d.auditor.watch(key, h).counting(errors, d.throttles)
		return row{rpc.API{Key: key, Name: known.Name, Min: known.Min, Max: highest, Handle: handle, Blocks: h.waits}, a}
	}
	longPoll := func(r row) row { r.LongPoll = true; return r }
	topic := func(op auth.Operation) access { return access{op, auth.Topic} }
	group := func(op auth.Operation) access { return access{op, auth.Group} }
	cluster := func(op auth.Operation) access { return access{op, auth.Cluster} }
	transaction := func(op auth.Operation) access { return access{op, auth.TransactionalID} }
	return []row{
		{rpc.API{Key: keyProduce, Name: "Produce", Max: 13, Run: d.produce.produce},
			[]access{topic(auth.Write), topic(auth.Alter), transaction(auth.Write)}},
		{rpc.API{Key: keyFetch, Name: "Fetch", Max: 18, LongPoll: true, Fits: true, Handle: d.fetch.fetch}, []access{topic(auth.Read), cluster(auth.ClusterAction)}},
		api(keyListOffsets, 11, await(d.partitions.listOffsets), topic(auth.Describe), topic(auth.Read), cluster(auth.ClusterAction)),
		api(keyMetadata, 13, await(d.metadata.metadata), topic(auth.Describe), topic(auth.Create), cluster(auth.Create), cluster(auth.Describe)),
		api(keyOffsetCommit, 10, handler{call: d.groups.offsetCommit}, group(auth.Read), topic(auth.Read)),
		api(keyOffsetFetch, 10, await(d.groups.offsetFetch), group(auth.Describe), topic(auth.Describe)),
		api(keyFindCoordinator, 6, await(d.groups.findCoordinator), group(auth.Describe), transaction(auth.Describe), cluster(auth.ClusterAction)),
		longPoll(api(keyJoinGroup, 9, answer(d.groups.joinGroup), group(auth.Read))),
		api(keyHeartbeat, 4, handler{call: d.groups.heartbeat}, group(auth.Read)),
		api(keyLeaveGroup, 5, answer(d.groups.leaveGroup), group(auth.Read)),
		longPoll(api(keySyncGroup, 5, answer(d.groups.syncGroup), group(auth.Read))),
		api(keyDescribeGroups, 6, await(d.groups.describeGroups), group(auth.Describe)),
		api(keyListGroups, 5, await(d.groups.listGroups), cluster(auth.Describe), group(auth.Describe)),
		api(keySaslHandshake, 1, answer(saslHandshake)),
		{rpc.API{Key: keyAPIVersions, Name: "ApiVersions", Max: highestAPIVersions, Handle: d.versions.apiVersions}, nil},
		api(keyCreateTopics, 7, await(d.topics.createTopics), cluster(auth.Create), topic(auth.Create), topic(auth.DescribeConfigs)),
		api(keyDeleteTopics, 6, await(d.topics.deleteTopics), topic(auth.Delete), topic(auth.Describe), cluster(auth.Delete)),
		api(keyDeleteRecords, 2, await(d.partitions.deleteRecords), topic(auth.Delete), topic(auth.Read), topic(auth.Write),
			topic(auth.Alter), topic(auth.AlterConfigs), topic(auth.Describe), cluster(auth.Describe)),
		api(keyInitProducerID, 5, await(d.producers.initProducerID), cluster(auth.IdempotentWrite), topic(auth.Write), transaction(auth.Write)),
		api(keyOffsetForLeaderEpoch, 4, answer(d.partitions.offsetForLeaderEpoch), topic(auth.Describe), cluster(auth.ClusterAction)),
		api(keyAddPartitionsToTxn, 5, await(d.transactions.addPartitionsToTxn), transaction(auth.Write), topic(auth.Write), cluster(auth.ClusterAction)),
		api(keyAddOffsetsToTxn, 4, await(d.transactions.addOffsetsToTxn), transaction(auth.Write), group(auth.Read)),
		api(keyEndTxn, 5, await(d.transactions.endTxn), transaction(auth.Write)),
		api(keyWriteTxnMarkers, 2, await(d.transactions.writeTxnMarkers), cluster(auth.ClusterAction), cluster(auth.Alter)),
		api(keyTxnOffsetCommit, 6, await(d.transactions.txnOffsetCommit), transaction(auth.Write), group(auth.Read), topic(auth.Read)),
		api(keyDescribeACLs, 3, answer(d.acls.describeACLs), cluster(auth.Describe)),
		api(keyCreateACLs, 3, await(d.acls.createACLs), cluster(auth.Alter)),
		api(keyDeleteACLs, 3, await(d.acls.deleteACLs), cluster(auth.Alter)),
		api(keyDescribeConfigs, 4, answer(d.configs.describeConfigs), topic(auth.DescribeConfigs), cluster(auth.DescribeConfigs), group(auth.DescribeConfigs)),
		api(keyAlterConfigs, 2, await(d.configs.alterConfigs), topic(auth.AlterConfigs), cluster(auth.AlterConfigs), group(auth.AlterConfigs)),
		api(keyAlterReplicaLogDirs, 2, answer(d.cluster.alterReplicaLogDirs), cluster(auth.Alter)),
		api(keyDescribeLogDirs, 5, answer(d.cluster.describeLogDirs), cluster(auth.Describe)),
		api(keySaslAuthenticate, 2, await(saslAuthenticate)),
		api(keyCreatePartitions, 3, await(d.topics.createPartitions), topic(auth.Alter)),
		api(keyCreateDelegationToken, 3, await(d.tokens.createDelegationToken), access{auth.CreateTokens, auth.UserResource}),
		api(keyRenewDelegationToken, 2, await(d.tokens.renewDelegationToken)),
		api(keyExpireDelegationToken, 2, await(d.tokens.expireDelegationToken)),
		api(keyDescribeDelegationToken, 3, answer(d.tokens.describeDelegationToken), access{auth.Describe, auth.DelegationToken}, access{auth.DescribeTokens, auth.UserResource}),
		api(keyDeleteGroups, 3, await(d.groups.deleteGroups), group(auth.Delete)),
		api(keyElectLeaders, 2, await(d.topics.electLeaders), cluster(auth.Alter)),
		api(keyIncrementalAlterConfigs, 1, await(d.configs.incrementalAlterConfigs), topic(auth.AlterConfigs), cluster(auth.AlterConfigs), group(auth.AlterConfigs)),
		api(keyAlterPartitionReassigns, 1, await(d.operations.alterPartitionReassignments), cluster(auth.Alter)),
		api(keyListPartitionReassignments, 0, await(d.topics.listPartitionReassignments), cluster(auth.Describe)),
		api(keyOffsetDelete, 0, await(d.groups.offsetDelete), group(auth.Delete), topic(auth.Read)),
		api(keyDescribeClientQuotas, 1, await(d.quotas.describeClientQuotas), cluster(auth.DescribeConfigs)),
		api(keyAlterClientQuotas, 1, await(d.quotas.alterClientQuotas), cluster(auth.AlterConfigs)),
		api(keyDescribeScramCredentials, 0, answer(d.users.describeUserScramCredentials), cluster(auth.Describe)),
		api(keyAlterScramCredentials, 0, await(d.users.alterUserScramCredentials), cluster(auth.Alter)),
		api(keyDescribeQuorum, 2, await(d.cluster.describeQuorum), cluster(auth.Describe)),
		api(keyUpdateFeatures, 2, await(d.operations.updateFeatures), cluster(auth.Alter)),
		api(keyDescribeCluster, 2, answer(d.cluster.describeCluster), cluster(auth.Describe), cluster(auth.Alter)),
		api(keyDescribeProducers, 0, answer(d.partitions.describeProducers), topic(auth.Read), topic(auth.Describe),
			cluster(auth.DescribeConfigs)),
		api(keyUnregisterBroker, 0, await(d.operations.unregisterBroker), cluster(auth.Alter)),
		api(keyDescribeTransactions, 0, await(d.transactions.describeTransactions), transaction(auth.Describe), topic(auth.Describe)),
		api(keyListTransactions, 2, await(d.transactions.listTransactions), transaction(auth.Describe)),
		api(keyConsumerGroupHeartbeat, 1, handler{call: d.groups.consumerGroupHeartbeat}, group(auth.Read), topic(auth.Describe)),
		api(keyConsumerGroupDescribe, 1, await(d.groups.consumerGroupDescribe), group(auth.Describe), topic(auth.Describe)),
		api(keyGetTelemetrySubscriptions, 0, answer(d.telemetry.getTelemetrySubscriptions)),
		api(keyPushTelemetry, 0, answer(d.telemetry.pushTelemetry)),
		api(keyListConfigResources, 1, answer(d.configs.listConfigResources), cluster(auth.DescribeConfigs)),
		api(keyDescribeTopicPartitions, 0, answer(d.topics.describeTopicPartitions), topic(auth.Describe)),
		api(keyShareGroupHeartbeat, 1, answer(d.shareGroups.shareGroupHeartbeat), group(auth.Read), topic(auth.Describe)),
		api(keyShareGroupDescribe, 1, await(d.shareGroups.shareGroupDescribe), group(auth.Describe), topic(auth.Describe),
			cluster(auth.ClusterAction)),
		longPoll(api(keyShareFetch, 2, answer(d.shares.shareFetch), group(auth.Read), topic(auth.Read))),
		api(keyShareAcknowledge, 2, answer(d.shares.shareAcknowledge), group(auth.Read), topic(auth.Read)),
		api(keyAddRaftVoter, 1, await(d.operations.addRaftVoter), cluster(auth.Alter)),
		api(keyRemoveRaftVoter, 0, await(d.operations.removeRaftVoter), cluster(auth.Alter)),
		api(keyInitializeShareGroupState, 0, serveShareState[wire.InitializeShareGroupStateRequest](d.groups), cluster(auth.ClusterAction)),
		api(keyReadShareGroupState, 0, serveShareState[wire.ReadShareGroupStateRequest](d.groups), cluster(auth.ClusterAction)),
		api(keyWriteShareGroupState, 1, serveShareState[wire.WriteShareGroupStateRequest](d.groups), cluster(auth.ClusterAction)),
		api(keyDeleteShareGroupState, 0, serveShareState[wire.DeleteShareGroupStateRequest](d.groups), cluster(auth.ClusterAction)),
		api(keyReadShareGroupStateSummary, 1, serveShareState[wire.ReadShareGroupStateSummaryRequest](d.groups), cluster(auth.ClusterAction)),
		api(keyStreamsGroupHeartbeat, 1, await(d.groups.streamsGroupHeartbeat), group(auth.Read), topic(auth.Describe), topic(auth.Create), cluster(auth.Create)),
		api(keyStreamsGroupDescribe, 1, await(d.groups.streamsGroupDescribe), group(auth.Describe), topic(auth.Describe)),
		api(keyDescribeShareGroupOffsets, 1, await(d.shareGroups.describeShareGroupOffsets), group(auth.Describe), topic(auth.Describe)),
		api(keyAlterShareGroupOffsets, 0, await(d.shareGroups.alterShareGroupOffsets), group(auth.Read), topic(auth.Read)),
		api(keyDeleteShareGroupOffsets, 0, await(d.shareGroups.deleteShareGroupOffsets), group(auth.Delete), topic(auth.Read)),
		api(keyStreamsDescriptionUpdate, 0, await(d.groups.streamsGroupTopologyDescriptionUpdate), group(auth.Read)),
		api(keyUnregisterController, 0, await(d.operations.unregisterController), cluster(auth.Alter)),
	}
}

// Service is an API that the broker serves.
type Service struct {
	// Key and Name identify the API, as in Kafka.
	Key  int16
	Name string
	// Min and Max are the versions that are served.
	Min, Max int16
}

// Services returns all APIs that the broker serves, ordered by key.
func Services() (list []Service) {
	for _, r := range new(domains).rows(nil) { // the handlers are not called
		list = append(list, Service{Key: r.Key, Name: r.Name, Min: r.Min, Max: r.Max})
	}
	return list
}
