package streams

import (
	"cmp"
	"time"

	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

// JoinWindow says which records of two streams match: the right one may be at most Before earlier, and at most After later, than
// the left one. Both bounds are included. One may be negative, as long as their sum is not.
type JoinWindow struct {
	Before, After time.Duration
	// Grace keeps records for longer, for matches that arrive out of order.
	Grace time.Duration
	// Eager makes a left or outer join emit a record without a match at once, even if a match follows.
	Eager bool
}

// JoinStreams joins each record with all records of the other stream that have its key and are within the window. A result has the
// later of the two times. It drops records with a null key or value. It takes the options As and Keys. Each stream is stored with the
// serde of its values; to set one, call Repartition or [UseSerde].
func JoinStreams[K, L, R, V any](left Stream[K, L], right Stream[K, R], w JoinWindow, join func(K, L, R) V, opts ...Option) Stream[K, V] {
	return Stream[K, V]{core: joinStreams(*left.core, *right.core, w, "JoinStreams", innerJoining(join), opts)}
}

// LeftJoinStreams is JoinStreams with a result for each left record without a match, once its window has closed. The right value is
// then nil. A left record with a null key has that result at once.
func LeftJoinStreams[K, L, R, V any](
	left Stream[K, L], right Stream[K, R], w JoinWindow, join func(K, L, *R) V, opts ...Option,
) Stream[K, V] {
	return Stream[K, V]{core: joinStreams(*left.core, *right.core, w, "LeftJoinStreams", leftJoining(join), opts)}
}

// OuterJoinStreams is LeftJoinStreams for the records of both streams.
func OuterJoinStreams[K, L, R, V any](
	left Stream[K, L], right Stream[K, R], w JoinWindow, join func(K, *L, *R) V, opts ...Option,
) Stream[K, V] {
	return Stream[K, V]{core: joinStreams(*left.core, *right.core, w, "OuterJoinStreams", outerJoining(join), opts)}
}

// The sides of a join, as Java's store of unmatched records writes them.
const (
	rightSide byte = iota
	leftSide
)

// streamJoin is what the two sides of a join share in a task.
type streamJoin struct {
	task      *task.Task
	clock     *task.Clock
	next      func(record)
	reach     [2]int64 // for each side, how much later a match may be
	grace     int64
	unmatched *unmatchedRecords // nil for an inner or an eager join
	result    slot
}

// joinInput is one side of a join in a task.
type joinInput struct {
	*joinStore
	side     byte
	keep     bool // records without a match have a result
	sequence *int64
}

func joinStreams(left, right stream, w JoinWindow, operator string, how joining, opts []Option) *stream {
	b, kind, join := left.b, how.kind, how.join
	o := parseOptions(b, operator, opts, "As", "Keys")
	name := o.nameOr("stream-join")
	before, after, grace := w.Before.Milliseconds(), w.After.Milliseconds(), w.Grace.Milliseconds()
	if before+after < 0 || grace < 0 {
		b.graph().Errorf("%s: neither the sum of Before and After nor Grace may be negative", operator)
	}
	if !left.keys.isSet() {
		left.keys = right.keys
	}
	left.keys = keysOr(o, left.keys)
	right.keys = left.keys
	left, right = left.forJoin(name+"-left", kind.keepLeft), right.forJoin(name+"-right", kind.keepRight)

	names := map[joinKind][3]string{
		innerJoin: {"-this-join-store", "-other-join-store"},
		leftJoin:  {"-this-join-store", "-outer-other-join-store", "-left-shared-join-store"},
		outerJoin: {"-outer-this-join-store", "-outer-other-join-store", "-outer-shared-join-store"},
	}[kind]
	retention := before + after + grace
	layout := windowLayout{idSize: windowIDSize, segment: expiryInterval(retention), retention: retention, runs: true}
	lefts := addWindowStore(b, name+names[0], layout, left.keys, left.values)
	rights := addWindowStore(b, name+names[1], layout, right.keys, right.values)
	lefts.Format, rights.Format = "records of a join", "records of a join"
	out := newJoinEdge[record](b, "stream-join", left.node, right.b, right.node)
	out.node.Stores = []*task.Store{lefts.Store, rights.Store}
	var unmatched *task.Store
	if kind.keepLeft && !w.Eager {
		unmatched = b.graph().AddStore(&task.Store{Spec: state.Spec{Name: name + names[2], Layout: state.Layout{ID: "unmatched"}}})
		out.node.Stores = append(out.node.Stores, unmatched)
		out.node.Holds = true
	}

	type inputs struct {
		left  func(record)
		right func(record)
	}
	open := func(t *task.Task, next func(record)) inputs {
		return task.Operator(t, out.node, func() inputs {
			j := &streamJoin{task: t, next: next, reach: [2]int64{leftSide: after, rightSide: before}, grace: grace}
			var l joinInput
			var r joinInput
			j.clock = t.NewClock(out.node, name, task.EventTime, func(int64) {
				j.advance()
				l.expire()
				r.expire()
			})
			leftStore := newJoinStore(lefts.openFor(t, out.node, j.clock), before+after)
			l = joinInput{leftStore, leftSide, kind.keepLeft, t.NewRegister(out.node, name+"/left")}
			rightStore := newJoinStore(rights.openFor(t, out.node, j.clock), before+after)
			r = joinInput{rightStore, rightSide, kind.keepRight, t.NewRegister(out.node, name+"/right")}
			if unmatched != nil {
				keys := newOpenStore(t, lefts.typedStore).keys
				j.unmatched = &unmatchedRecords{
					store:     task.StoreOf(t, unmatched),
					checkFrom: t.NewRegister(out.node, name+"/unmatched"),
				}
				j.clock.Hold = task.Hold{
					Delay:   max(before, after) + grace,
					Oldest:  j.unmatched.first,
					Refresh: j.unmatched.refresh,
				}
				if j.clock.IsStreamTime() {
					j.clock.Hold.Delay *= 2 // a record may wait that long again for the next scan; see emitClosed
				}

				j.unmatched.emit = func(side byte, encoded, value []byte, time int64) {
					result := record{key: keys.decode(encoded), time: time}
					if side == leftSide {
						result.value = join(&j.result, result.key, l.values.decode(value), nil)
					} else {
						result.value = join(&j.result, result.key, nil, r.values.decode(value))
					}
					next(result)
				}
			}
			return inputs{joinRecords(j, l, r, join), joinRecords(j, r, l, join.swapped())}
		})
	}
	connect(left.edge, out, func(t *task.Task, next func(record)) func(record) { return open(t, next).left })
	connect(right.edge, out, func(t *task.Task, next func(record)) func(record) { return open(t, next).right })
	left.watermarks = cmp.Or(left.watermarks, right.watermarks)
	return left.withValues(how.values, out)
}

// forJoin returns the stream in the tasks that own its keys. Null keys only cross a repartition topic if they have a result.
func (s stream) forJoin(name string, keepNullKeys bool) stream {
	if s.rekeyed && !keepNullKeys {
		s = s.dropNulls(func(r record) bool { return r.noKey })
	}
	return s.partitioned(name)
}

// joinRecords returns the function that processes the records of one side.
func joinRecords(j *streamJoin, this, other joinInput, join joiner) func(record) {
	// These outlive a record, so that a match allocates nothing.
	var current record
	var currentKey []byte
	var matched bool
	otherValues := other.values.lending()
	emit := func(e windowEntry) {
		matched = true
		if other.keep && j.unmatched != nil {
			j.unmatched.remove(other.side, currentKey, e.id.time, current.time)
		}

		found := otherValues.decode(e.value)
		j.next(record{key: current.key, value: join(&j.result, current.key, current.value, found),
			time: max(current.time, e.id.time)})
	}

	match := func(key []byte, r record) {
		if j.clock.IsStreamTime() && r.time == j.clock.Now {
			j.closeWindows(this.side)
		}

		current, currentKey = r, key
		matched = false
		last := max(r.time+j.reach[this.side], 0)
		other.visitMatches(key, r.time-j.reach[other.side], last, emit)

		switch {
		case matched || !this.keep:
		case last < j.clock.Now || j.unmatched == nil:
			j.next(record{key: r.key, value: join(&j.result, r.key, r.value, nil), time: r.time})
		default:
			j.unmatched.add(this.side, key, this.values.encode(r.value), r.time)
		}
	}
	return func(r record) {
		if before := j.clock.Observe(r.time); before < j.clock.Now && j.clock.Now < r.time {
			j.task.Detached(j.advance) // the clock is held back, so match closes no windows
		}
		if r.noKey && !r.noValue && this.keep {
			j.next(record{value: join(&j.result, r.key, r.value, nil), time: r.time, noKey: true})
			return
		}
		if r.noKey || r.noValue {
			j.task.Env.OnDrop(droppedNull)
		}
		if r.noKey {
			return
		}
		key := this.keys.encode(r.key)
		id := windowID{r.time, nextSequence(this.sequence)}
		if r.noValue {
			this.Delete(this.localKey(key, id), r.time) // Java logs a null value too, without moving the store's time
			return
		}
		if r.time-j.reach[other.side] < other.retainedFrom()-1 { // some of its matches may have expired
			j.task.Late(j.clock, r.time)
		}
		match(key, r)
		this.add(key, id, this.values.encode(r.value))
	}
}

// closeWindows emits the unmatched records whose windows have closed in stream time, when a record of a side arrives.
func (j *streamJoin) closeWindows(side byte) {
	if j.unmatched == nil {
		return
	}
	closed := j.clock.Now - j.grace
	if from := *j.unmatched.checkFrom; from == task.NoTime || from+j.reach[side] < closed {
		j.task.Detached(func() { j.unmatched.emitClosed([2]int64{closed - j.reach[0], closed - j.reach[1]}, j.clock.Now) })
	}
}

// advance is closeWindows for a watermark, or for the end of the input.
func (j *streamJoin) advance() {
	if j.unmatched == nil {
		return
	}
	if j.clock.Ending {
		j.unmatched.emitClosed([2]int64{task.EndOfTime, task.EndOfTime}, 0)
		return
	}
	for _, side := range [2]byte{leftSide, rightSide} {
		if openFrom := j.clock.Now - j.grace - j.reach[side]; openFrom > j.unmatched.oldest[side] {
			j.task.Touch()
			j.unmatched.emitSide(side, openFrom, j.clock.Now)
		}
	}
}
