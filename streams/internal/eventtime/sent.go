package eventtime

import "slices"

// Sent notes the times of the records that a transaction has written to a repartition topic.
//
// A commit in a backlog covers a long span of event time, and a poll only tells the time at its end. A thread that runs all
// writers of a topic knows more, and tells the readers that it runs too. They can then close their windows as they go.
type Sent struct {
	// Topic is the topic's name.
	Topic string

	spanRecords int64
	partitions  []spans
}

// spans has the spans of a partition. They follow each other without gaps.
type spans struct {
	all []span
	end int64 // the offset after the last one
}

// span has the lowest timestamp of the records from an offset up to the next span.
type span struct{ offset, oldest int64 }

// NewSent returns a Sent that gives one proof for some records of each partition.
func NewSent(topic string, partitions int32, spanRecords int64) *Sent {
	return &Sent{Topic: topic, spanRecords: spanRecords, partitions: make([]spans, partitions)}
}

// Note adds the records from an offset on that the broker has acknowledged. It only uses the Sent, so another goroutine may call
// it while the thread calls no other method.
func (s *Sent) Note(partition int32, offset int64, timestamps []int64) {
	if int(partition) >= len(s.partitions) {
		return
	}

	p := &s.partitions[partition]
	if offset != p.end { // somebody else has written in between
		p.all = p.all[:0]
	}

	for _, timestamp := range timestamps {
		if last := len(p.all) - 1; last >= 0 && offset < p.all[last].offset+s.spanRecords {
			p.all[last].oldest = min(p.all[last].oldest, timestamp)
		} else {
			p.all = append(p.all, span{offset, timestamp})
		}
		offset++
	}
	p.end = offset
}

// Forget drops what was noted. It must be called before the thread starts another writer of the topic, whose previous owner may
// have written after those records.
func (s *Sent) Forget() { clear(s.partitions) }

// Share gives the readers among a thread's tasks their proofs, after a commit. partitions has the sizes of the topics.
func (s *Sent) Share(tasks []*Task, partitions map[string]int32) {
	defer s.Forget()

	reached, ok := s.reached(tasks, partitions)
	if !ok {
		return
	}

	for partition := range s.partitions {
		if in := findInput(tasks, s.Topic, int32(partition)); in != nil {
			for _, p := range s.partitions[partition].proofs(reached) {
				in.prove(p)
			}
		}
	}
}

// reached returns the lowest time among the topic's writers, and whether the tasks include them all. Unlike a poll, it cannot
// know that a writer has no more input, so each one counts.
func (s *Sent) reached(tasks []*Task, partitions map[string]int32) (reached int64, ok bool) {
	if len(tasks) == 0 {
		return NoTime, false
	}

	plan := tasks[0].o.Plan
	reached = EndOfTime
	for _, f := range plan.feeders[s.Topic] {
		var here int32
		for _, t := range tasks {
			if in := t.input(f.Topic); in != nil {
				here++
				p := t.progress(in)
				reached = min(reached, p.Time-p.InnerDelay)
			}
		}

		if f.Application != plan.own.ID || here < partitions[f.Topic] {
			return NoTime, false
		}
	}

	for _, t := range tasks {
		if i := slices.IndexFunc(t.sinks, func(written sink) bool { return written.topic == s.Topic }); i >= 0 {
			reached = min(reached, t.sinks[i].holding().Results)
		}
	}
	return max(reached, NoTime), reached < EndOfTime
}

// proofs returns those within the records, if no record after them is older than reached. It returns nil if they are too few to
// need any.
func (p *spans) proofs(reached int64) []proof {
	if len(p.all) < 2 {
		return nil
	}

	proofs := make([]proof, len(p.all)+1)
	proofs[len(p.all)] = proof{offset: p.end, time: reached}
	for i, s := range slices.Backward(p.all) {
		proofs[i] = proof{offset: s.offset, time: min(s.oldest, proofs[i+1].time)}
	}
	return proofs
}
