package exec

import (
	"math"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

const (
	// maxCombinedBytes limits the groups that the combiners of a thread hold together.
	maxCombinedBytes = 2 << 20
	// combinedGroupBytes is about what a group takes, besides its key and its state.
	combinedGroupBytes = 96
	// minGracePanes is how many panes the grace period must have for sessions, which close at any time, and before a repartition
	// topic, after which other tasks move the time too. A row that is held back for a pane loses that much of its grace.
	minGracePanes = 100
	// zoneStep divides the distance from UTC of every time zone since 1970.
	zoneStep = 30 * time.Second
	// recentNumbers is how many keys a combiner finds without a map.
	recentNumbers = 256
)

// combiner aggregates a task's inputs in advance, so that a group crosses the repartition topic and changes its state once for many
// rows. It holds them until the next commit, or until the next pane begins. A pane is a span of time in which no window begins,
// ends or closes, so the order of its rows does not matter. The functions must be commutative.
type combiner struct {
	*aggregates
	next      handler
	pane      int64 // its length in ms
	isSession bool
	from      int64 // the start of the current pane

	held   *int // the bytes of all combiners of the thread
	bytes  int
	groups []combinedGroup
	// The indexes in groups. Most keys are one number, which needs no encoding.
	byNumber map[int64]int32
	byBytes  map[string]int32
	encoded  []byte
	// recent has copies of some entries of byNumber, at the places that their lowest bits choose.
	recent *[recentNumbers]numberedGroup
	// values has the key and the state of each group.
	values []any
}

// combinedGroup has the lowest and the highest time of its rows.
type combinedGroup struct{ first, last int64 }

// numberedGroup is an entry of byNumber, unless it is the zero value.
type numberedGroup struct {
	number int64
	index  int32
	isSet  bool
}

// paneOf returns the length of the panes of an aggregation in ms, or 0 if its rows cannot be held back.
func paneOf(s *plan.Step) (pane int64) {
	op := s.Op.(*plan.Aggregate)
	w := op.Window
	if w == nil {
		return math.MaxInt64
	}
	if w.Kind == syntax.Counting || s.HasWatermarks() {
		return 0
	}
	size, grace := w.Size.Milliseconds(), w.Grace.Milliseconds()
	if w.Kind == syntax.Session {
		return min(size, grace/minGracePanes)
	}

	pane = gcd(gcd(size, w.Advance.Milliseconds()), gcd(grace, w.Offset.Abs().Milliseconds()))
	if w.Zone != "" {
		pane = gcd(pane, zoneStep.Milliseconds())
	}

	// The windows behind a topic wait for its writers, so holding rows back makes none late. Only plans that an older
	// server cannot run rely on that.
	if op.Repartition && op.Route == nil && pane > grace/minGracePanes {
		return 0
	}
	return pane
}

func gcd(a, b int64) int64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// combine returns the operator that turns the inputs of an aggregation into partial states.
func (a *aggregates) combine(s *plan.Step) operator {
	w := s.Op.(*plan.Aggregate).Window
	held, isSession := new(int), w != nil && w.Kind == syntax.Session
	return func(task *taskContext, next handler) handler {
		c := &combiner{aggregates: a, next: next, pane: paneOf(s), isSession: isSession, held: held}
		task.BeforeCommit(func() error {
			err := c.flush()
			*held = 0 // all tasks commit together; this forgets those that were dropped
			c.groups, c.values = nil, nil
			c.byNumber, c.byBytes = nil, nil
			c.recent = nil
			return err
		})
		return c.add
	}
}

func (c *combiner) add(r *record) error {
	ms := r.Time.UnixMilli()
	if ms >= c.from && ms-c.from < c.pane && len(r.Headers) == 0 {
		return c.hold(r, ms)
	}
	// The first row of a pane closes windows, an older one may be late, and a result has the headers of its row, so these pass as
	// they are. Whether a row is too late for a session depends on all rows before it.
	if ms >= c.from || c.isSession {
		if err := c.flush(); err != nil {
			return err
		}
	}
	c.from = max(c.from, ms/c.pane*c.pane)
	return c.next(r)
}

func (c *combiner) hold(r *record, ms int64) error {
	key := r.Key.Values
	i, width := c.indexOf(key), len(key)+len(c.functions)
	if i == len(c.groups) {
		c.groups, c.values = append(c.groups, combinedGroup{ms, ms}), append(slices.Grow(c.values, width), key...)[:(i+1)*width]
		size := combinedGroupBytes + 2*types.RowSize(key) + c.stateBytes
		c.bytes, *c.held = c.bytes+size, *c.held+size
	}
	g := &c.groups[i]
	g.first, g.last = min(g.first, ms), max(g.last, ms)
	if _, err := c.update(c.values[i*width+len(key):(i+1)*width], r.Value, false); err != nil || *c.held <= maxCombinedBytes {
		return err
	}
	return c.flush()
}

// indexOf returns the index of a key's group. A new key gets the next one.
func (c *combiner) indexOf(key types.Row) int {
	if c.byNumber == nil {
		c.byNumber, c.byBytes = map[int64]int32{}, map[string]int32{}
		c.recent = new([recentNumbers]numberedGroup)
	}
	next := int32(len(c.groups))
	if len(key) == 1 {
		if n, ok := types.Int(key[0]); ok {
			return c.indexOfNumber(n)
		}
	}
	c.encoded = types.AppendRow(c.encoded[:0], key)
	if i, ok := c.byBytes[string(c.encoded)]; ok {
		return int(i)
	}
	c.byBytes[string(c.encoded)] = next
	return int(next)
}

func (c *combiner) indexOfNumber(n int64) int {
	recent := &c.recent[uint64(n)%recentNumbers]
	if recent.isSet && recent.number == n {
		return int(recent.index)
	}

	index, ok := c.byNumber[n]
	if !ok {
		index = int32(len(c.groups))
		c.byNumber[n] = index
	}

	*recent = numberedGroup{number: n, index: index, isSet: true}
	return int(index)
}

func (c *combiner) flush() error {
	if len(c.groups) == 0 {
		return nil
	}
	width, out := len(c.values)/len(c.groups), new(record)
	state := make(types.Row, len(c.functions))
	partial := c.partial(state)
	send := func(key types.Row, ms int64) error {
		*out = record{Key: Key{Values: key}, Value: partial, Time: time.UnixMilli(ms)}
		return c.next(out)
	}
	for i, g := range c.groups {
		key := c.values[i*width : (i+1)*width-len(state)]
		copy(state, c.values[(i+1)*width-len(state):])
		if err := send(key, g.last); err != nil {
			return err
		}
		if c.isSession && g.first < g.last { // a session needs both bounds, and the state once
			clear(state)
			if err := send(key, g.first); err != nil {
				return err
			}
		}
	}
	clear(c.values)
	clear(c.byNumber)
	clear(c.byBytes)
	clear(c.recent[:])
	c.groups, c.values, c.bytes, *c.held = c.groups[:0], c.values[:0], 0, *c.held-c.bytes
	return nil
}
