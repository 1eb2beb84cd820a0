package lag

import (
	"context"
	"slices"

	"github.com/klamm/klamm/internal/protocol/metadata"
)

// Queue counts the jobs of a queue, as klamm queue describe does. Each number may be Unknown.
type Queue struct {
	Name string
	// Waiting jobs need a worker, and workers have the Running ones. The queue has given up on the Dead ones.
	Waiting, Running, Dead int64
	// DeadTopic is the dead letter topic, or empty.
	DeadTopic string
}

// queueQuestion is what a round asks about one queue.
type queueQuestion struct {
	topic     *metadata.Topic
	deadTopic string
	leaders   map[*exchange]int // the position of the queue in each query
	letters   []*question       // about the partitions of the dead letter topic
}

func (s *Surveyor) surveyQueues(ctx context.Context) []Queue {
	r := newRound(s.cfg.Image())

	var questions []queueQuestion
	for _, name := range s.cfg.Delivery.Queues() {
		if topic := r.image.Topic(name); topic != nil && firstLeader(topic) == s.cfg.NodeID {
			questions = append(questions, r.aboutQueue(topic, s.cfg.Delivery.Settings(name).LetterTopic))
		}
	}
	s.run(ctx, r)

	queues := make([]Queue, len(questions))
	for i, q := range questions {
		queues[i] = q.count()
	}

	return queues
}

// firstLeader returns the leader of the first partition that has one.
func firstLeader(topic *metadata.Topic) int32 {
	i := slices.IndexFunc(topic.Partitions, func(p metadata.Partition) bool { return p.Leader != metadata.NoLeader })
	if i < 0 {
		return metadata.NoLeader
	}

	return topic.Partitions[i].Leader
}

func (r *round) aboutQueue(topic *metadata.Topic, deadTopic string) queueQuestion {
	q := queueQuestion{topic: topic, deadTopic: deadTopic, leaders: map[*exchange]int{}}
	for i := range topic.Partitions {
		e := r.to(topic.Partitions[i].Leader)
		if _, asked := q.leaders[e]; !asked {
			q.leaders[e] = len(e.query.Queues)
			e.query.Queues = append(e.query.Queues, topic.Name)
		}
	}

	if letters := r.image.Topic(deadTopic); letters != nil {
		for index := range int32(len(letters.Partitions)) {
			q.letters = append(q.letters, r.about(letters, index))
		}
	}

	return q
}

// count adds up the answers.
func (q *queueQuestion) count() Queue {
	total := Queue{Name: q.topic.Name, DeadTopic: q.deadTopic}

	partitions := 0
	for e, i := range q.leaders {
		if e.answer == nil {
			continue
		}

		part := e.answer.Queues[i]
		partitions += int(part.Partitions)
		total.Waiting += part.Waiting
		total.Running += part.Running
		total.Dead += part.GivenUp
	}
	if partitions != len(q.topic.Partitions) {
		return Queue{Name: total.Name, DeadTopic: total.DeadTopic, Waiting: Unknown, Running: Unknown, Dead: Unknown}
	}

	for _, letters := range q.letters {
		if !letters.answer.Known {
			total.Dead = Unknown
			break
		}
		total.Dead += letters.answer.StableOffset - letters.answer.StartOffset
	}

	return total
}
