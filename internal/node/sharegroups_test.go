package node_test

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// initializeShareState finds the coordinator of a share group's state in partition 0, which creates its topic, and begins the
// state at offset 5.
func initializeShareState(ctx context.Context, s *session) error {
	m, err := s.adm.Metadata(ctx, s.topic)
	if err != nil {
		return err
	}
	s.topicID = m.Topics[s.topic].ID
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorType, find.CoordinatorKeys = 2, []string{fmt.Sprintf("%s:%s:0", s.group, wire.UUID(s.topicID))}
	found, err := s.broker(ctx, find)
	if err != nil {
		return err
	}
	if c := found.(*kmsg.FindCoordinatorResponse).Coordinators[0]; c.ErrorCode != 0 || c.NodeID != 1 {
		return fmt.Errorf("the coordinator is %+v", c)
	}
	q := kmsg.NewPtrInitializeShareGroupStateRequest()
	q.GroupID = s.group
	q.Topics = []kmsg.InitializeShareGroupStateRequestTopic{{TopicID: s.topicID, Partitions: []kmsg.InitializeShareGroupStateRequestTopicPartition{{StateEpoch: 1, StartOffset: 5}}}}
	resp, err := s.broker(ctx, q)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.InitializeShareGroupStateResponse).Topics[0].Partitions[0].ErrorCode)
}

func writeShareState(ctx context.Context, s *session) error {
	q := kmsg.NewPtrWriteShareGroupStateRequest()
	q.GroupID = s.group
	p := kmsg.NewWriteShareGroupStateRequestTopicPartition()
	p.StateEpoch, p.StartOffset, p.DeliveryCompleteCount = 1, 6, 1
	p.StateBatches = []kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch{{FirstOffset: 7, LastOffset: 8, DeliveryState: 2, DeliveryCount: 1}}
	q.Topics = []kmsg.WriteShareGroupStateRequestTopic{{TopicID: s.topicID, Partitions: []kmsg.WriteShareGroupStateRequestTopicPartition{p}}}
	resp, err := s.broker(ctx, q)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.WriteShareGroupStateResponse).Topics[0].Partitions[0].ErrorCode)
}

func readShareState(ctx context.Context, s *session) error {
	q := kmsg.NewPtrReadShareGroupStateRequest()
	q.GroupID = s.group
	q.Topics = []kmsg.ReadShareGroupStateRequestTopic{{TopicID: s.topicID, Partitions: make([]kmsg.ReadShareGroupStateRequestTopicPartition, 1)}}
	resp, err := s.broker(ctx, q)
	if err != nil {
		return err
	}
	if p := resp.(*kmsg.ReadShareGroupStateResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 || p.StartOffset != 6 || len(p.StateBatches) != 1 || p.StateBatches[0].LastOffset != 8 {
		return fmt.Errorf("the state is %+v", p)
	}
	return nil
}

// summarizeShareState returns an error unless the state begins at an offset.
func summarizeShareState(ctx context.Context, s *session, start int64) error {
	q := kmsg.NewPtrReadShareGroupStateSummaryRequest()
	q.GroupID = s.group
	q.Topics = []kmsg.ReadShareGroupStateSummaryRequestTopic{{TopicID: s.topicID, Partitions: make([]kmsg.ReadShareGroupStateSummaryRequestTopicPartition, 1)}}
	resp, err := s.broker(ctx, q)
	if err != nil {
		return err
	}
	if p := resp.(*kmsg.ReadShareGroupStateSummaryResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 || p.StartOffset != start {
		return fmt.Errorf("the state is %+v, and should begin at %d", p, start)
	}
	return nil
}

// shareMember is the member id of shareFetch and shareAcknowledge.
const shareMember = "6B7yPZHoQPuIpiOj3gDVZg"

// shareFetch acquires the first two records, as offsets before 10 were deleted.
func shareFetch(ctx context.Context, s *session) error {
	member := shareMember
	q := kmsg.NewPtrShareFetchRequest()
	q.GroupID, q.MemberID, q.MaxWaitMillis, q.MaxBytes, q.MaxRecords, q.BatchSize, q.ShareAcquireMode = &s.group, &member, 60_000, 1<<20, 2, 10, 1
	q.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: s.topicID, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}}
	resp, err := s.broker(ctx, q)
	if err != nil {
		return err
	}
	r := resp.(*kmsg.ShareFetchResponse)
	if r.ErrorCode != 0 || len(r.Topics) != 1 || len(r.Topics[0].Partitions[0].AcquiredRecords) == 0 {
		return fmt.Errorf("the response is %+v", r)
	}
	if a := r.Topics[0].Partitions[0].AcquiredRecords[0]; a.FirstOffset != 10 || a.LastOffset != 11 || a.DeliveryCount != 1 {
		return fmt.Errorf("acquired %+v, want offsets 10 and 11", a)
	}
	return nil
}

