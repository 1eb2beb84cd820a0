package bounded

import (
	"cmp"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/streams"
)

// windower divides the inputs of each key between the windows of a WINDOW clause. No row is late.
type windower struct {
	grouper *grouper
	window  *syntax.Window
	hopping streams.Windows // if they are tumbling or hopping
	byStart map[keyedStart]*group
	// byKey has the sessions of each key in order, or its open count windows.
	byKey []windowsOfKey
	// complete has the count windows that have ended.
	complete []*group
}

type keyedStart struct {
	key   int
	start int64
}

type windowsOfKey struct {
	open []*group
	rows int
}

func newWindower(g *grouper) *windower {
	return &windower{grouper: g, window: g.op.Window, hopping: g.Windows(g.op.Window), byStart: map[keyedStart]*group{}}
}

// add adds an input whose key has a number.
func (w *windower) add(key int, input types.Row) error {
	if key == len(w.byKey) {
		w.byKey = append(w.byKey, windowsOfKey{})
	}

	ms, ok := input[w.grouper.keys].(int64)
	switch {
	case !ok:
		return nil
	case w.window.Kind == syntax.Session:
		return w.addToSession(&w.byKey[key], ms, input)
	case w.window.Kind == syntax.Counting:
		return w.addToCountWindows(&w.byKey[key], ms, input)
	}
	return w.addToHopping(key, ms, input)
}

func (w *windower) newGroup(input types.Row, start, end int64) *group {
	created := w.grouper.newGroup(input)
	created.start, created.end = start, end
	return created
}

func (w *windower) addToHopping(key int, ms int64, input types.Row) error {
	for start, end := range w.hopping.Containing(time.UnixMilli(ms)) {
		id := keyedStart{key, start.UnixMilli()}
		found := w.byStart[id]
		if found == nil {
			found = w.newGroup(input, id.start, end.UnixMilli())
			w.byStart[id] = found
		}

		if err := cmp.Or(w.grouper.keyTable.space.Err(), w.grouper.addTo(found, input)); err != nil {
			return err
		}
	}
	return nil
}

func (w *windower) addToSession(windows *windowsOfKey, ms int64, input types.Row) error {
	gap := w.window.Size.Milliseconds()
	i, _ := slices.BinarySearchFunc(windows.open, ms-gap, func(session *group, earliest int64) int {
		return cmp.Compare(session.end, earliest)
	})
	if i == len(windows.open) || windows.open[i].start > ms+gap {
		windows.open = slices.Insert(windows.open, i, w.newGroup(input, ms, ms))
	}

	session := windows.open[i]
	if i+1 < len(windows.open) && windows.open[i+1].start <= ms+gap {
		if err := w.merge(session, windows.open[i+1]); err != nil {
			return err
		}
		windows.open = slices.Delete(windows.open, i+1, i+2)
	}

	session.start, session.end = min(session.start, ms), max(session.end, ms)
	return w.grouper.addTo(session, input)
}

// merge moves the states of a session to the one before it.
func (w *windower) merge(session, later *group) (err error) {
	states, laterStates := session.values[w.grouper.keys:], later.values[w.grouper.keys:]
	for i, state := range laterStates {
		if states[i] == nil {
			states[i] = state
		} else if state != nil {
			if states[i], err = w.grouper.calls[i].Merge(states[i], state); err != nil {
				return aggregateError(err)
			}
		}
	}

	session.end = later.end
	later.values = nil
	return nil
}

// addToCountWindows follows streams.CountWindows: a window ends after every AdvanceRows rows, and has up to Rows of
// them. Its bounds are the times of its earliest and its latest row.
func (w *windower) addToCountWindows(windows *windowsOfKey, ms int64, input types.Row) error {
	advance := w.window.AdvanceRows
	position := windows.rows%advance + 1
	windows.rows++

	for i, end := 0, advance; end-w.window.Rows < position; i, end = i+1, end+advance {
		if i == len(windows.open) {
			windows.open = append(windows.open, w.newGroup(input, ms, ms))
		}

		open := windows.open[i]
		open.start, open.end = min(open.start, ms), max(open.end, ms)
		if err := w.grouper.addTo(open, input); err != nil {
			return err
		}
	}

	if position == advance {
		w.complete = append(w.complete, windows.open[0])
		windows.open = windows.open[1:]
	}
	return nil
}

// flush gives the result of each window.
func (w *windower) flush(next Consumer) error {
	groups := w.grouper.groups
	if w.window.Kind == syntax.Counting {
		groups = w.complete
	}

	for _, current := range groups {
		if current.values == nil { // merged into another
			continue
		}
		if err := w.grouper.emit(next, w.grouper.result(current)); err != nil {
			return err
		}
	}
	return nil
}
