package iceberg

import (
	"context"
	"fmt"
	"time"

	"github.com/klamm/klamm/connect"
)

const (
	// recreate names --files, because without it a new table would continue the old one, and stop again.
	recreate = "delete the table with --files and create it again, from the records that the topic still has"
	// rebuild is the remedy for a table that differs from its topic.
	rebuild = "for a table that equals the topic, " + recreate
)

// partition is a partition of a topic that the task has been assigned.
type partition struct {
	connect.TopicPartition
	table *table

	// stored is the table's position when the task's uncommitted records began. A commit requires that it still is. Its offset
	// is -1 if the table had none.
	stored position
	// position is where the partition continues after those records. Its offset is -1 until it is known.
	position
	// first is the offset at which the table began to read this topic's partition, or -1.
	first int64
	// backlogEnd is the partition's end when it was assigned.
	backlogEnd int64
	// inherited is the offset up to which Apache's sink has added records after the stored position, or 0.
	inherited int64
	pace      pace
}

// advance notes that the task has handled the records from one offset up to another.
func (p *partition) advance(from, next int64) {
	if p.first < 0 {
		p.first = from
	}
	if m := p.openMove(); m != nil {
		next = min(next, m.delete.Offset)
	}
	p.next = max(p.next, next)
}

// isAhead reports whether the table lacks the partition's position.
func (p *partition) isAhead() bool { return p.next >= 0 && p.position != p.stored }

// isInherited reports whether only the group knows how far Apache's sink has come. Its offset must then stay, without a note.
func (p *partition) isInherited() bool { return p.inherited > max(p.stored.next, 0) }

// groupOffset is what the task's group has committed for a partition.
type groupOffset struct {
	next int64
	// tableUUID names the table that the offset was for. It is empty if there was none yet, or if something else has set it.
	tableUUID string
}

// newPartition decides where a partition continues. group is nil if the group has no offset.
func newPartition(
	ctx context.Context, env connect.SinkEnv, t *table, name connect.TopicPartition, group *groupOffset,
) (*partition, error) {
	topic := t.topics[name.Topic]
	if int(name.Partition) >= len(topic.Ends) {
		return nil, connect.Retriable(fmt.Errorf("a broker does not know partition %d of topic %s yet",
			name.Partition, name.Topic))
	}

	restore, err := env.Restore(ctx, name)
	if err != nil {
		return nil, err
	}

	if err := t.takeOver(ctx, group); err != nil {
		return nil, t.wrap(err)
	}

	stored := t.progress.at(name)
	isStored := stored.next >= 0
	p := &partition{
		TopicPartition: name,
		table:          t,
		stored:         stored,
		position:       position{topicID: topic.ID, restore: restore.ID, next: -1},
		first:          -1,
		backlogEnd:     topic.Ends[name.Partition],
		pace:           pace{caughtUp: time.Now(), end: -1},
	}

	switch {
	case isStored && stored.topicID == topic.ID:
		p.first = t.progress.first[name]
		p.next, err = continueAfter(env, t, name.Topic, stored, restore)

		p.caughtUp = stored.caughtUp
		if stored.caughtUp != 0 && p.next < p.backlogEnd {
			p.pace.caughtUp = time.Unix(stored.caughtUp, 0)
		}

		// The connector may have run in Java in between, whose offsets have no note.
		if t.handOver.sharesGroup && group != nil && group.tableUUID == "" &&
			stored.restore == restore.ID && group.next > p.next {
			p.next, p.inherited = group.next, group.next
		}
		return p, err

	case isStored:
		err = env.Lose(otherTopic(t, name.Topic, stored.topicID))

	case group != nil && group.tableUUID != "" && group.tableUUID != t.uuid():
		start := topic.Starts[name.Partition]
		p.advance(start, start)
		return p, env.Lose(otherTable(t, group.tableUUID))
	}

	if group != nil {
		p.advance(group.next, group.next)
	}
	return p, err
}

// continueAfter returns the offset that follows a stored position, in a cluster that may have been restored since.
func continueAfter(env connect.SinkEnv, t *table, topic string, stored position, restore connect.Restore) (int64, error) {
	switch {
	case stored.restore == restore.ID:
		return stored.next, nil
	case restore.ID == "":
		return 0, fmt.Errorf("table %s has records from a restored copy of this cluster, whose offsets mean other records; "+
			"roll it back to before that restore, or write to another table", t.name)
	case stored.next <= restore.End:
		return stored.next, nil
	}

	return restore.End, env.Lose(connect.Loss{
		Position: fmt.Sprintf("topic %s in restore %s", topic, restore.ID),
		Cause: fmt.Sprintf("the cluster was restored, and table %s has later records, which the topic has lost; "+
			"if you accept that, the table keeps them, and continues with the records that were written after the restore",
			t.name),
		Remedy: rebuild,
	})
}

func otherTopic(t *table, topic, storedID string) connect.Loss {
	return connect.Loss{
		Position: fmt.Sprintf("topic %s with the id %s", topic, t.topics[topic].ID),
		Cause: fmt.Sprintf("table %s has the records of another topic with this name, whose id is %s; "+
			"if you accept that, it keeps them, and continues at the group's offsets or else at the topic's beginning, "+
			"which repeats records of a copied topic", t.name, storedID),
		Remedy: rebuild,
	}
}

func otherTable(t *table, uuid string) connect.Loss {
	return connect.Loss{
		Position: fmt.Sprintf("table %s with the UUID %s", t.name, uuid),
		Cause: "the table that the connector has written so far is missing or was replaced; if you accept that, " +
			"the task starts again with the records that the topic still has",
		Remedy: "check the catalog and the warehouse; a directory must be the same one on all workers",
	}
}

func rolledBack(t *table, undone int64) connect.Loss {
	return connect.Loss{
		Position: fmt.Sprintf("table %s before snapshot %d", t.name, undone),
		Cause: "the table was rolled back, and lacks records that it had; if you accept that, " +
			"the task reads them from the topic again",
		Remedy: fmt.Sprintf("to undo the rollback, make snapshot %d the current one", undone),
	}
}