func shareAcknowledge(ctx context.Context, s *session) error {
	member := shareMember
	q := kmsg.NewPtrShareAcknowledgeRequest()
	q.GroupID, q.MemberID, q.ShareSessionEpoch = &s.group, &member, -1
	q.Topics = []kmsg.ShareAcknowledgeRequestTopic{{TopicID: s.topicID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
		AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{FirstOffset: 10, LastOffset: 11, AcknowledgeTypes: []int8{1}}}}}}}
	resp, err := s.broker(ctx, q)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.(*kmsg.ShareAcknowledgeResponse).Topics[0].Partitions[0].ErrorCode); err != nil {
		return err
	}
	return summarizeShareState(ctx, s, 12)
}

func deleteShareState(ctx context.Context, s *session) error {
	q := kmsg.NewPtrDeleteShareGroupStateRequest()
	q.GroupID = s.group
	q.Topics = []kmsg.DeleteShareGroupStateRequestTopic{{TopicID: s.topicID, Partitions: make([]kmsg.DeleteShareGroupStateRequestTopicPartition, 1)}}
	resp, err := s.broker(ctx, q)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.(*kmsg.DeleteShareGroupStateResponse).Topics[0].Partitions[0].ErrorCode); err != nil {
		return err
	}
	return summarizeShareState(ctx, s, -1)
}

// beatShareGroup sends a heartbeat to the group of s, but with another name, and returns the response.
func beatShareGroup(ctx context.Context, s *session, epoch int32, topics []string) (*kmsg.ShareGroupHeartbeatResponse, error) {
	q := kmsg.NewPtrShareGroupHeartbeatRequest()
	q.GroupID, q.MemberID, q.MemberEpoch, q.SubscribedTopicNames = "share-"+s.group, "m", epoch, topics
	resp, err := s.cl.Request(ctx, q)
	if err != nil {
		return nil, err
	}
	a := resp.(*kmsg.ShareGroupHeartbeatResponse)
	return a, kerr.ErrorForCode(a.ErrorCode)
}

func joinShareGroup(ctx context.Context, s *session) error {
	a, err := beatShareGroup(ctx, s, 0, []string{s.topic})
	if err == nil && (len(a.Assignment.TopicPartitions) != 1 || len(a.Assignment.TopicPartitions[0].Partitions) != 3) {
		err = fmt.Errorf("the first heartbeat gets %+v, want three partitions", a.Assignment)
	}
	return err
}

// describeShareGroup finds one member, which then leaves.
func describeShareGroup(ctx context.Context, s *session) error {
	q := kmsg.NewPtrShareGroupDescribeRequest()
	q.GroupIDs = []string{"share-" + s.group}
	resp, err := s.cl.Request(ctx, q)
	if err != nil {
		return err
	}
	if g := resp.(*kmsg.ShareGroupDescribeResponse).Groups[0]; g.ErrorCode != 0 || g.GroupState != "Stable" || g.Assignor != "simple" || len(g.Members) != 1 {
		return fmt.Errorf("the group is %+v", g)
	}
	_, err = beatShareGroup(ctx, s, -1, nil)
	return err
}

// shareOffset returns an error unless the group is at start in partition 0.
func shareOffset(ctx context.Context, s *session, start, lag int64) error {
	q := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	q.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "share-" + s.group}}
	resp, err := s.cl.Request(ctx, q)
	if err != nil {
		return err
	}
	g := resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0]
	if start == -2 && g.ErrorCode == 0 && len(g.Topics) == 0 {
		return nil
	}
	if g.ErrorCode != 0 || len(g.Topics) != 1 || len(g.Topics[0].Partitions) != 3 || g.Topics[0].Partitions[0].StartOffset != start || g.Topics[0].Partitions[0].Lag != lag {
		return fmt.Errorf("the offsets are %+v, want %d and lag %d in partition 0", g, start, lag)
	}
	return nil
}

func alterShareOffsets(ctx context.Context, s *session) error {
	q := kmsg.NewPtrAlterShareGroupOffsetsRequest()
	q.GroupID = "share-" + s.group
	q.Topics = []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: s.topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: 0, StartOffset: 5}}}}
	resp, err := s.cl.Request(ctx, q)
	if err != nil {
		return err
	}
	a := resp.(*kmsg.AlterShareGroupOffsetsResponse)
	if err := kerr.ErrorForCode(a.ErrorCode); err != nil {
		return err
	}
	if err := kerr.ErrorForCode(a.Topics[0].Partitions[0].ErrorCode); err != nil {
		return err
	}
	end, err := s.adm.ListEndOffsets(ctx, s.topic)
	if err != nil {
		return err
	}
	o, _ := end.Lookup(s.topic, 0)
	return shareOffset(ctx, s, 5, o.Offset-5)
}

func deleteShareOffsets(ctx context.Context, s *session) error {
	q := kmsg.NewPtrDeleteShareGroupOffsetsRequest()
	q.GroupID = "share-" + s.group
	q.Topics = []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: s.topic}}
	resp, err := s.cl.Request(ctx, q)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.(*kmsg.DeleteShareGroupOffsetsResponse).Topics[0].ErrorCode); err != nil {
		return err
	}
	if err := shareOffset(ctx, s, -2, 0); err != nil {
		return err
	}
	deleted, err := s.adm.DeleteGroup(ctx, "share-"+s.group)
	if err == nil {
		err = deleted.Err
	}
	return err
}
