package task

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// maxCatchUpMillis limits the wait for the current rows of a table. Its writers may never run out of input with old timestamps.
const maxCatchUpMillis = 5 * 60_000

// AsOfTable is a table that is looked up as of each record's time, so it may be read ahead of its streams. A record from before
// the whole table meets the current rows, which the task therefore reads first.
type AsOfTable struct {
	task    *Task
	first   *int64 // the time at which it begins, or NoTime
	isMixed bool   // several tasks write it, so any of their rows may arrive first

	isPartial  bool  // a stream cannot wait for all its current rows
	oldestMiss int64 // the time of the oldest record that has met none of them, or math.MaxInt64
}

// asOfInput is an input of an AsOfTable, as one stream sees it.
type asOfInput struct {
	*Input
	first *int64 // of the table

	awaitsWriters bool  // the stream may wait for them to catch up
	waitingSince  int64 // by the wall clock, or NoTime
}

// NewAsOfTable adds the table of a node. first is a register, in which it keeps the time at which it begins. It may only
// be called while the task is created.
func (t *Task) NewAsOfTable(node *Node, first *int64) *AsOfTable {
	if t.asOf == nil {
		t.asOf = map[*Node]*AsOfTable{}
	}

	t.asOf[node] = &AsOfTable{task: t, first: first, oldestMiss: math.MaxInt64}
	return t.asOf[node]
}

// NoteRow must be called with the time of each row.
func (a *AsOfTable) NoteRow(time int64) {
	if *a.first == NoTime || a.isMixed && time < *a.first {
		*a.first = time
		a.warnOfMiss()
	}
}

// NoteMiss must be called with the time of each record for which a lookup finds no row.
func (t *Task) NoteMiss(lookup *Node, time int64) {
	table := t.asOf[lookup.AsOf]
	if table == nil || !table.isPartial {
		return
	}

	table.oldestMiss = min(table.oldestMiss, time)
	table.warnOfMiss()
}

// warnOfMiss warns, once, if a record from before the whole table may have missed one of its current rows.
func (a *AsOfTable) warnOfMiss() {
	t := a.task
	if *a.first == NoTime || a.oldestMiss >= *a.first || t.sawEarlyMiss || t.Env.OnWarning == nil {
		return
	}

	t.sawEarlyMiss = true
	t.Env.OnWarning("streams_table_ahead",
		"records that are older than a whole table have met no row, and the topology does not let them wait for the rest; "+
			adviceForLaterRows,
		fmt.Sprintf("in task %s, a record is from %s, and the table begins at %s",
			t.ID, FormatTime(time.UnixMilli(a.oldestMiss)), FormatTime(time.UnixMilli(*a.first))))
}

// connectAsOf gives each stream the inputs that it may read ahead. The streams must have their tables.
func (t *Task) connectAsOf(sub *Subtopology) {
	inOrder := t.inputsInOrder(sub)
	for _, node := range sub.Nodes {
		table := t.asOf[node.AsOf]
		if table == nil {
			continue
		}

		for _, in := range t.inputsOf(node.AsOf) {
			table.isMixed = table.isMixed || in.upstream != nil && !in.upstream.ordered
			if slices.Contains(inOrder, in) {
				table.isPartial = true
				continue
			}

			for _, stream := range t.streamsOf(node) {
				awaitsWriters := slices.Contains(stream.tables, in)
				table.isPartial = table.isPartial || in.upstream != nil && !awaitsWriters

				stream.asOf = append(stream.asOf, &asOfInput{
					Input:         in,
					first:         table.first,
					awaitsWriters: awaitsWriters,
					waitingSince:  NoTime,
				})
			}
		}
	}
}

// inputsInOrder returns the inputs that must not be read ahead, because a lookup relies on their order.
func (t *Task) inputsInOrder(sub *Subtopology) (inputs []*Input) {
	hasWriters := func(in *Input) bool { return in.upstream != nil }
	for _, node := range sub.Nodes {
		if !node.Lookup {
			continue
		}

		sides := t.streamsOf(node)
		inputs = appendNew(inputs, sides...)
		for _, table := range node.Parents[1:] {
			sides = append(sides, t.inputsOf(table)...)
		}

		// With writers on either side, a lookup has no order to rely on.
		if node.AsOf == nil && !slices.ContainsFunc(sides, hasWriters) {
			inputs = appendNew(inputs, sides...)
		}
	}

	return inputs
}

// preferCurrentRows returns a stream's input, unless its next record is older than a table that has more rows. Then it returns
// an input of that table, or nil if the rows have not arrived.
func (t *Task) preferCurrentRows(stream *Input) *Input {
	var oldest, awaited *Input
	for _, table := range stream.asOf {
		switch first := *table.first; {
		case first != NoTime && stream.headTime >= first:
		case table.Empty():
			if table.awaitsWriters && t.awaitWriters(stream, table) {
				awaited = table.Input
			}
		case oldest == nil || table.headTime < oldest.headTime:
			oldest = table.Input
		}
	}

	switch {
	case oldest != nil:
		t.noteReadAhead()
		return oldest
	case awaited != nil:
		t.awaited = awaited
		return nil
	default:
		return stream
	}
}

// awaitWriters reports whether the next record of a stream has to wait for the writers of a table to catch up.
func (t *Task) awaitWriters(stream *Input, table *asOfInput) bool {
	u := table.upstream
	if stream.queue[stream.head].Offset < u.drainedAt[stream.index] {
		table.waitingSince = NoTime
		return false
	}

	now := t.Env.Now()
	if table.waitingSince == NoTime {
		table.waitingSince = now
	}

	switch {
	case u.bound >= table.waitingSince: // they are never drained, but have reached the present
		table.awaitsWriters = false
	case now-table.waitingSince >= maxCatchUpMillis:
		table.awaitsWriters = false
		t.warnOfPartialTable(table.Input)
	}

	return table.awaitsWriters
}

func (t *Task) warnOfPartialTable(table *Input) {
	if t.Env.OnWarning == nil {
		return
	}

	t.Env.OnWarning("streams_table_ahead",
		"records that are older than a whole table meet only the rows that have arrived, "+
			"because its writers have not caught up; "+adviceForLaterRows,
		fmt.Sprintf("task %s has stopped waiting for topic %s", t.ID, table.Topic))
}

// noteReadAhead keeps a table that is read ahead from moving the clocks past the records that wait in other inputs.
func (t *Task) noteReadAhead() {
	// The bound of a paced table's stream already holds the clocks back.
	t.isAhead = t.paced == nil

	for _, in := range t.Inputs {
		in.idle = in.idle && in.Empty()
	}
}

// limitToBacklogs lowers the limit to the input that is furthest behind, until all have caught up with the tables.
func (t *Task) limitToBacklogs() {
	reached := int64(math.MaxInt64)
	for _, in := range t.Inputs {
		if in.decoded {
			reached = min(reached, max(in.time, in.headTime))
		} else if !in.Empty() || in.fetched < in.end {
			reached = min(reached, in.time)
		}
	}

	t.mayBeHeld = true
	t.isAhead = reached < t.streamTime
	if t.isAhead {
		t.limit = min(t.limit, reached)
	}
}
