package eventtime

import (
	"maps"
	"slices"
)

// Plan says what each input of an application waits for. It does not change, so any goroutine may use it.
//
// No wait can deadlock. A topic whose records can come back to it has no writers to wait for. An input whose writers depend on
// its own task holds back only the clocks that its records reach, and no stream waits for those writers. An input that has to
// wait itself is not waited for.
type Plan struct {
	own *Application
	// feeders has the writers of the sources, of those writers' sources, and so on.
	feeders       map[string][]Feeder
	hasWatermarks map[Feeder]bool
	rules         map[string]*rule // by source
}

// rule says how a task treats one input.
type rule struct {
	// written says that known applications write the topic, and mixed that one of its records says nothing about the time of
	// the next.
	written, mixed bool
	// looped says that its writers can depend on the task that reads it.
	looped bool
	// ahead says that it fills a table with versions, and may be read far ahead of the other inputs.
	ahead bool
	// stream says that its records are looked up in a table, and awaited that such a stream waits for it.
	stream, awaited bool
	// lookups has what each of its records waits for.
	lookups []lookupRule
}

// lookupRule is an input of a table, as a stream sees it.
type lookupRule struct {
	Lookup
	topic string
	// tables are the operators that the stream looks its records up in. Without any, it only stays in step with the input.
	tables []int
}

// NewPlan returns the plan of an application. others may write its sources, and partitions has the sizes of its topics.
func NewPlan(own *Application, others []*Application, partitions map[string]int32) *Plan {
	p := &Plan{own: own, feeders: map[string][]Feeder{}, rules: map[string]*rule{}}
	all := applications{own}
	for _, other := range others {
		if other.ID != own.ID {
			all = append(all, other)
		}
	}

	p.hasWatermarks = all.withWatermarks()
	for _, op := range own.Operators {
		for _, topic := range op.Reads {
			p.addFeeders(all, topic)

			isOwn := func(f Feeder) bool { return f.Application == own.ID && slices.Contains(own.inputs(op.Stage), f.Topic) }
			r := &rule{written: len(p.feeders[topic]) > 0, looped: slices.ContainsFunc(closure(topic, all.coInputs), isOwn)}
			r.mixed = r.written && !p.isOrdered(topic, partitions)
			p.rules[topic] = r
		}
	}

	p.addLookups()
	p.addSteps()
	return p
}

// NewSerialPlan returns the plan for a caller that passes each record through all stages before the next, so that no topic has
// writers to wait for.
func NewSerialPlan(own *Application) *Plan {
	serial := &Application{ID: own.ID, Operators: slices.Clone(own.Operators)}
	for i := range serial.Operators {
		serial.Operators[i].Writes = ""
	}
	return NewPlan(serial, nil, nil)
}

// Application returns the id of the plan's own application.
func (p *Plan) Application() string { return p.own.ID }

// Written returns the sorted sources that known applications write.
func (p *Plan) Written() (topics []string) {
	for topic, r := range p.rules {
		if r.written {
			topics = append(topics, topic)
		}
	}

	slices.Sort(topics)
	return topics
}

// Polled returns what a Snapshot needs: the groups of some applications, and the ends of some topics. Both are sorted.
func (p *Plan) Polled() (groups, topics []string) {
	for topic, r := range p.rules {
		if r.written || r.awaited || r.pollsEnd() {
			topics = append(topics, topic)
		}
	}

	for feeders := range maps.Values(p.feeders) {
		for _, f := range feeders {
			groups = append(groups, f.Application)
			topics = append(topics, f.Topic)
		}
	}

	slices.Sort(groups)
	slices.Sort(topics)
	return slices.Compact(groups), slices.Compact(topics)
}

// addFeeders notes the writers of a topic and of all before it.
func (p *Plan) addFeeders(all applications, topic string) {
	if _, done := p.feeders[topic]; done {
		return
	}

	p.feeders[topic] = nil
	if slices.ContainsFunc(closure(topic, all.feeders), func(f Feeder) bool { return f.Topic == topic }) {
		return // its time would wait for itself
	}

	p.feeders[topic] = all.feeders(topic)
	for _, f := range p.feeders[topic] {
		p.addFeeders(all, f.Topic)
	}
}

// isOrdered reports whether all records of a topic come from one partition, and keep their order in the application's tasks.
func (p *Plan) isOrdered(topic string, partitions map[string]int32) bool {
	holds := func(i int) bool { return p.own.Operators[i].Holds }
	for feeders := p.feeders[topic]; len(feeders) > 0; feeders = p.feeders[topic] {
		f := feeders[0]
		if len(feeders) > 1 || f.Application != p.own.ID || partitions[f.Topic] != 1 {
			return false
		}
		if slices.ContainsFunc(p.own.path(p.own.sinks(topic)...), holds) {
			return false
		}
		topic = f.Topic
	}
	return true
}

// addLookups says which tables each stream waits for.
func (p *Plan) addLookups() {
	inOrder := p.findStreams()
	for _, op := range p.own.Operators {
		if op.Lookup == nil {
			continue
		}

		for _, topic := range p.own.sources(op.Parents[1:]...) {
			table, lookup := p.rules[topic], lookupRule{*op.Lookup, topic, op.Parents[1:]}
			lookup.AsOf = lookup.AsOf && !slices.Contains(inOrder, topic)
			if table.stream || !lookup.AsOf && (!table.written || table.looped) {
				continue
			}

			table.awaited = true
			table.ahead = table.ahead || lookup.AsOf
			for _, stream := range p.own.sources(op.Parents[0]) {
				p.rules[stream].lookups = append(p.rules[stream].lookups, lookup)
			}
		}
	}
}

// addSteps makes the inputs of a stage wait for those that have to be in step. That only takes their writers, not their turn.
func (p *Plan) addSteps() {
	for i, op := range p.own.Operators {
		if !op.InStep {
			continue
		}

		for _, topic := range p.own.sources(i) {
			if r := p.rules[topic]; !r.written || r.looped {
				continue
			}

			p.rules[topic].awaited = true
			for _, other := range p.own.inputs(op.Stage) {
				if r := p.rules[other]; other != topic && !r.ahead {
					r.lookups = append(r.lookups, lookupRule{topic: topic})
				}
			}
		}
	}
}

// findStreams marks the inputs whose records are looked up. It returns those that a lookup without versions needs in time order.
func (p *Plan) findStreams() (inOrder []string) {
	isWritten := func(topic string) bool { return p.rules[topic].written }
	for _, op := range p.own.Operators {
		if op.Lookup == nil {
			continue
		}
		for _, topic := range p.own.sources(op.Parents[0]) {
			p.rules[topic].stream = true
		}

		// With writers on either side, it has no order to rely on.
		if sides := p.own.sources(op.Parents...); !op.Lookup.AsOf && !slices.ContainsFunc(sides, isWritten) {
			inOrder = appendNew(inOrder, sides...)
		}
	}
	return inOrder
}

// pollsEnd reports whether only a poll can tell how many of the input's records wait. They can then share one wait.
func (r *rule) pollsEnd() bool {
	return slices.ContainsFunc(r.lookups, func(l lookupRule) bool { return l.Grace > 0 || l.Unfetched })
}

// grace returns the longest grace period of the input's records.
func (r *rule) grace() (longest int64) {
	for _, lookup := range r.lookups {
		longest = max(longest, lookup.Grace)
	}
	return longest
}
