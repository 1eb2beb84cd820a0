package main

import (
	"fmt"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// shareMember is a member of a share group that has its assignment.
type shareMember struct {
	*run
	group, id string
	topic     wire.UUID
	epoch     int32 // of its share session
}

// shareGroup makes a group that begins with the first record of a topic, and a member.
func (t *run) shareGroup(name, topic string, configs ...string) *shareMember {
	m := &shareMember{run: t, group: t.called(name), id: "AAAAAAAAAAAAAAAAAAAAAQ", topic: t.idOf(topic)}
	list := a{o{"Name": "share.auto.offset.reset", "Value": "earliest"}}
	for i := 0; i < len(configs); i += 2 {
		list = append(list, o{"Name": configs[i], "Value": configs[i+1]})
	}
	t.quiet(1, "IncrementalAlterConfigs", o{"Resources": a{o{"ResourceType": 32, "ResourceName": m.group, "Configs": list}}})
	epoch := int32(0)
	t.waitFor(func() bool {
		q := o{"GroupId": m.group, "MemberId": m.id, "MemberEpoch": epoch}
		if epoch == 0 {
			q["SubscribedTopicNames"] = a{topic}
		}
		r := t.quiet(1, "ShareGroupHeartbeat", q).(*wire.ShareGroupHeartbeatResponse)
		epoch = r.MemberEpoch
		return r.Assignment != nil && len(r.Assignment.TopicPartitions) > 0
	})
	return m
}

// acks are acknowledgements: the first and the last offset, and the types.
func acks(first, last int, types ...any) o {
	return o{"FirstOffset": first, "LastOffset": last, "AcknowledgeTypes": a(types)}
}

// fetch asks for records of partition 0 in the member's session.
func (m *shareMember) fetch(v int16, q o, batches ...any) {
	all := o{"GroupId": m.group, "MemberId": m.id, "ShareSessionEpoch": m.epoch, "MaxWaitMs": 0, "MinBytes": 1, "MaxBytes": 1 << 20, "MaxRecords": 100, "BatchSize": 100}
	if m.epoch == 0 {
		all["MaxWaitMs"] = 5000 // the broker loads the group's state first
	}
	if m.epoch == 0 || batches != nil {
		all["Topics"] = a{o{"TopicId": m.topic, "Partitions": a{o{"PartitionIndex": 0, "AcknowledgementBatches": a(batches)}}}}
	}
	r, ok := m.do(v, "ShareFetch", with(all, q)).message.(*wire.ShareFetchResponse)
	if _, other := q["ShareSessionEpoch"]; ok && r.ErrorCode == 0 && !other {
		m.epoch++
	}
}

// acknowledge answers for records of partition 0.
func (m *shareMember) acknowledge(v int16, q o, batches ...any) {
	all := o{"GroupId": m.group, "MemberId": m.id, "ShareSessionEpoch": m.epoch, "Topics": a{o{"TopicId": m.topic, "Partitions": a{o{"PartitionIndex": 0, "AcknowledgementBatches": a(batches)}}}}}
	r, ok := m.do(v, "ShareAcknowledge", with(all, q)).message.(*wire.ShareAcknowledgeResponse)
	if _, other := q["ShareSessionEpoch"]; ok && r.ErrorCode == 0 && !other {
		m.epoch++
	}
}

func shareCases() []kase {
	return []kase{
		{"share-fetch", func(t *run) {
			for _, v := range t.versions("ShareFetch", 1) {
				x := t.topic(fmt.Sprint("x", v), 1)
				t.produce(x, 0, batch(nil, record.None, "0", "1", "2"), batch(nil, record.None, "3", "4"), batch(nil, record.None, "5"))
				m := t.shareGroup(fmt.Sprint("g", v), x)
				m.fetch(v, nil)
				m.fetch(v, nil, acks(0, 5, 1, 2, 3, 0, 1, 2))
				m.fetch(v, nil)
				m.fetch(v, nil, acks(1, 1, 1), acks(5, 5, 2))
				m.fetch(v, nil)
				m.acknowledge(v, nil, acks(5, 5, 1))
				m.fetch(v, nil)
				t.produce(x, 0, batch(nil, record.None, "6"))
				m.fetch(v, o{"MaxWaitMs": 5000})
				m.fetch(v, o{"ShareSessionEpoch": -1, "Topics": a{}})
				m.fetch(v, nil)
			}
		}},
		{"share-acknowledge-bad", func(t *run) {
			for _, v := range t.versions("ShareAcknowledge", 1) {
				x := t.topic(fmt.Sprint("x", v), 1)
				t.produce(x, 0, batch(nil, record.None, "0", "1", "2", "3", "4", "5"))
				m := t.shareGroup(fmt.Sprint("g", v), x)
				m.acknowledge(v, nil, acks(0, 0, 1))
				m.fetch(v, nil)
				for _, bad := range []a{
					{acks(3, 2, 1)}, {acks(0, 1)}, {acks(0, 2, 1, 1)}, {acks(0, 0, 9)}, {acks(0, 0, 4)}, {acks(0, 0, -1)}, {acks(2, 2, 1), acks(1, 1, 1)}, {acks(0, 9, 1)}, {acks(9, 9, 1)}, {},
					{acks(0, 1, 1), acks(9, 9, 1)}, {acks(0, 1, 1)}, {acks(0, 1, 1)}, {acks(1, 2, 1)}, {acks(2, 3, 1), acks(3, 4, 1)},
				} {
					m.acknowledge(v, nil, bad...)
				}
				for _, q := range []o{{"ShareSessionEpoch": 0}, {"ShareSessionEpoch": 99}, {"MemberId": "BBBBBBBBBBBBBBBBBBBBBA"}, {"MemberId": ""}, {"MemberId": nil}, {"MemberId": "short"}, {"GroupId": t.called("none")}, {"GroupId": ""}, {"GroupId": nil}} {
					m.acknowledge(v, with(o{"ShareSessionEpoch": m.epoch}, q), acks(4, 4, 1))
				}
				m.acknowledge(v, o{"Topics": a{o{"TopicId": wire.UUID{9}, "Partitions": a{o{"PartitionIndex": 0, "AcknowledgementBatches": a{acks(0, 0, 1)}}}}}})
				m.acknowledge(v, o{"Topics": a{o{"TopicId": m.topic, "Partitions": a{o{"PartitionIndex": 7, "AcknowledgementBatches": a{acks(0, 0, 1)}}}}}})
				m.acknowledge(v, o{"Topics": a{}})
				m.acknowledge(v, o{"ShareSessionEpoch": -1}, acks(5, 5, 1))
				m.acknowledge(v, o{"ShareSessionEpoch": -1}, acks(5, 5, 1))
			}
		}},
		{"share-fetch-bad", func(t *run) {
			for _, v := range t.versions("ShareFetch", 1) {
				x := t.topic(fmt.Sprint("x", v), 1)
				t.produce(x, 0, batch(nil, record.None, "0", "1", "2"))
				m := t.shareGroup(fmt.Sprint("g", v), x)
				for _, q := range []o{{"ShareSessionEpoch": 5}, {"ShareSessionEpoch": -1}, {"ShareSessionEpoch": -5}, {"MemberId": ""}, {"MemberId": nil}, {"MemberId": "short"}, {"GroupId": nil}} {
					m.fetch(v, with(o{"ShareSessionEpoch": 0, "MaxWaitMs": 1000}, q))
				}
				m.fetch(v, nil, acks(0, 0, 1))
				m.fetch(v, o{"MaxRecords": 0, "MaxWaitMs": 0})
				m.fetch(v, o{"ShareSessionEpoch": 99})
				m.fetch(v, o{"Topics": a{o{"TopicId": wire.UUID{9}, "Partitions": a{o{"PartitionIndex": 0}}}, o{"TopicId": m.topic, "Partitions": a{o{"PartitionIndex": 7}}}}})
				m.fetch(v, o{"ForgottenTopicsData": a{o{"TopicId": wire.UUID{9}, "Partitions": a{0}}, o{"TopicId": m.topic, "Partitions": a{7}}}})
				m.fetch(v, nil, acks(0, 9, 1))
				m.fetch(v, o{"ForgottenTopicsData": a{o{"TopicId": m.topic, "Partitions": a{0}}}}, acks(0, 0, 1))
				m.fetch(v, nil)
			}
		}},
		{"share-limits", func(t *run) {
			for _, v := range t.versions("ShareFetch", 2) {
				x := t.topic(fmt.Sprint("x", v), 1)
				t.produce(x, 0, batch(nil, record.None, "0", "1", "2", "3", "4", "5", "6", "7"), batch(nil, record.None, "8", "9"), batch(nil, record.None, "10", "11"))
				m := t.shareGroup(fmt.Sprint("g", v), x)
				m.fetch(v, o{"MaxRecords": 3, "ShareAcquireMode": 1})
				m.fetch(v, o{"MaxRecords": 3, "ShareAcquireMode": 1}, acks(0, 2, 2))
				m.fetch(v, o{"MaxRecords": 2, "BatchSize": 2})
				m.fetch(v, o{"MaxRecords": 100, "BatchSize": 2})
				m.acknowledge(v, o{"IsRenewAck": true}, acks(0, 1, 4, 1))
				m.acknowledge(v, o{"IsRenewAck": true}, acks(0, 0, 4))
				m.fetch(v, o{"IsRenewAck": true}, acks(0, 0, 4))
				m.fetch(v, o{"IsRenewAck": true, "MaxBytes": 0, "MinBytes": 0, "MaxRecords": 0, "MaxWaitMs": 0}, acks(0, 0, 4))
			}
		}},
	}
}
