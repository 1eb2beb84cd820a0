package machines

import (
	"encoding/binary"
	"flag"
	"fmt"
	"hash/maphash"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/config"
)

var states = flag.Int("states", 30_000, "how many states of each small cluster to search, if it has too many for TestEveryOrder to search all")

// budget limits what happens in a search, so that it ends.
type budget struct {
	records int8 // appended
	fences  int8 // brokers that the controller fences; each may cost an election
	crashes int8
	slow    int8 // messages that arrive later than at once, and perhaps after they were sent again
}

// state is a world in a search of all orders of events.
type state struct {
	*world
	left budget
}

// clone returns a copy of a world that changes on its own.
func (w *world) clone() *world {
	c := *w
	brokers := make([]broker, len(w.brokers))
	c.brokers = make([]*broker, len(w.brokers))
	for i, b := range w.brokers {
		brokers[i] = *b
		c.brokers[i] = &brokers[i]
		if b.state != nil {
			c.brokers[i].state = b.state.Clone()
		}
	}
	c.messages, c.meta = slices.Clip(w.messages), slices.Clip(w.meta)
	return &c
}

// digest identifies what a world can still do.
func (s *state) digest(seed maphash.Seed) uint64 {
	var h maphash.Hash
	h.SetSeed(seed)
	add := func(v any) { digest(&h, reflect.ValueOf(v)) }
	add(s.left)
	first := len(s.meta) - 1
	for _, b := range s.brokers {
		if b.up {
			first = min(first, b.seen-1)
		}
	}
	for _, b := range s.brokers {
		seen := b.seen - first
		if !b.up {
			seen = 0
		}
		add([]any{b.log, b.epochs, b.flushed, b.hw, b.clean, b.up, b.process, b.epoch, seen, b.fetching > 0, b.change, b.copies, b.suspect, b.lost})
		if b.state != nil {
			add(*b.state)
		}
		if k := s.latest().img.Broker(b.id); k != nil {
			add([]any{k.Epoch, k.Fenced})
		}
	}
	for _, d := range s.meta[first:] {
		p := d.part
		add([]any{p.Leader, p.LeaderEpoch, p.PartitionEpoch, p.ISR, p.ELR, p.LastKnownELR})
	}
	add(s.committed)
	sum := h.Sum64()
	for _, m := range s.messages { // in any order
		var h maphash.Hash
		h.SetSeed(seed)
		waits := s.brokers[m.from].fetching == m.number
		m.number, m.after = 0, 0
		digest(&h, reflect.ValueOf(m))
		digest(&h, reflect.ValueOf(waits))
		sum += h.Sum64()
	}
	return sum
}

func digest(h *maphash.Hash, v reflect.Value) {
	var b [8]byte
	number := func(n uint64) {
		binary.LittleEndian.PutUint64(b[:], n)
		h.Write(b[:])
	}
	switch v.Kind() {
	case reflect.Bool:
		if v.Bool() {
			number(1)
		} else {
			number(2)
		}
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		number(uint64(v.Int()))
	case reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		number(v.Uint())
	case reflect.Slice:
		number(uint64(v.Len()))
		for i := range v.Len() {
			digest(h, v.Index(i))
		}
	case reflect.Struct:
		n := v.NumField()
		if v.Type() == reflect.TypeFor[time.Time]() {
			n-- // without the location
		}
		for i := range n {
			// Only isr.State.Hold reads keepsUp, and the search does not call it. States that differ in it alone have the
			// same future.
			if field := v.Field(i); field.Kind() != reflect.Bool || v.Type().Field(i).Name != "keepsUp" {
				digest(h, field)
			}
		}
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			number(3)
			return
		}
		digest(h, v.Elem())
	default:
		panic(fmt.Sprintf("digest of %s", v.Type()))
	}
}

// moves calls try with everything that can happen next. No broker has anything to report, because a search has no planned
// elections, and no budget is enough to empty the ISR.
func (s *state) moves(try func(name string, do func(*state))) {
	latest := s.latest().img
	for i, b := range s.brokers {
		if !b.up {
			try(fmt.Sprintf("start %d", i), func(s *state) { s.start(s.brokers[i]) })
			continue
		}
		if b.state.Leading() && s.left.records > 0 {
			try(fmt.Sprintf("append at %d", i), func(s *state) {
				s.left.records--
				s.values += 3 - s.values%3 // not refused
				s.append(s.brokers[i])
			})
		}
		if b.state.Leading() {
			s.exchange(fmt.Sprintf("%d proposes an ISR", i), try, func(s *state) { s.propose(s.brokers[i]) })
		} else if b.state.Leader() >= 0 {
			s.exchange(fmt.Sprintf("%d fetches", i), try, func(s *state) { s.fetch(s.brokers[i]) })
		}
		if b.seen < len(s.meta) {
			try(fmt.Sprintf("%d learns the next decision", i), func(s *state) { s.observe(s.brokers[i], b.seen+1) })
		}
		if b.seen+1 < len(s.meta) {
			try(fmt.Sprintf("%d learns all decisions", i), func(s *state) { s.observe(s.brokers[i], len(s.meta)) })
		}
		switch k := latest.Broker(b.id); {
		case k.Fenced:
			try(fmt.Sprintf("unfence %d", i), func(s *state) { s.heartbeat(s.brokers[i], false) })
		case s.left.fences > 0:
			try(fmt.Sprintf("fence %d", i), func(s *state) { s.left.fences--; s.heartbeat(s.brokers[i], true) })
		}
		if s.left.crashes == 0 {
			continue
		}
		for _, keep := range []int{len(b.log), b.flushed} {
			if keep == b.flushed && keep == len(b.log) && len(b.log) > 0 || !s.mayCrash(b, keep < len(b.log)) {
				continue
			}
			try(fmt.Sprintf("%d crashes and keeps %d records", i, keep), func(s *state) {
				s.left.crashes--
				s.crash(s.brokers[i], keep, b.state.Watermark())
			})
			if len(b.log) == 0 {
				break
			}
		}
	}
	for i, m := range s.messages { // the slow ones
		what := [...]string{"the fetch of %d arrives", "the response to %d arrives", "the proposal of %d arrives", "the answer to %d arrives"}[m.kind]
		try(fmt.Sprintf(what, m.from), func(s *state) {
			n := len(s.messages) - 1
			s.deliver(i, 2, false)
			s.answer(n)
		})
	}
}

