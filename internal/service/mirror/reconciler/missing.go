package reconciler

import (
	"context"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

// usersInterval is the pause between two comparisons of the clusters' users.
const usersInterval = 10 * time.Second

// missing is what a failover would lack besides records and offsets. It stays as it is while the source does not answer, because
// that is when somebody asks.
type missing struct {
	topics, users []string
	excluded      mirrors.Excluded
	usersCompared bool
	// usersDue is when the users are compared again, and usersUnknown why that has last failed, or nil.
	usersDue     time.Time
	usersUnknown *mirrors.Note
}

// findMissing finds the topics that have no copy, and the users that cannot log in where the copies are.
func (r *Reconciler) findMissing(ctx context.Context, v *clusterView) {
	m := &r.missing
	if v.listsSource {
		m.findTopics(v)
	}

	flowing := where(v.topics, (*mirrors.Topic).Flows)
	if len(v.topics) > 0 && len(flowing) == 0 {
		*m = missing{topics: m.topics, excluded: m.excluded}
		return
	}
	if time.Now().Before(m.usersDue) {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, layout.Timeout)
	defer cancel()

	forward := len(flowing) == 0 || slices.ContainsFunc(flowing, func(name string) bool { return !v.topics[name].Reversed })
	users, unknown := v.link(!forward, true).MissingUsers(ctx)

	m.usersUnknown = unknown
	m.usersDue = time.Now().Add(refusedInterval)
	if unknown != nil {
		return
	}

	m.usersDue = time.Now().Add(usersInterval)
	if r.Definition.Standby && len(users) > 0 && !slices.Equal(users, m.users) {
		r.hasNewUsers.Store(true)
		m.usersDue = time.Time{} // the next poll finds them copied
	}

	m.users = append([]string(nil), users...) // nil if empty, as in a stored status
	m.usersCompared = true
}

func (m *missing) findTopics(v *clusterView) {
	m.topics = nil
	var excluded []string
	for name, t := range v.source.Topics {
		switch {
		case v.topics[name] != nil || t.Internal || t.Missing():
		case v.definition.CopiesTopic(name):
			m.topics = append(m.topics, name)
		case v.definition.ExcludesTopic(name):
			excluded = append(excluded, name)
		}
	}
	slices.Sort(m.topics)
	slices.Sort(excluded)
	m.excluded = mirrors.NewExcluded(excluded)
}

// notes says what to do about missing users.
func (m *missing) notes() (notes []mirrors.Note) {
	if m.usersUnknown != nil {
		notes = append(notes, *m.usersUnknown)
	}
	if len(m.users) == 0 {
		return notes
	}

	return append(notes, mirrors.Note{
		Kind: "user",
		What: "passwords are not copied, so " + humanize.Count(len(m.users), "user") + " cannot log in after a failover",
		Try:  "klamm user add " + humanize.Quote(m.users[0]) + " in the cluster that has the copies",
	})
}
