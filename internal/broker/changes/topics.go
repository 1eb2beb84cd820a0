package changes

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/growth"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func (c Cluster) ofTopics(request wire.Message, emit func(Change)) (covered bool) {
	add := func(topic, detail string) { emit(change("topic", topic, detail)) }

	switch q := request.(type) {
	case *wire.CreateTopicsRequest:
		for _, t := range q.Topics {
			add(t.Name, c.creation(t))
		}

	case *wire.DeleteTopicsRequest:
		detail := "delete"
		if controller.ForGood(q) {
			detail = "delete for good"
		}
		for _, name := range q.TopicNames {
			add(name, detail)
		}
		for _, t := range q.Topics {
			name := orElse(t.Name, "")
			emit(change("topic", c.topicName(name, t.TopicId), detail).in(cmp.Or(name, t.TopicId.String())))
		}

	case *wire.CreatePartitionsRequest:
		for _, t := range q.Topics {
			if controller.GrowthAction(q) == growth.Open {
				add(t.Name, "open the new partitions")
			} else {
				add(t.Name, fmt.Sprintf("grow to %d partitions", t.Count))
			}
		}

	case *wire.DeleteRecordsRequest:
		if c.ofErasure(q.Tags, emit) {
			return true
		}
		for _, t := range q.Topics {
			add(t.Name, "delete records before "+list(t.Partitions, cut))
		}

	case *wire.ElectLeadersRequest:
		detail := "elect preferred leaders"
		if q.ElectionType != 0 {
			detail = "elect unclean leaders"
		}
		if q.TopicPartitions == nil {
			emit(change("topic", "*", detail).whole())
		}
		for _, t := range q.TopicPartitions {
			add(t.Topic, fmt.Sprint(detail, " of partitions ", t.Partitions))
		}

	case *wire.AlterPartitionReassignmentsRequest:
		if ofStore(q.Tags, emit) || ofFailover(q.Tags, emit) {
			return true
		}
		for _, t := range q.Topics {
			add(t.Name, list(t.Partitions, move))
		}

	case *wire.AlterReplicaLogDirsRequest:
		for _, dir := range q.Dirs {
			for _, t := range dir.Topics {
				add(t.Name, fmt.Sprintf("move partitions %v to %s", t.Partitions, dir.Path))
			}
		}

	case *wire.WriteTxnMarkersRequest:
		for _, m := range q.Markers {
			emit(ending(m))
		}

	default:
		return false
	}

	return true
}

func (c Cluster) creation(t wire.CreateTopicsRequestCreatableTopic) string {
	if deleted, ok := controller.Restores(&t); ok {
		return "restore the deleted topic " + deleted
	}

	parts := []string{"create"}
	if partitions := max(int(t.NumPartitions), len(t.Assignments)); partitions > 0 {
		parts = append(parts, fmt.Sprint("partitions=", partitions))
	}
	if t.ReplicationFactor > 0 {
		parts = append(parts, fmt.Sprint("replicas=", t.ReplicationFactor))
	}
	for _, k := range t.Configs {
		parts = append(parts, c.setting(metadata.TopicResource, k.Name, k.Value))
	}

	return strings.Join(parts, " ")
}

func cut(p wire.DeleteRecordsRequestDeleteRecordsPartition) string {
	return position(p.PartitionIndex, p.Offset)
}

func move(p wire.AlterPartitionReassignmentsRequestReassignablePartition) string {
	if p.Replicas == nil {
		return fmt.Sprint("cancel the move of partition ", p.PartitionIndex)
	}
	return fmt.Sprintf("move partition %d to %v", p.PartitionIndex, p.Replicas)
}

func ending(m wire.WriteTxnMarkersRequestWritableTxnMarker) Change {
	verb := "abort"
	if m.TransactionResult {
		verb = "commit"
	}

	topics := list(m.Topics, func(t wire.WriteTxnMarkersRequestWritableTxnMarkerTopic) string {
		return fmt.Sprint(t.Name, " ", t.PartitionIndexes)
	})
	return change("producer", fmt.Sprint(m.ProducerId), verb+" its transaction in "+topics)
}

func position(partition int32, offset int64) string { return fmt.Sprintf("%d:%d", partition, offset) }

// list joins the texts of some items with commas.
func list[T any](items []T, text func(T) string) string {
	texts := make([]string, len(items))
	for i, item := range items {
		texts[i] = text(item)
	}

	return strings.Join(texts, ", ")
}
