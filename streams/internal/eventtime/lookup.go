package eventtime

// lookup is an input of a table, as a stream sees it.
type lookup struct {
	Lookup
	table *Input
	// holders are the clocks of the operators that keep records on their way into the table.
	holders []*Clock
	// inStep says that the stream is only merged with it.
	inStep bool
}

// wait returns what the next record of a stream still needs of the table.
func (l *lookup) wait(stream *Input, newest int64) Wait {
	table, time, arrived := l.table, stream.head.time, stream.arrived()
	complete := table.frontier.complete
	isComplete := complete.poll >= arrived.poll

	// Writers that sort their input hold some of it until they are drained. What they hold then may stay for ever.
	if l.inStep && complete.held <= time {
		isComplete = table.frontier.isDrained(arrived.poll)
	}

	if !l.AsOf {
		// Without versions, the table must be read no further than the record needs.
		if isComplete || table.frontier.time > time || table.head.offered && (l.inStep || !table.rule.mixed) {
			return NoWait
		}
		return WaitTable
	}

	// The table's backlog may be in any order, so its time proves nothing about the records that existed with this one.
	if !isComplete || min(complete.held, oldestOf(l.holders)) <= time {
		return WaitTable
	}

	// For the same reason, a later update only ends the grace period once all that existed with it is read. One from the
	// future proves nothing.
	hasPassed := min(complete.seen, table.provedTime(newest), complete.at) > time+l.Grace
	if hasPassed || max(complete.at-arrived.at, 0) >= l.Grace || complete.moment == never {
		return NoWait
	}
	return WaitGrace
}

// provedTime returns the highest timestamp of the input that all its writers have reached.
func (in *Input) provedTime(newest int64) int64 {
	if !in.rule.written {
		return in.time
	}
	return min(in.time, in.frontier.limit(newest))
}
