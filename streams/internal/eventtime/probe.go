package eventtime

import "errors"

// probe follows all records that existed at a moment through the writers of a topic. Their times do not matter, so a backlog may
// be in any order, and the writers need never run out of input.
type probe struct {
	moment
	// seen has the time of each input at that moment.
	seen map[*Input]int64
	// needs has what each feeder must process. That is known once the feeder's own writers have passed the probe.
	needs map[Feeder]need
	// passed has the topics whose writers have, with the time of the oldest record that they held then.
	passed map[string]int64
}

// need has the ends of a feeder's input, and the time of the oldest record that was held before it.
type need struct {
	ends []int64
	held int64
}

func newProbe(m moment) *probe {
	return &probe{moment: m, seen: map[*Input]int64{}, needs: map[Feeder]need{}, passed: map[string]int64{}}
}

// completion returns what the probe proves for an input, once it has passed the writers.
func (p *probe) completion(in *Input) completion {
	seen, known := p.seen[in]
	if !known {
		return completion{held: EndOfTime, seen: NoTime} // the task has started later
	}
	return completion{p.moment, p.passed[in.Topic], seen}
}

// follow reports whether all that the probe has caused in a topic is below the ends of an evaluation, apart from held records.
func (p *probe) follow(s *evaluation, topic string) (held int64, passed bool) {
	if held, passed = p.passed[topic]; passed {
		return held, true
	}

	w := s.of(topic)
	if w.err != nil {
		return EndOfTime, false
	}

	held, passed = w.held, true
	for _, f := range s.plan.feeders[topic] {
		n, known := p.need(s, f)
		passed = passed && known && s.hasProcessed(f, n.ends)
		held = min(held, n.held)
	}

	if passed {
		p.passed[topic] = held
	}
	return held, passed
}

func (p *probe) need(s *evaluation, f Feeder) (n need, known bool) {
	if n, known = p.needs[f]; known {
		return n, true
	}

	n.ends = s.Topics[f.Topic].Ends
	n.held, known = p.follow(s, f.Topic)
	if known = known || errors.Is(s.of(f.Topic).err, ErrHidden); known {
		p.needs[f] = n
	}
	return n, known
}

// hasProcessed reports whether a feeder has committed its input up to some ends. A log may have been truncated since.
func (s *evaluation) hasProcessed(f Feeder, ends []int64) bool {
	present := s.Topics[f.Topic].Ends
	for partition, end := range ends[:min(len(ends), len(present))] {
		offset := s.Groups[f.Application].Offsets[Partition{f.Topic, int32(partition)}]
		if max(offset.Offset, 0) < min(end, present[partition]) {
			return false
		}
	}
	return true
}
