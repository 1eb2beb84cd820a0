package main

import (
	"slices"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// The codes of ACLs.
const (
	onTopic, onGroup, onCluster, onTransactionalID                              = 2, 3, 4, 5
	mayAll, mayRead, mayWrite, mayCreate, mayDelete, mayAlter, mayDescribe      = 2, 3, 4, 5, 6, 7, 8
	mayClusterAction, mayDescribeConfigs, mayAlterConfigs, mayIdempotentlyWrite = 9, 10, 11, 12
)

// aclCases need a broker with an authorizer, whose only super user is User:ANONYMOUS. Everything is asked by alice, whom a
// case gives some permissions, in all versions.
func aclCases() []kase {
	list := []kase{{"acls", changeACLs}, {"delegation-tokens", useTokens}}
	for _, c := range []struct {
		name string
		may  [][2]int // resource types and operations
	}{
		{"may-nothing", nil},
		{"may-describe", [][2]int{{onTopic, mayDescribe}, {onGroup, mayDescribe}, {onTransactionalID, mayDescribe}, {onCluster, mayDescribe}}},
		{"may-read", [][2]int{{onTopic, mayRead}, {onGroup, mayRead}, {onCluster, mayDescribeConfigs}}},
		{"may-write", [][2]int{{onTopic, mayWrite}, {onTransactionalID, mayWrite}, {onCluster, mayCreate}}},
		{"may-use-groups", [][2]int{{onGroup, mayRead}, {onTransactionalID, mayWrite}, {onCluster, mayIdempotentlyWrite}}},
		{"may-create", [][2]int{{onTopic, mayCreate}, {onGroup, mayDelete}, {onCluster, mayClusterAction}}},
	} {
		list = append(list, kase{c.name, func(t *run) { askAll(t, c.may) }})
	}
	return list
}

// each makes an element for each name.
func each(names []string, f func(name string) any) (list a) {
	for _, name := range names {
		list = append(list, f(name))
	}
	return list
}

// askAll sends a request of every API as alice. What she may do belongs to names that begin with x, and to the cluster.
func askAll(t *run, may [][2]int) {
	x, hidden := t.topic("x", 1), t.topic("hidden", 1)
	id, hiddenID := t.idOf(x), t.idOf(hidden)
	t.produce(x, 0, batch(nil, 0, "a"))
	t.produce(hidden, 0, batch(nil, 0, "a"))
	topics, groups := []string{x, hidden, x + "unknown", t.called("unknown")}, []string{x, hidden}
	ids := map[string]wire.UUID{x: id, hidden: hiddenID, x + "unknown": {7}, t.called("unknown"): {8}}
	var grants a
	for _, m := range may {
		grant := o{"ResourceType": m[0], "ResourceName": x, "ResourcePatternType": 4, "Principal": "User:alice", "Host": "*", "Operation": m[1], "PermissionType": 3}
		if m[0] == onCluster {
			grant["ResourceName"], grant["ResourcePatternType"] = "kafka-cluster", 3
		}
		grants = append(grants, grant)
	}
	filter := o{"ResourceTypeFilter": 1, "ResourceNameFilter": nil, "PatternTypeFilter": 1, "PrincipalFilter": "User:alice", "HostFilter": nil, "Operation": 1, "PermissionType": 1}
	count := func(n int) {
		t.waitFor(func() bool {
			return len(t.quiet(t.newest("DescribeAcls"), "DescribeAcls", filter).(*wire.DescribeAclsResponse).Resources) == n
		})
	}
	if len(grants) > 0 {
		t.quiet(t.newest("CreateAcls"), "CreateAcls", o{"Creations": grants})
		count(len(grants))
		defer func() {
			t.quiet(t.newest("DeleteAcls"), "DeleteAcls", o{"Filters": a{filter}})
			count(0)
		}()
	}

	t.waitFor(func() bool { // the coordinators' topics are there
		return !slices.ContainsFunc([]int{0, 1, 2}, func(kind int) bool {
			key := x
			if kind == 2 {
				key += ":" + id.String() + ":0"
			}
			found := t.quiet(t.newest("FindCoordinator"), "FindCoordinator", o{"KeyType": kind, "CoordinatorKeys": a{key}}).(*wire.FindCoordinatorResponse)
			return found.Coordinators[0].ErrorCode != 0
		})
	})
	alice := t.connect()
	alice.user = "alice"
	for _, q := range []struct {
		api    string
		fields o
	}{
		{"Produce", o{"Acks": -1, "TimeoutMs": 5000, "TopicData": each(topics, func(name string) any {
			return o{"Name": name, "TopicId": ids[name], "PartitionData": a{o{"Index": 0, "Records": batch(nil, 0, "b")}}}
		})}},
		{"Produce", o{"Acks": -1, "TimeoutMs": 5000, "TransactionalId": x, "TopicData": a{o{"Name": x, "TopicId": id, "PartitionData": a{o{"Index": 0, "Records": batch(nil, 0, "b")}}}}}},
		{"Fetch", o{"MaxWaitMs": 1, "MinBytes": 0, "Topics": each(topics, func(name string) any {
			return o{"Topic": name, "TopicId": ids[name], "Partitions": a{o{"Partition": 0, "FetchOffset": 99, "PartitionMaxBytes": 1000}}}
		})}},
		{"ListOffsets", o{"ReplicaId": -1, "Topics": each(topics, func(name string) any {
			return o{"Name": name, "Partitions": a{o{"PartitionIndex": 0, "Timestamp": -2}}}
		})}},
		{"Metadata", o{"Topics": each(topics, func(name string) any { return o{"Name": name} }), "AllowAutoTopicCreation": false, "IncludeClusterAuthorizedOperations": true, "IncludeTopicAuthorizedOperations": true}},
		{"OffsetCommit", o{"GroupId": x, "GenerationIdOrMemberEpoch": 9, "MemberId": "m", "Topics": each(topics, func(name string) any {
			return o{"Name": name, "TopicId": ids[name], "Partitions": a{o{"PartitionIndex": 0, "CommittedOffset": 1}}}
		})}},
		{"OffsetCommit", o{"GroupId": hidden, "GenerationIdOrMemberEpoch": 9, "MemberId": "m", "Topics": a{o{"Name": x, "TopicId": id, "Partitions": a{o{"PartitionIndex": 0, "CommittedOffset": 1}}}}}},
		{"OffsetFetch", o{"GroupId": x, "Topics": each(topics, func(name string) any { return o{"Name": name, "PartitionIndexes": a{0}} }),
			"Groups": each(groups, func(group string) any {
				return o{"GroupId": group, "Topics": each(topics, func(name string) any { return o{"Name": name, "TopicId": ids[name], "PartitionIndexes": a{0}} })}
			})}},
		{"FindCoordinator", o{"KeyField": hidden, "KeyType": 0, "CoordinatorKeys": a{x, hidden}}},
		{"FindCoordinator", o{"KeyField": hidden, "KeyType": 1, "CoordinatorKeys": a{x, hidden}}},
		{"JoinGroup", o{"GroupId": x, "SessionTimeoutMs": 1, "ProtocolType": "consumer", "Protocols": a{o{"Name": "range"}}}},
		{"Heartbeat", o{"GroupId": x, "GenerationId": 1, "MemberId": "m"}},
		{"LeaveGroup", o{"GroupId": x, "MemberId": "m", "Members": a{o{"MemberId": "m"}}}},
		{"SyncGroup", o{"GroupId": x, "GenerationId": 1, "MemberId": "m", "ProtocolType": "consumer", "ProtocolName": "range"}},
		{"DescribeGroups", o{"Groups": a{x, hidden}, "IncludeAuthorizedOperations": true}},
		{"CreateTopics", o{"Topics": a{o{"Name": x + "new", "NumPartitions": 1, "ReplicationFactor": 1}, o{"Name": t.called("new"), "NumPartitions": 1, "ReplicationFactor": 1}, o{"Name": hidden, "NumPartitions": 1, "ReplicationFactor": 1}}, "TimeoutMs": 10000, "ValidateOnly": true}},
		{"DeleteTopics", o{"TopicNames": a{hidden, t.called("unknown")}, "Topics": a{o{"Name": hidden}, o{"TopicId": hiddenID}, o{"Name": t.called("unknown")}, o{"TopicId": wire.UUID{9}}}, "TimeoutMs": 10000}},
		{"DeleteTopics", o{"TopicNames": a{x}, "Topics": a{o{"Name": x}, o{"TopicId": id}}, "TimeoutMs": 10000}},
		{"DeleteRecords", o{"Topics": each(topics, func(name string) any { return o{"Name": name, "Partitions": a{o{"PartitionIndex": 0, "Offset": 1}}} }), "TimeoutMs": 5000}},
		{"InitProducerId", o{"TransactionalId": nil, "TransactionTimeoutMs": 1000}},
		{"InitProducerId", o{"TransactionalId": hidden, "TransactionTimeoutMs": 1000}},
		{"OffsetForLeaderEpoch", o{"Topics": each(topics, func(name string) any {
			return o{"Topic": name, "Partitions": a{o{"Partition": 0, "CurrentLeaderEpoch": -1, "LeaderEpoch": 0}}}
		})}},
		{"AddPartitionsToTxn", o{"V3AndBelowTransactionalId": x, "V3AndBelowProducerId": 7, "V3AndBelowTopics": a{o{"Name": x, "Partitions": a{0}}, o{"Name": hidden, "Partitions": a{0}}, o{"Name": t.called("unknown"), "Partitions": a{0}}},
			"Transactions": a{o{"TransactionalId": x, "ProducerId": 7, "Topics": a{o{"Name": hidden, "Partitions": a{0}}}}}}},
		{"AddOffsetsToTxn", o{"TransactionalId": x, "ProducerId": 7, "GroupId": hidden}},
		{"AddOffsetsToTxn", o{"TransactionalId": hidden, "ProducerId": 7, "GroupId": x}},
		{"EndTxn", o{"TransactionalId": x, "ProducerId": 7}},
		{"WriteTxnMarkers", o{"Markers": a{o{"ProducerId": 7, "Topics": a{o{"Name": t.called("unknown"), "PartitionIndexes": a{0}}}}}}},
		{"TxnOffsetCommit", o{"TransactionalId": x, "GroupId": x, "ProducerId": 7, "Topics": a{o{"Name": hidden, "TopicId": hiddenID, "Partitions": a{o{"PartitionIndex": 0, "CommittedOffset": 1}}}}}},
		{"TxnOffsetCommit", o{"TransactionalId": x, "GroupId": hidden, "ProducerId": 7, "Topics": a{o{"Name": x, "TopicId": id, "Partitions": a{o{"PartitionIndex": 0, "CommittedOffset": 1}}}}}},
		{"DescribeAcls", filter},
		{"CreateAcls", o{"Creations": a{o{"ResourceType": onTopic, "ResourceName": x, "ResourcePatternType": 3, "Principal": "User:alice", "Host": "*", "Operation": mayAll, "PermissionType": 3}}}},
		{"DeleteAcls", o{"Filters": a{filter}}},
		{"DescribeConfigs", o{"Resources": a{o{"ResourceType": 2, "ResourceName": hidden, "ConfigurationKeys": a{"retention.ms"}}, o{"ResourceType": 2, "ResourceName": t.called("unknown")}, o{"ResourceType": 4, "ResourceName": "1", "ConfigurationKeys": a{"num.partitions"}},
			o{"ResourceType": 8, "ResourceName": "1", "ConfigurationKeys": a{"x"}}, o{"ResourceType": 32, "ResourceName": hidden, "ConfigurationKeys": a{"x"}}}}},
		{"AlterConfigs", o{"Resources": a{o{"ResourceType": 2, "ResourceName": hidden}, o{"ResourceType": 2, "ResourceName": t.called("unknown")}, o{"ResourceType": 4, "ResourceName": "1"}}, "ValidateOnly": true}},
		{"IncrementalAlterConfigs", o{"Resources": a{o{"ResourceType": 2, "ResourceName": hidden}, o{"ResourceType": 2, "ResourceName": t.called("unknown")}, o{"ResourceType": 4, "ResourceName": "1"}, o{"ResourceType": 8, "ResourceName": "1"}, o{"ResourceType": 32, "ResourceName": hidden}}, "ValidateOnly": true}},
		{"AlterReplicaLogDirs", o{"Dirs": a{o{"Path": "/nowhere", "Topics": a{o{"Name": x, "Partitions": a{0}}}}}}},
		{"DescribeLogDirs", o{"Topics": a{o{"Topic": hidden, "Partitions": a{0}}}}},
		{"CreatePartitions", o{"Topics": a{o{"Name": hidden, "Count": 1}, o{"Name": t.called("unknown"), "Count": 2}, o{"Name": x, "Count": 1}}, "TimeoutMs": 10000, "ValidateOnly": true}},
		{"DeleteGroups", o{"GroupsNames": a{hidden, x}}},
		{"ElectLeaders", o{"TopicPartitions": a{o{"Topic": x, "Partitions": a{0}}}, "TimeoutMs": 10000}},
		{"AlterPartitionReassignments", o{"TimeoutMs": 10000, "Topics": a{o{"Name": hidden, "Partitions": a{o{"PartitionIndex": 0, "Replicas": nil}}}}}},
		{"ListPartitionReassignments", o{"Topics": nil}},
		{"OffsetDelete", o{"GroupId": x, "Topics": each(topics, func(name string) any { return o{"Name": name, "Partitions": a{o{"PartitionIndex": 0}}} })}},
		{"DescribeClientQuotas", o{"Components": a{}}},
		{"AlterClientQuotas", o{"Entries": a{o{"Entity": a{o{"EntityType": "user", "EntityName": "nobody"}}}}, "ValidateOnly": true}},
		{"DescribeUserScramCredentials", o{"Users": a{o{"Name": "nobody"}}}},
		{"AlterUserScramCredentials", o{"Deletions": a{o{"Name": "nobody", "Mechanism": 1}}}},
		{"DescribeQuorum", o{"Topics": a{o{"TopicName": "other", "Partitions": a{o{"PartitionIndex": 0}}}}}},
		{"UpdateFeatures", o{"TimeoutMs": 10000, "FeatureUpdates": a{o{"Feature": "unknown", "MaxVersionLevel": 1, "UpgradeType": 1}}, "ValidateOnly": true}},
		{"DescribeCluster", o{"IncludeClusterAuthorizedOperations": true}},
		{"DescribeProducers", o{"Topics": each(topics, func(name string) any { return o{"Name": name, "PartitionIndexes": a{0}} })}},
		{"UnregisterBroker", o{"BrokerId": 99}},
		{"DescribeTransactions", o{"TransactionalIds": a{x, hidden}}},
		{"ListTransactions", o{}},
		{"ConsumerGroupHeartbeat", o{"GroupId": x, "MemberId": "c", "MemberEpoch": 0, "RebalanceTimeoutMs": 1000, "SubscribedTopicNames": a{hidden}, "TopicPartitions": a{}}},
		{"ConsumerGroupHeartbeat", o{"GroupId": x, "MemberId": "c", "MemberEpoch": 5, "RebalanceTimeoutMs": -1}},
		{"ConsumerGroupDescribe", o{"GroupIds": a{x, hidden}, "IncludeAuthorizedOperations": true}},
		{"ListConfigResources", o{"ResourceTypes": a{16}}},
		{"DescribeTopicPartitions", o{"Topics": each(topics, func(name string) any { return o{"Name": name} })}},
		{"ShareGroupHeartbeat", o{"GroupId": x, "MemberId": "c", "MemberEpoch": 0, "SubscribedTopicNames": a{hidden}}},
		{"ShareGroupDescribe", o{"GroupIds": a{x, hidden}, "IncludeAuthorizedOperations": true}},
		{"ShareFetch", o{"GroupId": hidden, "MemberId": "c", "MaxWaitMs": 1, "Topics": a{o{"TopicId": id, "Partitions": a{o{"PartitionIndex": 0}}}}}},
		{"ShareAcknowledge", o{"GroupId": hidden, "MemberId": "c", "ShareSessionEpoch": 1}},
		{"AddRaftVoter", o{"VoterId": 99}},
		{"RemoveRaftVoter", o{"VoterId": 99}},
		{"ReadShareGroupState", o{"GroupId": hidden, "Topics": a{o{"TopicId": id, "Partitions": a{o{"Partition": 0}}}}}},
		{"StreamsGroupHeartbeat", o{"GroupId": x, "MemberId": "c", "MemberEpoch": 0, "RebalanceTimeoutMs": 1000, "ActiveTasks": a{}, "StandbyTasks": a{}, "WarmupTasks": a{},
			"Topology": o{"Subtopologies": a{o{"SubtopologyId": "0", "SourceTopics": a{hidden}}}}}},
		{"StreamsGroupDescribe", o{"GroupIds": a{x, hidden}, "IncludeAuthorizedOperations": true}},
		{"DescribeShareGroupOffsets", o{"Groups": a{o{"GroupId": x, "Topics": a{o{"TopicName": hidden, "Partitions": a{0}}}}, o{"GroupId": hidden, "Topics": nil}}}},
		{"AlterShareGroupOffsets", o{"GroupId": x, "Topics": a{o{"TopicName": hidden, "Partitions": a{o{"PartitionIndex": 0}}}}}},
		{"DeleteShareGroupOffsets", o{"GroupId": x, "Topics": a{o{"TopicName": hidden}}}},
		{"StreamsGroupTopologyDescriptionUpdate", o{"GroupId": hidden, "MemberId": "c"}},
	} {
		first := int16(0)
		if q.api == "Produce" {
			first = 3 // Kafka closes the connection before
		}
		for _, v := range t.versions(q.api, first) {
			t.on(alice, v, q.api, q.fields)
		}
	}
}

// changeACLs creates, describes and deletes ACLs, also ones that make no sense.
func changeACLs(t *run) {
	entry := func(resource int, name string, pattern int, principal, host string, op, permission int) o {
		return o{"ResourceType": resource, "ResourceName": name, "ResourcePatternType": pattern, "Principal": principal, "Host": host, "Operation": op, "PermissionType": permission}
	}
	filter := func(resource int, name any, pattern int, principal, host any, op, permission int) o {
		return o{"ResourceTypeFilter": resource, "ResourceNameFilter": name, "PatternTypeFilter": pattern, "PrincipalFilter": principal, "HostFilter": host, "Operation": op, "PermissionType": permission}
	}
	x := t.called("x")
	find := func(v int16, f o, n int) {
		t.waitFor(func() bool {
			found := 0
			for _, r := range t.quiet(v, "DescribeAcls", f).(*wire.DescribeAclsResponse).Resources {
				found += len(r.Acls)
			}
			return found == n
		})
		t.do(v, "DescribeAcls", f)
	}
	for _, v := range t.versions("CreateAcls", 0) {
		t.do(v, "CreateAcls", o{"Creations": a{entry(onTopic, x, 3, "User:a", "*", mayRead, 3), entry(onTopic, x, 3, "User:a", "*", mayRead, 3)}})
		t.do(v, "CreateAcls", o{"Creations": a{entry(onTopic, x, 3, "User:a", "*", mayRead, 3), entry(onTopic, x, 3, "User:b", "10.0.0.1", mayWrite, 2)}})
		all := filter(1, nil, 1, nil, nil, 1, 1)
		if v == 0 {
			find(v, all, 2)
			t.do(v, "DeleteAcls", o{"Filters": a{all}})
			find(v, all, 0)
			continue
		}
		t.do(v, "CreateAcls", o{"Creations": a{entry(onTopic, x, 4, "User:b", "10.0.0.0/8", mayAll, 3), entry(onTopic, "*", 3, "User:*", "2001:db8::/32", mayDescribe, 3), entry(onCluster, "kafka-cluster", 3, "User:a", "::1", mayAlter, 3)}})
		for _, bad := range []o{
			entry(onTopic, "", 3, "User:a", "*", mayRead, 3), entry(onCluster, "x", 3, "User:a", "*", mayRead, 3), entry(1, x, 3, "User:a", "*", mayRead, 3), entry(onTopic, x, 2, "User:a", "*", mayRead, 3),
			entry(onTopic, x, 3, "User:a", "*", 1, 3), entry(onTopic, x, 3, "User:a", "*", mayRead, 1), entry(onTopic, x, 3, "a", "*", mayRead, 3), entry(onTopic, x, 3, "User:a", "", mayRead, 3),
			entry(onTopic, x, 3, "User:a", "10.0.0.0/99", mayRead, 3), entry(onTopic, x, 3, "User:a", "host/8", mayRead, 3), entry(onTopic, x, 3, "User:a", "2001:db8::/200", mayRead, 3),
			entry(99, x, 3, "User:a", "*", mayRead, 3), entry(onTopic, x, 3, "User:a", "*", 99, 3), entry(onTopic, x, 99, "User:a", "*", mayRead, 3),
		} {
			t.do(v, "CreateAcls", o{"Creations": a{bad}})
		}
		t.do(v, "CreateAcls", o{"Creations": a{entry(0, x, 3, "User:a", "*", mayRead, 3)}})
		t.do(v, "CreateAcls", o{"Creations": a{}})
		find(v, all, 5)
		find(v, filter(onTopic, x, 3, nil, nil, 1, 1), 2)
		find(v, filter(onTopic, x, 1, nil, nil, 1, 1), 3)
		find(v, filter(onTopic, x+"y", 2, nil, nil, 1, 1), 2)
		find(v, filter(onTopic, x, 2, "User:b", nil, 1, 1), 2)
		find(v, filter(1, nil, 2, nil, "10.0.0.0/8", 1, 1), 1)
		find(v, filter(1, nil, 1, nil, nil, mayRead, 1), 1)
		find(v, filter(1, nil, 1, nil, nil, 1, 2), 1)
		t.do(v, "DescribeAcls", filter(99, nil, 1, nil, nil, 1, 1))
		t.do(v, "DescribeAcls", filter(1, nil, 0, nil, nil, 1, 1))
		t.do(v, "DeleteAcls", o{"Filters": a{filter(99, nil, 1, nil, nil, 1, 1), filter(1, nil, 1, nil, nil, 99, 1), filter(onTopic, t.called("other"), 3, nil, nil, 1, 1)}})
		t.do(v, "DeleteAcls", o{"Filters": a{filter(1, nil, 1, nil, nil, 0, 1)}})
		t.do(v, "DeleteAcls", o{"Filters": a{filter(onTopic, x, 2, nil, nil, 1, 3), filter(onTopic, x, 2, nil, nil, 1, 1)}})
		find(v, all, 1)
		t.do(v, "DeleteAcls", o{"Filters": a{all}})
		find(v, all, 0)
	}
}
