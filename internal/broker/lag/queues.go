package lag

import (
	"context"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Queue counts the jobs of a queue, as klamm queue describe does. Each number may be Unknown.
type Queue struct {
	Name string
	// Waiting jobs need a worker, and workers have the Running ones. The queue has given up on the Dead ones.
	Waiting, Running, Dead int64
	// Unserved is Waiting if no worker has ever taken a job, and one has waited for long. Otherwise it is 0.
	Unserved int64
	// DeadTopic is the dead letter topic, or empty.
	DeadTopic string
	// Paused says that an operator has stopped its deliveries.
	Paused bool
}

// isPaused reports whether a topic is a group's queue, and is paused. Then its jobs are meant to wait.
func isPaused(image *metadata.Image, group, topic string) bool {
	return group == topic && queue.IsPaused(image.Config(metadata.GroupResource, group)) &&
		queue.IsQueue(image.Config(metadata.TopicResource, topic))
}

// queueQuestion is what a round asks about one queue.
type queueQuestion struct {
	name, deadTopic string
	jobs, letters   countQuestion
}

// countQuestion asks the leaders of a topic to count its jobs. The zero value is about a topic that does not exist.
type countQuestion struct {
	partitions int
	leaders    map[*exchange]int // the position of the topic in each query
}

func (s *Surveyor) surveyQueues(ctx context.Context) []Queue {
	r := newRound(s.cfg.Image())

	var questions []queueQuestion
	for _, name := range s.cfg.Delivery.Queues() {
		if topic := r.image.Topic(name); topic != nil && topic.FirstLeader() == s.cfg.NodeID {
			questions = append(questions, r.aboutQueue(topic, s.cfg.Delivery.Settings(name).LetterTopic))
		}
	}
	s.run(ctx, r)

	queues := make([]Queue, len(questions))
	for i, q := range questions {
		queues[i] = q.count()
		queues[i].Paused = isPaused(r.image, q.name, q.name)
	}
	s.findUnserved(ctx, r.image, queues)

	return queues
}

func (r *round) aboutQueue(topic *metadata.Topic, deadTopic string) queueQuestion {
	return queueQuestion{
		name:      topic.Name,
		deadTopic: deadTopic,
		jobs:      r.aboutJobs(topic),
		letters:   r.aboutJobs(r.image.Topic(deadTopic)),
	}
}

// aboutJobs takes nil for a topic that does not exist.
func (r *round) aboutJobs(topic *metadata.Topic) countQuestion {
	if topic == nil {
		return countQuestion{}
	}

	q := countQuestion{partitions: len(topic.Partitions), leaders: map[*exchange]int{}}
	for i := range topic.Partitions {
		e := r.to(topic.Partitions[i].Leader)
		if _, asked := q.leaders[e]; !asked {
			q.leaders[e] = len(e.query.Queues)
			e.query.Queues = append(e.query.Queues, topic.Name)
		}
	}

	return q
}

// sum adds up the answers, and reports whether they cover all partitions.
func (q countQuestion) sum() (total wire.LagAnswerQueue, complete bool) {
	for e, i := range q.leaders {
		if e.answer == nil {
			continue
		}

		part := e.answer.Queues[i]
		total.Partitions += part.Partitions
		total.Waiting += part.Waiting
		total.Running += part.Running
		total.GivenUp += part.GivenUp
	}

	return total, int(total.Partitions) == q.partitions
}

func (q *queueQuestion) count() Queue {
	total := Queue{Name: q.name, DeadTopic: q.deadTopic, Waiting: Unknown, Running: Unknown, Dead: Unknown}

	jobs, complete := q.jobs.sum()
	if !complete {
		return total
	}
	total.Waiting, total.Running = jobs.Waiting, jobs.Running

	if letters, complete := q.letters.sum(); complete {
		total.Dead = jobs.GivenUp + letters.Waiting
	}
	return total
}