// exchange sends a request, whose response arrives at once, or later, as may the request.
func (s *state) exchange(name string, try func(string, func(*state)), send func(*state)) {
	n := len(s.messages)
	try(name, func(s *state) { send(s); s.answer(n) })
	if s.left.slow == 0 {
		return
	}
	try(name+", and the request is slow", func(s *state) { s.left.slow--; send(s) })
	try(name+", and the response is slow", func(s *state) {
		s.left.slow--
		if send(s); len(s.messages) > n {
			s.deliver(n, 2, false)
		}
	})
}

// answer delivers all messages but the first n.
func (s *state) answer(n int) {
	for len(s.messages) > n {
		s.commit = len(s.meta)
		s.deliver(n, 2, false)
	}
}

// step is how a search came to a state.
type step struct {
	from uint64
	name string
}

// search takes all orders of events breadth first, so that a violation comes with a shortest script. It returns how many
// states it found, up to which number of events it knows every order, and whether there are no more.
func search(t testing.TB, set *config.Set, n, minISR int, durable bool, left budget, b bugs, most int) (found, deep int, whole bool, err error) {
	w := newWorld(t, set, n, minISR, durable, b, 1)
	w.quiet, w.history, w.marks, w.searching = true, nil, nil, true
	first := &state{w, left}
	seed := maphash.MakeSeed()
	at := first.digest(seed)
	came := map[uint64]step{at: {}}
	type place struct {
		*state
		at uint64
	}
	for frontier := []place{{first, at}}; len(frontier) > 0; deep++ {
		var next []place
		for i, s := range frontier {
			frontier[i].state = nil
			s.moves(func(name string, do func(*state)) {
				if err != nil || len(came) >= most {
					return
				}
				c := &state{s.world.clone(), s.left}
				broken := safely(func() { do(c) })
				c.commit = len(c.meta)
				if broken == nil {
					broken = c.check()
				}
				if broken != nil {
					script := []string{name}
					for p := s.at; came[p].name != ""; p = came[p].from {
						script = append(script, came[p].name)
					}
					slices.Reverse(script)
					err = fmt.Errorf("%w after\n\t%s\n%s", broken, strings.Join(script, "\n\t"), c)
					return
				}
				d := c.digest(seed)
				if _, known := came[d]; known {
					return
				}
				came[d] = step{s.at, name}
				next = append(next, place{c, d})
			})
			if err != nil || len(came) >= most {
				return len(came), deep, false, err
			}
		}
		frontier = next
	}
	return len(came), deep, true, nil
}

// TestEveryOrder searches three replicas with a handful of records, elections and crashes.
func TestEveryOrder(t *testing.T) {
	set := keys(t)
	for _, c := range []struct {
		name    string
		minISR  int
		durable bool
		left    budget
		all     int // states that there are, if they are few enough
	}{
		{"one record", 2, false, budget{records: 1}, 100},
		{"one record, an election", 2, false, budget{records: 1, fences: 1}, 100_000},
		{"two records, an election", 2, false, budget{records: 2, fences: 1}, 0},
		{"one record, a crash", 2, false, budget{records: 1, crashes: 1}, 200_000},
		{"one record, an election and a crash", 2, false, budget{records: 1, fences: 1, crashes: 1}, 0},
		{"two elections", 2, false, budget{records: 1, fences: 2}, 0},
		{"slow messages", 1, false, budget{records: 1, fences: 1, slow: 1}, 0},
		{"durable, two crashes", 1, true, budget{records: 1, crashes: 2}, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			limit := max(*states, c.all)
			if testing.Short() {
				limit = min(limit, 5000)
			}

			found, deep, whole, err := search(t, set, 3, c.minISR, c.durable, c.left, bugs{}, limit)
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("%d states, every order of up to %d events, all there is: %t", found, deep, whole)
			if deep < 4 || c.all > 0 && c.all <= limit && !whole {
				t.Error("the search does not get far enough")
			}
		})
	}
}

func freshSessions(w *world) *controller.Sessions {
	s := new(controller.Sessions)
	s.Reset(w.latest().img, w.now)
	return s
}
