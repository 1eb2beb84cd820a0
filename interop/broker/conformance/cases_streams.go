package main

import (
	"fmt"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// streamsMember is a member of a streams group.
type streamsMember struct {
	*run
	group, id string
	epoch     int32
}

// streamsGroup makes members of a group that assigns tasks without a delay.
func (t *run) streamsGroup(name string, ids ...string) []*streamsMember {
	t.coordinator(0, t.called(name))
	var members []*streamsMember
	for _, id := range ids {
		members = append(members, &streamsMember{run: t, group: t.called(name), id: id})
		t.know(id, id)
	}
	t.quiet(1, "IncrementalAlterConfigs", o{"Resources": a{o{"ResourceType": 32, "ResourceName": t.called(name), "Configs": a{
		o{"Name": "streams.initial.rebalance.delay.ms", "Value": "0"}, o{"Name": "streams.assignment.interval.ms", "Value": "0"}}}}})
	t.waitFor(func() bool { // the broker hears of it a little later
		r := t.quiet(4, "DescribeConfigs", o{"Resources": a{o{"ResourceType": 32, "ResourceName": t.called(name), "ConfigurationKeys": a{"streams.initial.rebalance.delay.ms"}}}}).(*wire.DescribeConfigsResponse)
		return *r.Results[0].Configs[0].Value == "0"
	})
	return members
}

// counts is a topology that counts the records of a topic. Its state has a topic of its own.
func counts(source, state string) o {
	return o{"Epoch": 0, "Subtopologies": a{o{"SubtopologyId": "0", "SourceTopics": a{source},
		"StateChangelogTopics": a{o{"Name": state, "TopicConfigs": a{o{"KeyField": "cleanup.policy", "Value": "compact"}}}}}}}
}

// joining are the fields of a first heartbeat.
func (m *streamsMember) joining(topology any) o {
	return o{"MemberEpoch": 0, "RebalanceTimeoutMs": 60000, "ProcessId": "p" + m.id, "ActiveTasks": a{}, "StandbyTasks": a{}, "WarmupTasks": a{}, "ClientTags": a{}, "Topology": topology}
}

// beat sends a heartbeat.
func (m *streamsMember) beat(v int16, q o) {
	r, ok := m.do(v, "StreamsGroupHeartbeat", with(o{"GroupId": m.group, "MemberId": m.id, "MemberEpoch": m.epoch}, q)).message.(*wire.StreamsGroupHeartbeatResponse)
	if ok && r.ErrorCode == 0 {
		m.epoch = r.MemberEpoch
	}
}

// owns are the fields of a heartbeat that tells the member's tasks.
func owns(partitions ...any) o {
	active := a{}
	if len(partitions) > 0 {
		active = a{o{"SubtopologyId": "0", "Partitions": a(partitions)}}
	}
	return o{"ActiveTasks": active, "StandbyTasks": a{}, "WarmupTasks": a{}}
}

func streamsCases() []kase {
	return []kase{
		{"streams-bad", func(t *run) {
			for _, v := range t.versions("StreamsGroupHeartbeat", 0) {
				x, y, state := t.topic(fmt.Sprint("x", v), 2), t.topic(fmt.Sprint("y", v), 3), t.called(fmt.Sprint("state", v))
				m := t.streamsGroup(fmt.Sprint("g", v), "one", "two")
				one, two := m[0], m[1]
				sub := func(q o) o {
					return o{"Epoch": 0, "Subtopologies": a{with(o{"SubtopologyId": "0", "SourceTopics": a{x}}, q)}}
				}
				for _, topology := range []any{
					nil, counts(t.called("none"), state), counts("not/valid", state), counts("__consumer_offsets", state), sub(o{"SourceTopicRegex": a{"x.*"}}),
					sub(o{"StateChangelogTopics": a{o{"Name": state, "Partitions": 3}}}), sub(o{"SourceTopics": a{x, y}, "CopartitionGroups": a{o{"SourceTopics": a{0, 1}}}}),
					sub(o{"RepartitionSourceTopics": a{o{"Name": state}}}), sub(o{"RepartitionSourceTopics": a{o{"Name": state}}, "RepartitionSinkTopics": a{state}}),
					sub(o{"StateChangelogTopics": a{o{"Name": y}}}),
				} {
					for _, other := range t.streamsGroup(fmt.Sprint("bad", v), "one") {
						other.beat(v, other.joining(topology))
						other.beat(v, o{"MemberEpoch": -1})
						t.quiet(2, "DeleteGroups", o{"GroupsNames": a{other.group}})
					}
				}
				for _, q := range []o{{"MemberId": ""}, {"GroupId": ""}, {"InstanceId": ""}, {"RackId": ""}, {"RebalanceTimeoutMs": -1}, owns(0), {"ActiveTasks": nil}} {
					one.beat(v, with(one.joining(counts(x, state)), q))
				}
				one.beat(v, one.joining(sub(nil)))
				one.beat(v, owns(0, 1))
				for _, q := range []o{{"MemberEpoch": 99}, {"MemberEpoch": 1}, {"MemberEpoch": -2}, {"MemberEpoch": -3}, {"MemberId": "none"}, {"GroupId": t.called("none")}, owns(7), {"Topology": sub(nil)}, {"InstanceId": "i"},
					{"ActiveTasks": a{}}, {"TaskOffsets": a{o{"SubtopologyId": "0", "Partition": 0, "Offset": 1}, o{"SubtopologyId": "0", "Partition": 0, "Offset": 2}}}} {
					one.beat(v, q)
				}
				two.beat(v, two.joining(counts(x, state)))
				two.beat(v, with(two.joining(sub(nil)), o{"InstanceId": "i"}))
				two.beat(v, o{"InstanceId": "i", "MemberEpoch": -2})
				two.id = "three"
				two.beat(v, with(two.joining(sub(nil)), o{"InstanceId": "i"}))
				two.beat(v, o{"InstanceId": "i", "MemberId": "two"})
				two.beat(v, with(two.joining(sub(nil)), o{"InstanceId": "i", "MemberId": "four"}))
				t.do(0, "ConsumerGroupDescribe", o{"GroupIds": a{one.group}})
				t.do(1, "ConsumerGroupHeartbeat", o{"GroupId": one.group, "MemberId": "c", "MemberEpoch": 0, "RebalanceTimeoutMs": 1000, "SubscribedTopicNames": a{x}, "TopicPartitions": a{}})
			}
		}},
		{"streams-tasks", func(t *run) {
			for _, v := range t.versions("StreamsGroupHeartbeat", 0) {
				x, state := t.topic(fmt.Sprint("x", v), 2), t.called(fmt.Sprint("state", v))
				m := t.streamsGroup(fmt.Sprint("g", v), "one", "two")
				one, two := m[0], m[1]
				describe := func() {
					for _, d := range t.versions("StreamsGroupDescribe", 0) {
						t.do(d, "StreamsGroupDescribe", o{"GroupIds": a{one.group}, "IncludeAuthorizedOperations": true})
					}
				}
				one.beat(v, with(one.joining(counts(x, state)), o{"UserEndpoint": o{"Host": "h1", "Port": 1}, "ClientTags": a{o{"KeyField": "zone", "Value": "a"}}}))
				t.settle(state, 2) // the broker creates the topic in the background
				t.waitFor(func() bool {
					r := t.quiet(v, "StreamsGroupHeartbeat", o{"GroupId": one.group, "MemberId": one.id, "MemberEpoch": one.epoch, "ActiveTasks": a{}, "StandbyTasks": a{}, "WarmupTasks": a{}}).(*wire.StreamsGroupHeartbeatResponse)
					one.epoch = r.MemberEpoch
					return len(r.ActiveTasks) > 0
				})
				one.beat(v, with(owns(0, 1), o{"EndpointInformationEpoch": -1}))
				one.beat(v, nil)
				describe()
				for _, q := range []o{{"GroupId": t.called("none")}, {"GroupId": ""}} {
					t.do(t.newest("StreamsGroupDescribe"), "StreamsGroupDescribe", o{"GroupIds": a{q["GroupId"]}, "IncludeTopologyDescription": true})
				}
				two.beat(v, with(two.joining(counts(x, state)), o{"UserEndpoint": o{"Host": "h2", "Port": 2}}))
				describe()
				one.beat(v, nil) // gives up a task
				one.beat(v, nil)
				two.beat(v, nil)
				one.beat(v, owns(0))
				two.beat(v, nil)
				two.beat(v, with(owns(1), o{"EndpointInformationEpoch": -1}))
				one.beat(v, with(owns(0), o{"EndpointInformationEpoch": -1}))
				describe()
				// Copies.
				t.do(1, "IncrementalAlterConfigs", o{"Resources": a{o{"ResourceType": 32, "ResourceName": one.group, "Configs": a{o{"Name": "streams.num.standby.replicas", "Value": "1"}}}}})
				one.beat(v, nil)
				two.beat(v, nil)
				one.beat(v, nil)
				describe()
				one.beat(v, o{"ShutdownApplication": true})
				two.beat(v, nil)
				one.beat(v, o{"MemberEpoch": -1})
				one.beat(v, nil)
				two.beat(v, nil)
				t.do(t.newest("DeleteGroups"), "DeleteGroups", o{"GroupsNames": a{one.group}})
				two.beat(v, o{"MemberEpoch": -1})
				describe()
				t.do(t.newest("DeleteGroups"), "DeleteGroups", o{"GroupsNames": a{one.group}})
			}
		}},
		{"streams-topics", func(t *run) {
			v := t.newest("StreamsGroupHeartbeat")
			x, y := t.topic("x", 2), t.topic("y", 3)
			between, state, other := t.called("between"), t.called("state"), t.called("other")
			one := t.streamsGroup("g", "one")[0]
			one.beat(v, one.joining(o{"Epoch": 0, "Subtopologies": a{
				o{"SubtopologyId": "0", "SourceTopics": a{x, y}, "RepartitionSinkTopics": a{between}, "StateChangelogTopics": a{o{"Name": state, "TopicConfigs": a{o{"KeyField": "cleanup.policy", "Value": "compact"}, o{"KeyField": "retention.ms", "Value": "777"}}}}},
				o{"SubtopologyId": "1", "RepartitionSourceTopics": a{o{"Name": between, "TopicConfigs": a{o{"KeyField": "segment.bytes", "Value": "52428800"}}}}, "StateChangelogTopics": a{o{"Name": other}}},
			}}))
			for _, name := range []string{between, state, other} {
				t.settle(name, 1)
				t.do(t.upTo("Metadata", 12), "Metadata", o{"Topics": a{o{"Name": name}}, "AllowAutoTopicCreation": false})
				t.describe(t.newest("DescribeConfigs"), 2, name, nil, a{"cleanup.policy", "retention.ms", "segment.bytes"})
			}
			t.waitFor(func() bool {
				r := t.quiet(v, "StreamsGroupHeartbeat", o{"GroupId": one.group, "MemberId": one.id, "MemberEpoch": one.epoch, "ActiveTasks": a{}, "StandbyTasks": a{}, "WarmupTasks": a{}}).(*wire.StreamsGroupHeartbeatResponse)
				one.epoch = r.MemberEpoch
				return len(r.ActiveTasks) > 0
			})
			t.do(t.newest("StreamsGroupDescribe"), "StreamsGroupDescribe", o{"GroupIds": a{one.group}})
			one.beat(v, o{"MemberEpoch": -1})
		}},
		{"streams-commit", func(t *run) {
			x, state := t.topic("x", 2), t.called("state")
			id := t.idOf(x)
			one := t.streamsGroup("g", "one")[0]
			one.beat(0, one.joining(counts(x, state)))
			t.settle(state, 2)
			t.waitFor(func() bool {
				r := t.quiet(0, "StreamsGroupHeartbeat", o{"GroupId": one.group, "MemberId": one.id, "MemberEpoch": one.epoch, "ActiveTasks": a{}, "StandbyTasks": a{}, "WarmupTasks": a{}}).(*wire.StreamsGroupHeartbeatResponse)
				one.epoch = r.MemberEpoch
				return len(r.ActiveTasks) > 0
			})
			for _, v := range t.versions("OffsetCommit", 7) {
				for _, q := range []o{{}, {"GenerationIdOrMemberEpoch": one.epoch + 1}, {"GenerationIdOrMemberEpoch": one.epoch - 1}, {"GenerationIdOrMemberEpoch": -1}, {"GenerationIdOrMemberEpoch": -1, "MemberId": ""}, {"MemberId": "none"}} {
					t.do(v, "OffsetCommit", with(o{"GroupId": one.group, "GenerationIdOrMemberEpoch": one.epoch, "MemberId": one.id, "Topics": a{o{"Name": x, "TopicId": id, "Partitions": a{o{"PartitionIndex": 0, "CommittedOffset": 1}}}}}, q))
				}
			}
			for _, f := range t.versions("OffsetFetch", 9) {
				for _, q := range []o{{}, {"MemberEpoch": one.epoch + 1}, {"MemberId": "none"}, {"MemberId": nil, "MemberEpoch": -1}} {
					t.do(f, "OffsetFetch", o{"Groups": a{with(o{"GroupId": one.group, "MemberId": one.id, "MemberEpoch": one.epoch, "Topics": a{o{"Name": x, "TopicId": id, "PartitionIndexes": a{0, 1}}}}, q)}})
				}
			}
			t.do(t.newest("OffsetDelete"), "OffsetDelete", o{"GroupId": one.group, "Topics": a{o{"Name": x, "Partitions": a{o{"PartitionIndex": 0}}}}})
			one.beat(0, o{"MemberEpoch": -1})
		}},
	}
}
