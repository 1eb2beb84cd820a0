package main

import (
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// consumerMember is a member of a consumer group (KIP-848).
type consumerMember struct {
	*run
	group, id string
	epoch     int32
	owned     a // what it says it has; nil if it has not heard
}

// consumerGroup makes members of a group that assigns partitions without a delay.
func (t *run) consumerGroup(name string, ids ...string) []*consumerMember {
	t.coordinator(0, t.called(name))
	var members []*consumerMember
	for _, id := range ids {
		members = append(members, &consumerMember{run: t, group: t.called(name), id: id})
		t.know(id, id)
	}
	t.quiet(1, "IncrementalAlterConfigs", o{"Resources": a{o{"ResourceType": 32, "ResourceName": t.called(name), "Configs": a{o{"Name": "consumer.assignment.interval.ms", "Value": "0"}}}}})
	return members
}

// reads are the fields of a first heartbeat.
func reads(topics ...any) o {
	return o{"MemberEpoch": 0, "RebalanceTimeoutMs": 60000, "SubscribedTopicNames": a(topics), "TopicPartitions": a{}}
}

// beat sends a heartbeat. If it is recorded, the answer is; otherwise, it only moves the member on.
func (m *consumerMember) beat(v int16, recorded bool, q o) *wire.ConsumerGroupHeartbeatResponse {
	body, show := m.patiently(v, "ConsumerGroupHeartbeat", with(o{"GroupId": m.group, "MemberId": m.id, "MemberEpoch": m.epoch}, q))
	r := body.(*wire.ConsumerGroupHeartbeatResponse)
	if r.ErrorCode == 0 {
		m.epoch = r.MemberEpoch
		if r.MemberId != nil && m.id == "" {
			m.id = *r.MemberId
			m.know(m.id, "member of "+m.group)
		}
		if r.Assignment != nil {
			m.owned = a{}
			for _, p := range r.Assignment.TopicPartitions {
				var parts a
				for _, i := range p.Partitions {
					parts = append(parts, i)
				}
				m.owned = append(m.owned, o{"TopicId": p.TopicId, "Partitions": parts})
			}
		}
	}
	if recorded {
		show()
	}
	return r
}

// settled moves members on until each has told what it has, and nothing has changed for a round.
func settled(v int16, members ...*consumerMember) {
	members[0].waitFor(func() bool {
		calm := true
		for _, m := range members {
			epoch := m.epoch
			r := m.beat(v, false, o{"TopicPartitions": m.owned, "RebalanceTimeoutMs": 60000})
			calm = calm && r.ErrorCode == 0 && r.MemberEpoch == epoch && (r.Assignment == nil || epoch == members[0].epoch)
		}
		return calm && members[0].epoch == members[len(members)-1].epoch
	})
}

func consumerCases() []kase {
	return []kase{
		{"consumer-heartbeat", func(t *run) {
			for _, v := range t.versions("ConsumerGroupHeartbeat", 0) {
				x := t.topic(fmt.Sprint("x", v), 2)
				m := t.consumerGroup(fmt.Sprint("g", v), "one", "two")
				one, two := m[0], m[1]
				for _, q := range []o{{"GroupId": ""}, {"RebalanceTimeoutMs": -1}, {"SubscribedTopicNames": nil}, {"TopicPartitions": nil}, {"TopicPartitions": a{o{"TopicId": t.idOf(x), "Partitions": a{0}}}}, {"InstanceId": ""}, {"RackId": ""},
					{"ServerAssignor": "none"}, {"ServerAssignor": ""}, {"MemberEpoch": -3}, {"MemberEpoch": -2}, {"MemberEpoch": -1}, {"MemberEpoch": 5}} {
					one.beat(v, true, with(reads(x), q))
				}
				if v >= 1 {
					one.beat(v, true, with(reads(x), o{"MemberId": ""}))
					one.beat(v, true, with(reads(), o{"SubscribedTopicRegex": "(bad"}))
				}
				t.do(t.newest("ConsumerGroupDescribe"), "ConsumerGroupDescribe", o{"GroupIds": a{one.group}})
				one.beat(v, true, reads(x))
				one.beat(v, true, o{"TopicPartitions": one.owned})
				one.beat(v, true, nil)
				for _, q := range []o{{"MemberEpoch": one.epoch + 1}, {"MemberEpoch": one.epoch - 1}, {"MemberEpoch": one.epoch - 1, "TopicPartitions": one.owned}, {"MemberId": "none"}, {"GroupId": t.called("none")}, {"InstanceId": "i"}, {"MemberEpoch": -2, "InstanceId": "i"}} {
					one.beat(v, true, q)
				}
				for _, d := range t.versions("ConsumerGroupDescribe", 0) {
					t.do(d, "ConsumerGroupDescribe", o{"GroupIds": a{one.group, t.called("none"), ""}, "IncludeAuthorizedOperations": true})
				}
				two.beat(v, true, reads(x)) // has to wait until the other one gives up a partition
				t.do(t.newest("ConsumerGroupDescribe"), "ConsumerGroupDescribe", o{"GroupIds": a{one.group}})
				one.beat(v, true, nil)
				one.beat(v, true, o{"TopicPartitions": one.owned})
				two.beat(v, true, nil)
				settled(v, one, two)
				t.do(t.newest("ConsumerGroupDescribe"), "ConsumerGroupDescribe", o{"GroupIds": a{one.group}})
				t.do(t.newest("DeleteGroups"), "DeleteGroups", o{"GroupsNames": a{one.group}})
				t.do(t.upTo("DescribeGroups", 5), "DescribeGroups", o{"Groups": a{one.group}})
				one.beat(v, true, o{"SubscribedTopicNames": a{t.called("unknown")}})
				one.beat(v, true, o{"TopicPartitions": a{}})
				settled(v, two, one)
				two.beat(v, true, o{"TopicPartitions": two.owned})
				one.beat(v, true, o{"MemberEpoch": -1})
				one.beat(v, true, o{"MemberEpoch": -1})
				two.beat(v, true, o{"MemberEpoch": -1})
				t.do(t.newest("ConsumerGroupDescribe"), "ConsumerGroupDescribe", o{"GroupIds": a{one.group}})
				t.do(t.newest("DeleteGroups"), "DeleteGroups", o{"GroupsNames": a{one.group}})
			}
		}},
		{"consumer-static", func(t *run) {
			x := t.topic("x", 2)
			for _, v := range t.versions("ConsumerGroupHeartbeat", 0) {
				m := t.consumerGroup(fmt.Sprint("g", v), "one", "two", "three")
				one, two, three := m[0], m[1], m[2]
				static := o{"InstanceId": "i"}
				one.beat(v, true, with(reads(x), static))
				two.beat(v, true, with(reads(x), static)) // the instance is alive
				one.beat(v, true, o{"InstanceId": "j"})
				one.beat(v, true, o{"MemberEpoch": -2, "InstanceId": "i"})
				t.do(t.newest("ConsumerGroupDescribe"), "ConsumerGroupDescribe", o{"GroupIds": a{one.group}})
				two.beat(v, true, with(reads(x), static)) // and now it is back under another id
				one.beat(v, true, static)
				one.beat(v, true, o{"MemberEpoch": -1, "InstanceId": "i"})
				t.do(t.newest("ConsumerGroupDescribe"), "ConsumerGroupDescribe", o{"GroupIds": a{one.group}})
				two.beat(v, true, o{"MemberEpoch": -1, "InstanceId": "i"})
				three.beat(v, true, with(reads(x), static))
				three.beat(v, true, o{"MemberEpoch": -1})
			}
		}},
		{"consumer-regex", func(t *run) {
			x := t.topic("x1", 1)
			t.topic("x2", 1)
			t.topic("y", 1)
			for _, v := range t.versions("ConsumerGroupHeartbeat", 1) {
				one := t.consumerGroup(fmt.Sprint("g", v), "one")[0]
				one.beat(v, false, with(reads(), o{"SubscribedTopicRegex": strings.ReplaceAll(t.called("x"), ".", "\\.") + "[0-9]"})) // Kafka matches it in the background
				t.waitFor(func() bool {
					one.beat(v, false, o{"TopicPartitions": one.owned})
					return len(one.owned) == 2
				})
				t.do(t.newest("ConsumerGroupDescribe"), "ConsumerGroupDescribe", o{"GroupIds": a{one.group}})
				one.beat(v, false, o{"SubscribedTopicRegex": "", "SubscribedTopicNames": a{x}, "TopicPartitions": one.owned})
				t.waitFor(func() bool {
					one.beat(v, false, o{"TopicPartitions": one.owned})
					return len(one.owned) == 1
				})
				t.do(t.newest("ConsumerGroupDescribe"), "ConsumerGroupDescribe", o{"GroupIds": a{one.group}})
				one.beat(v, true, o{"MemberEpoch": -1})
			}
		}},
		{"consumer-commit", func(t *run) {
			x := t.topic("x", 2)
			id := t.idOf(x)
			for _, v := range t.versions("OffsetCommit", 7) {
				m := t.consumerGroup(fmt.Sprint("g", v), "one", "two")
				one, two := m[0], m[1]
				commit := func(q o) {
					t.do(v, "OffsetCommit", with(o{"GroupId": one.group, "GenerationIdOrMemberEpoch": one.epoch, "MemberId": one.id, "Topics": a{o{"Name": x, "TopicId": id, "Partitions": a{o{"PartitionIndex": 0, "CommittedOffset": 1}, o{"PartitionIndex": 1, "CommittedOffset": 1}}}}}, q))
				}
				one.beat(1, true, reads(x))
				settled(1, one)
				first := one.epoch
				for _, q := range []o{{}, {"GenerationIdOrMemberEpoch": one.epoch + 1}, {"GenerationIdOrMemberEpoch": one.epoch - 1}, {"GenerationIdOrMemberEpoch": -1}, {"GenerationIdOrMemberEpoch": -1, "MemberId": ""}, {"MemberId": "none"}} {
					commit(q)
				}
				two.beat(1, false, reads(x))
				settled(1, one, two)
				commit(o{"GenerationIdOrMemberEpoch": first}) // began before the rebalance (KIP-1251)
				commit(nil)
				for _, f := range t.versions("OffsetFetch", 9) {
					for _, q := range []o{{}, {"MemberEpoch": first}, {"MemberEpoch": one.epoch + 1}, {"MemberId": "none"}, {"MemberId": nil, "MemberEpoch": -1}} {
						t.do(f, "OffsetFetch", o{"Groups": a{with(o{"GroupId": one.group, "MemberId": one.id, "MemberEpoch": one.epoch, "Topics": a{o{"Name": x, "TopicId": id, "PartitionIndexes": a{0, 1}}}}, q)}})
					}
				}
				t.do(t.newest("OffsetDelete"), "OffsetDelete", o{"GroupId": one.group, "Topics": a{o{"Name": x, "Partitions": a{o{"PartitionIndex": 0}}}}})
				one.beat(1, false, o{"MemberEpoch": -1})
				two.beat(1, false, o{"MemberEpoch": -1})
				commit(nil)
				commit(o{"GenerationIdOrMemberEpoch": -1, "MemberId": ""})
			}
		}},
		{"consumer-migration", func(t *run) {
			x := t.topic("x", 1)
			subscription := wire.NewConsumerProtocolSubscription()
			subscription.Topics = []string{x}
			metadata := subscription.Append([]byte{0, 0}, 0)
			j, s, h := t.upTo("JoinGroup", 9), t.upTo("SyncGroup", 5), t.newest("Heartbeat")
			one := t.consumerGroup("g", "new")[0]
			q := o{"GroupId": one.group, "SessionTimeoutMs": 30000, "RebalanceTimeoutMs": 30000, "Protocols": a{o{"Name": "range", "Metadata": metadata}}}
			old, generation := t.join(j, "old", q)
			assignment := wire.NewConsumerProtocolAssignment()
			assignment.AssignedPartitions = []wire.ConsumerProtocolAssignmentTopicPartition{{Topic: x, Partitions: []int32{0}}}
			sync := func() {
				t.do(s, "SyncGroup", o{"GroupId": one.group, "GenerationId": generation, "MemberId": old, "ProtocolType": "consumer", "ProtocolName": "range", "Assignments": a{o{"MemberId": old, "Assignment": assignment.Append([]byte{0, 0}, 0)}}})
			}
			beat := func() { t.do(h, "Heartbeat", o{"GroupId": one.group, "GenerationId": generation, "MemberId": old}) }
			describe := func() {
				t.do(t.newest("ConsumerGroupDescribe"), "ConsumerGroupDescribe", o{"GroupIds": a{one.group}})
				t.do(t.upTo("DescribeGroups", 5), "DescribeGroups", o{"Groups": a{one.group}})
			}
			sync()
			beat()
			one.beat(1, true, reads(x)) // makes it a consumer group
			describe()
			beat()
			_, generation = t.join(j, "old", with(q, o{"MemberId": old}))
			sync()
			beat()
			one.beat(1, true, o{"TopicPartitions": one.owned})
			describe()
			t.do(t.upTo("OffsetCommit", 8), "OffsetCommit", o{"GroupId": one.group, "GenerationIdOrMemberEpoch": generation, "MemberId": old, "Topics": a{o{"Name": x, "Partitions": a{o{"PartitionIndex": 0, "CommittedOffset": 3}}}}})
			one.beat(1, true, o{"MemberEpoch": -1}) // makes it a classic group again
			describe()
			beat()
			_, generation = t.join(j, "old", with(q, o{"MemberId": old}))
			sync()
			beat()
			describe()
			t.do(t.newest("LeaveGroup"), "LeaveGroup", o{"GroupId": one.group, "Members": a{o{"MemberId": old}}})
		}},
		{"share-groups", func(t *run) {
			x := t.topic("x", 2)
			for _, v := range t.versions("ShareGroupHeartbeat", 1) {
				g, epoch := t.called(fmt.Sprint("g", v)), int32(0)
				t.coordinator(0, g)
				const id = "AAAAAAAAAAAAAAAAAAAAAQ"
				beat := func(q o) {
					r, ok := t.patient(v, "ShareGroupHeartbeat", with(o{"GroupId": g, "MemberId": id, "MemberEpoch": epoch}, q)).message.(*wire.ShareGroupHeartbeatResponse)
					if ok && r.ErrorCode == 0 {
						epoch = r.MemberEpoch
					}
				}
				for _, q := range []o{{"GroupId": ""}, {"MemberId": ""}, {"SubscribedTopicNames": nil}, {"RackId": ""}, {"MemberEpoch": -2}, {"MemberEpoch": -1}, {"MemberEpoch": 5}} {
					beat(with(o{"SubscribedTopicNames": a{x}}, q))
				}
				t.waitFor(func() bool { // the group's state is prepared in the background
					q := o{"GroupId": g, "MemberId": id, "MemberEpoch": epoch}
					if epoch == 0 {
						q["SubscribedTopicNames"] = a{x}
					}
					r := t.quiet(v, "ShareGroupHeartbeat", q).(*wire.ShareGroupHeartbeatResponse)
					epoch = r.MemberEpoch
					return r.Assignment != nil && len(r.Assignment.TopicPartitions) > 0
				})
				beat(nil)
				for _, q := range []o{{"MemberEpoch": epoch + 1}, {"MemberId": "BBBBBBBBBBBBBBBBBBBBBA"}, {"GroupId": t.called("none")}} {
					beat(q)
				}
				for _, d := range t.versions("ShareGroupDescribe", 1) {
					t.do(d, "ShareGroupDescribe", o{"GroupIds": a{g, t.called("none"), ""}, "IncludeAuthorizedOperations": true})
				}
				for _, d := range t.versions("DescribeShareGroupOffsets", 0) {
					for _, topics := range []any{nil, a{o{"TopicName": x, "Partitions": a{0}}}, a{}} {
						t.do(d, "DescribeShareGroupOffsets", o{"Groups": a{o{"GroupId": g, "Topics": topics}, o{"GroupId": t.called("none"), "Topics": topics}}})
					}
				}
				alter := func(q o) {
					for _, d := range t.versions("AlterShareGroupOffsets", 0) {
						t.do(d, "AlterShareGroupOffsets", with(o{"GroupId": g, "Topics": a{o{"TopicName": x, "Partitions": a{o{"PartitionIndex": 0, "StartOffset": 0}, o{"PartitionIndex": 7, "StartOffset": 0}}}, o{"TopicName": t.called("unknown"), "Partitions": a{o{"PartitionIndex": 0}}}}}, q))
					}
				}
				remove := func(q o) {
					for _, d := range t.versions("DeleteShareGroupOffsets", 0) {
						t.do(d, "DeleteShareGroupOffsets", with(o{"GroupId": g, "Topics": a{o{"TopicName": x}, o{"TopicName": t.called("unknown")}}}, q))
					}
				}
				alter(nil)
				remove(nil)
				t.do(t.newest("DeleteGroups"), "DeleteGroups", o{"GroupsNames": a{g}})
				beat(o{"MemberEpoch": -1})
				alter(nil)
				alter(o{"GroupId": ""})
				alter(o{"Topics": a{}})
				t.do(t.newest("DescribeShareGroupOffsets"), "DescribeShareGroupOffsets", o{"Groups": a{o{"GroupId": g, "Topics": nil}}})
				remove(nil)
				remove(o{"GroupId": t.called("none")})
				remove(nil)
				t.do(t.newest("DeleteGroups"), "DeleteGroups", o{"GroupsNames": a{g}})
			}
		}},
	}
}
