package mirrors

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/statelog"
)

// A mirror runs in one cluster, its home. After a reversal the copies are in the source, and losing the home would leave them
// read-only. So the home keeps a counterpart in the source's StateTopic: a mirror with the same name, which has the reversed
// topics as if they came from the home. It copies nothing, and its only step is a failover.
//
// The home writes the counterpart's topics without a Command, and a failover gives them one. That tells the home to adopt
// the failover, instead of overwriting the record.

// ErrNameTaken says that the source has a mirror with the name that a counterpart needs.
var ErrNameTaken = errors.New("it has another mirror with this name")

// Counterpart is what the home wants the source to have.
type Counterpart struct {
	name   string
	mirror Mirror
	topics map[string]*Topic
	status *Status
}

// CounterpartOf returns the counterpart of a mirror. homeCluster is the id of the cluster that runs it.
func CounterpartOf(m *Stored, homeCluster string) Counterpart {
	c := Counterpart{
		name:   m.Name,
		mirror: Mirror{ID: m.Mirror.ID, Created: m.Mirror.Created, SourceCluster: homeCluster, Counterpart: true},
		topics: map[string]*Topic{},
	}

	stopped := m.Stopped()
	for name, t := range m.Topics {
		if seen := t.seenFromSource(stopped[name]); seen != nil {
			c.topics[name] = seen
		}
	}

	if len(c.topics) > 0 {
		c.status = c.narrow(m.Status())
	}

	if c.status != nil { // the counterpart does not know the topics that were never reversed
		stranded := topicsWhere(m, func(t *Topic) bool { return t.Phase == Promoted && !t.Reversed })
		c.status.MissingTopics = append(c.status.MissingTopics, stranded...)
	}
	return c
}

// IsEmpty reports whether the source has no copies, and so needs no counterpart.
func (c Counterpart) IsEmpty() bool { return len(c.topics) == 0 }

// seenFromSource returns a topic's record in the counterpart, or nil unless the source has its copy or is about to. A record
// is there before the reversal locks the topic, so that no moment leaves the source with a read-only topic and no failover.
func (t *Topic) seenFromSource(stopped bool) *Topic {
	seen := &Topic{Phase: Copying, Round: t.Round, SourceID: t.HomeID, HomeID: t.SourceID}
	inSource := t.Reversed

	switch {
	case t.Phase == Reversing || t.Phase == Resyncing:
		seen.Round++
		inSource = t.Reversed != (t.Cut != nil)
	case t.Phase == Promoted:
		seen.Phase = Promoted
		seen.Cut = t.Cut
	case stopped:
		seen.Stop = "it has stopped; the cluster that runs the mirror knows why"
	}

	if !inSource || t.Producer != nil {
		return nil
	}
	return seen
}

// narrow returns the part of the home's status that is about the counterpart. The status may be nil.
func (c Counterpart) narrow(s *Status) *Status {
	if s == nil {
		return nil
	}

	maps.DeleteFunc(s.Topics, func(name string, _ TopicStatus) bool { return c.topics[name] == nil })

	s.Groups = slices.DeleteFunc(s.Groups, func(g GroupDescription) bool { return !g.Reversed })
	for i := range s.Groups {
		s.Groups[i].Reversed = false
	}

	s.MissingTopics = s.SourceLacks
	s.SourceLacks = nil
	s.ExcludedTopics = s.HomeExcluded
	s.HomeExcluded = Excluded{}

	// The notes speak from the home's side, and their remedies work only there.
	s.Notes = nil
	if s.Problem != nil {
		s.Problem = &Note{What: "the cluster that runs the mirror cannot copy to this one", Problem: s.Problem.Problem}
	}
	return s
}

// Takeovers returns the counterpart's topics that have failed over, or are failing over, without the home. s is the source's,
// and l the home's.
func (s *Store) Takeovers(ctx context.Context, l Handle) (taken map[string]*Topic, err error) {
	err = s.view(ctx, func() error {
		taken = s.takeovers(l)
		return nil
	})
	return taken, err
}

// HasTakeovers is Takeovers for what the store has read so far, which is at most a second old.
func (s *Store) HasTakeovers(l Handle) (found bool) {
	s.log.View(func() { found = len(s.takeovers(l)) > 0 })
	return found
}

func (s *Store) takeovers(l Handle) map[string]*Topic {
	m := s.state.Mirror(l.Name)
	if m == nil || m.Mirror.ID != l.ID {
		return nil
	}

	return m.takeovers()
}

func (m *Stored) takeovers() map[string]*Topic {
	taken := map[string]*Topic{}
	for name, t := range m.Topics {
		if m.Mirror.Counterpart && t.Command != "" {
			taken[name] = t
		}
	}
	return taken
}

// Adopting returns the home's record of a topic after a takeover that has its cut. It returns t if that knows of the takeover
// already, or has gone on to a later round.
func (t *Topic) Adopting(taken *Topic) *Topic {
	if t.knows(taken) {
		return t
	}

	// A round that had not begun yet has not checked that both topics end with the same records.
	cut := *taken.Cut
	cut.Diverged = cut.Diverged || taken.Round != t.Round

	return &Topic{
		Phase:     Promoted,
		Reversed:  true,
		Round:     taken.Round,
		SourceID:  t.SourceID,
		HomeID:    t.HomeID,
		FormerIDs: t.FormerIDs,
		Cut:       &cut,
	}
}

