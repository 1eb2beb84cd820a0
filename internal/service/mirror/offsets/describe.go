package offsets

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
)

// maxRunningAge is how old the copied offsets of a group with members may be before it counts as waiting. In a mirror that keeps
// up, they are at most two polls old.
const maxRunningAge = 20 * time.Second

// Held returns why the offsets of a group are not applied in a direction now, or "".
type Held func(group string, toHome bool) string

// Describe says for each group of the latest reading whether it can move, and how old its copied offsets are.
func (m *Mover) Describe(translate Translate, held Held) (groups []mirrors.GroupDescription) {
	r := m.latest
	if r == nil {
		return nil
	}

	var records map[string]*mirrors.Group
	m.Handle.View(func(stored *mirrors.Stored) { records = maps.Clone(stored.Groups) })
	maps.DeleteFunc(m.failures, func(name string, _ error) bool { return r.types[name] == "" })

	for _, name := range slices.Sorted(maps.Keys(r.types)) {
		source, home := r.source[name], r.home[name]
		topics := topicsOf(source, home)
		if len(topics) == 0 && source.err == nil {
			m.noteCopied(name, r)
			continue
		}

		g := mirrors.GroupDescription{Name: name, Type: r.types[name], Topics: append([]string{}, topics...)}
		g.Reversed = r.follows(records[name], false)
		if g.Reversed || r.follows(records[name], true) {
			m.describeFollowing(&g, translate, held)
		} else {
			m.describeMoved(&g, records[name])
		}

		if source.members && home.members {
			g.State, g.Reason = mirrors.GroupSplit, "it has members in both clusters, which process the same records"
		}
		groups = append(groups, g)
	}
	return groups
}

// describeMoved describes a group that is left alone.
func (m *Mover) describeMoved(g *mirrors.GroupDescription, record *mirrors.Group) {
	g.State = mirrors.GroupMoved
	if !m.latest.returned(g.Name, record) {
		m.noteCopied(g.Name, m.latest)
		g.Repeats = new(int64)
		return
	}

	g.Reason = "it has run here, and now runs in the source again, whose offsets are no longer copied"
	g.AsOf = m.AsOf[g.Name]
	g.Missing = true
}

// describeFollowing describes a group whose offsets are copied.
func (m *Mover) describeFollowing(g *mirrors.GroupDescription, translate Translate, held Held) {
	r, toHome := m.latest, !g.Reversed
	froms, tos := r.sides(toHome)
	from, to := froms[g.Name], tos[g.Name]

	wanted, err := from.translated(translate, toHome)
	lacking := to.lacking(wanted)
	err = cmp.Or(err, to.err)

	if err == nil {
		g.Repeats = new(to.distance(lacking))
		g.Missing = len(lacking) > 0 && len(to.offsets) == 0
	}
	if err == nil && len(lacking) == 0 {
		m.noteCopied(g.Name, r)
	} else {
		g.AsOf = m.AsOf[g.Name]
		err = cmp.Or(err, m.failures[g.Name])
	}

	g.State = mirrors.GroupWaiting
	switch {
	case to.members:
		g.Reason = "it has members in the other cluster"
	case err != nil:
		g.Reason = "its offsets cannot be copied: " + failure.Text(err)
	case from.members && r.at.Sub(m.AsOf[g.Name]) <= maxRunningAge:
		g.State = mirrors.GroupRunning
	case len(lacking) > 0:
		g.Reason = cmp.Or(held(g.Name, toHome), "its latest offsets are about to be copied")
	default:
		g.State = mirrors.GroupReady
	}
}

// distance returns by how many offsets a cluster is behind some commits. Without an offset, a group may begin at the start.
func (p *presence) distance(wanted commits) (offsets int64) {
	for _, c := range wanted {
		has, _ := p.offsets.find(c)
		offsets += max(c.Offset-has.Offset, 0)
	}
	return offsets
}

// Failing returns the groups whose latest offsets could not be read or copied.
func (m *Mover) Failing() map[string]error {
	failing := maps.Clone(m.failures)
	maps.DeleteFunc(failing, func(_ string, err error) bool { return err == nil })
	return failing
}
