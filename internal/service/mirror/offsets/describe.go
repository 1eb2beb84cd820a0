package offsets

import (
	"cmp"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
)

// Describe says for each group of the latest reading whether it can move. held returns why the offsets of a direction are not
// applied now, or "".
func (m *Mover) Describe(translate Translate, held func(toHome bool) string) (groups []mirrors.GroupDescription) {
	r := m.latest
	if r == nil {
		return nil
	}

	var records map[string]*mirrors.Group
	m.Ledger.View(func(stored *mirrors.Stored) { records = maps.Clone(stored.Groups) })
	maps.DeleteFunc(m.failures, func(name string, _ error) bool { return r.types[name] == "" })

	for _, name := range slices.Sorted(maps.Keys(r.types)) {
		source, home := r.source[name], r.home[name]
		topics := topicsOf(source, home)
		if len(topics) == 0 && source.err == nil {
			continue
		}

		g := mirrors.GroupDescription{Name: name, Type: r.types[name], Topics: append([]string{}, topics...)}
		g.Reversed = r.follows(records[name], false)
		g.State, g.Reason = m.state(name, records[name], translate, held)
		groups = append(groups, g)
	}
	return groups
}

func (m *Mover) state(name string, record *mirrors.Group, translate Translate, held func(bool) string) (state, reason string) {
	r := m.latest
	toHome := r.follows(record, true)
	from, to := r.sides(toHome)

	switch {
	case from[name].members && to[name].members:
		return mirrors.GroupSplit, "it has members in both clusters, which process the same records"
	case !toHome && !r.back:
		return mirrors.GroupMoved, ""
	case to[name].members:
		return mirrors.GroupWaiting, "it has members in the other cluster"
	}

	wanted, err := from[name].translated(translate, toHome)
	lacks := len(to[name].lacking(wanted)) > 0
	if err = cmp.Or(err, to[name].err); err == nil && lacks {
		err = m.failures[name]
	}

	switch {
	case err != nil:
		return mirrors.GroupWaiting, "its offsets cannot be copied: " + failure.Text(err)
	case from[name].members:
		return mirrors.GroupRunning, ""
	case lacks:
		return mirrors.GroupWaiting, cmp.Or(held(toHome), "its latest offsets are about to be copied")
	}
	return mirrors.GroupReady, ""
}

// Failing returns the groups whose latest offsets could not be read or copied.
func (m *Mover) Failing() map[string]error {
	failing := maps.Clone(m.failures)
	maps.DeleteFunc(failing, func(_ string, err error) bool { return err == nil })
	return failing
}