func (t *Topic) knows(taken *Topic) bool {
	return t.Round > taken.Round || t.Round == taken.Round && t.Cut != nil
}

// PutCounterpart gives the source the counterpart that want derives from the home's records, or deletes it if that is empty.
// s is the source's, and l the home's. It returns that counterpart, or ErrGone.
func (s *Store) PutCounterpart(ctx context.Context, l Handle, want func(*Stored) Counterpart) (c Counterpart, err error) {
	derive := func(m *Stored) { c = want(m) }
	l.View(derive)
	if c.name == "" {
		return c, ErrGone
	}

	for {
		// Most calls change nothing, and then need neither the home's brokers nor a transaction.
		var records []statelog.Record
		var revision int64
		err = s.view(ctx, func() (err error) {
			revision = s.log.Revision()
			records, err = c.changes(s.state.Mirror(c.name))
			return err
		})
		if err != nil || len(records) == 0 {
			return c, err
		}

		// An instance that was frozen has old records of the home, and would delete topics and their cut that another one
		// has added since. So the home is read after the source, and the write needs the source to be unchanged since then.
		// Each write thus follows from records of the home that are at least as new as those behind the write before it.
		if err := l.Read(ctx, derive); err != nil {
			return c, err
		}

		changed := false
		err = s.update(ctx, func() ([]statelog.Record, error) {
			changed = s.log.Revision() != revision
			if changed {
				return nil, nil
			}
			return c.changes(s.state.Mirror(c.name))
		})
		if err != nil || !changed {
			return c, err
		}
	}
}

// changes returns the records that turn what the source has, which may be nil, into c.
func (c Counterpart) changes(m *Stored) (records []statelog.Record, err error) {
	isOurs := m != nil && m.Mirror.Counterpart && m.Mirror.SourceCluster == c.mirror.SourceCluster && !m.Unreadable()
	switch {
	case c.IsEmpty() && isOurs:
		return m.drop(), nil
	case c.IsEmpty():
		return nil, nil
	case m != nil && !isOurs:
		return nil, ErrNameTaken
	case m == nil:
		m = newStored(c.name)
	case m.Mirror.ID != c.mirror.ID: // the home has deleted that mirror
		records = m.drop()
		m = newStored(c.name)
	}

	for name := range m.Topics {
		if c.topics[name] == nil {
			records = append(records, m.PutTopic(name, nil))
		}
		if c.topics[name] == nil && m.CutTopics[name] != nil { // a new topic with this name begins in the same round
			records = append(records, m.PutCutTopic(name, nil))
		}
	}

	for name, want := range c.topics {
		has := m.Topics[name]

		// A failover may have begun since the home has last looked. Its record stays until the home has adopted it, because
		// the home would otherwise take the writable topic for a mistake, and lock it again.
		isUnadopted := has != nil && has.Command != "" && has.Round >= want.Round && want.Phase != Promoted
		if !isUnadopted && !reflect.DeepEqual(has, want) {
			records = append(records, m.PutTopic(name, want))
		}
	}

	if c.status != nil {
		if status := m.PutStatus(c.status); !slices.Equal(status.Value, m.status) {
			records = append(records, status)
		}
	}
	if !reflect.DeepEqual(m.Mirror, &c.mirror) {
		records = append(records, m.PutMirror(&c.mirror))
	}
	return records, nil
}

// refuseCounterpart returns an error if a mirror is a counterpart.
func (m *Stored) refuseCounterpart() error {
	if !m.Mirror.Counterpart {
		return nil
	}

	try := "run the command against that cluster; if it is lost, klamm mirror failover " + m.Name
	return refuse(try, "mirror %s runs in cluster %s, and this cluster can only fail over", m.Name, m.Mirror.SourceCluster)
}

// checkAdopted refuses to remove a counterpart whose takeovers the home has yet to learn of.
func (m *Stored) checkAdopted() error {
	if len(m.takeovers()) == 0 {
		return nil
	}

	try := "wait until that cluster runs again; if it never will, klamm mirror delete " + m.Name + " --force"
	return refuse(try, "cluster %s has not learned of the failover of mirror %s, and without it would make the topics "+
		"read-only again", m.Mirror.SourceCluster, m.Name)
}

// findHoldOfCounterpart is findHold for a mirror that runs in the other cluster. It also names that cluster as the source.
func (d *describer) findHoldOfCounterpart() {
	d.Source = "cluster " + d.SourceCluster
	d.Config = map[string]string{}

	copies := topicsWhere(d.stored, func(t *Topic) bool { return t.Phase != Promoted })
	quiet := d.now.Sub(cmp.Or(d.status.At, d.Created))
	try := "klamm mirror describe " + d.Name + " in that cluster; if it is lost, klamm mirror failover " + d.Name

	switch {
	case len(copies) == 0:
	case quiet > silence:
		reason := "the cluster that runs the mirror has not reported for " + humanize.Duration(quiet.Round(time.Second))
		d.hold(StateWaiting, reason, try, true)
	case d.status.Problem != nil:
		d.hold(StateWaiting, d.status.Problem.What, try, d.status.Problem.Problem)
	}
}
