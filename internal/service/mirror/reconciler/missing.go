package reconciler

import (
	"context"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/service/mirror/layout"
	"github.com/klamm/klamm/internal/service/mirror/setup"
)

// usersInterval is the pause between two comparisons of the clusters' users.
const usersInterval = 10 * time.Second

// missing is what a failover would lack besides records and offsets. It stays as it is while the source does not answer, because
// that is when somebody asks.
type missing struct {
	// ofHome is empty unless topics are reversed.
	ofSource, ofHome uncopied

	users         []string
	usersCompared bool
	// usersDue is when the users are compared again, and usersUnknown why that has last failed, or nil.
	usersDue     time.Time
	usersUnknown *mirrors.Note
}

// uncopied are the topics of one cluster that have no copy in the other.
type uncopied struct {
	included []string
	excluded mirrors.Excluded
}

// findMissing finds the topics that have no copy, and the users that cannot log in where the copies are.
func (r *Reconciler) findMissing(ctx context.Context, v *clusterView) {
	m := &r.missing
	if v.listsSource {
		m.ofSource = v.uncopiedOf(v.source)
	}

	m.ofHome = uncopied{}
	if v.listsHome {
		m.ofHome = v.uncopiedOf(v.home)
	}

	switch reversed, flows := direction(v.topics); {
	case !flows:
		*m = missing{ofSource: m.ofSource, ofHome: m.ofHome}
	case !time.Now().Before(m.usersDue):
		r.findMissingUsers(ctx, v, reversed)
	}
}

func (v *clusterView) uncopiedOf(cluster *layout.Layout) uncopied {
	var included, excluded []string
	for name, t := range cluster.Topics {
		switch {
		case v.topics[name] != nil || t.Internal || t.Missing():
		case v.definition.CopiesTopic(name):
			included = append(included, name)
		case v.definition.ExcludesTopic(name):
			excluded = append(excluded, name)
		}
	}

	slices.Sort(included)
	slices.Sort(excluded)
	return uncopied{included, mirrors.NewExcluded(excluded)}
}

func (r *Reconciler) findMissingUsers(ctx context.Context, v *clusterView, reversed bool) {
	ctx, cancel := context.WithTimeout(ctx, layout.Timeout)
	defer cancel()

	m := &r.missing
	users, unknown := v.link(reversed, true).MissingUsers(ctx)

	m.usersUnknown = unknown
	m.usersDue = time.Now().Add(refusedInterval)
	if unknown != nil {
		return
	}

	// A standby copies new users before the status can name them. The next copy of the settings says why that has failed.
	if r.Definition.Standby && !v.paused && len(users) > 0 && !slices.Equal(users, m.users) {
		r.syncCluster(ctx, v)
		r.hasNewUsers.Store(true)
	}

	m.usersDue = time.Now().Add(usersInterval)
	m.setUsers(users)
	m.usersCompared = true
}

// forgetPresentUsers drops the missing users that have been copied or added since the comparison. It asks only the cluster with
// the copies, so it also works once the other is lost.
func (r *Reconciler) forgetPresentUsers(ctx context.Context) {
	if len(r.missing.users) == 0 {
		return
	}

	copies := r.Home
	topics, _ := r.topics()
	if reversed, _ := direction(topics); reversed {
		if r.latest == nil {
			return
		}
		copies = r.latest.source.Client
	}

	ctx, cancel := context.WithTimeout(ctx, layout.Timeout)
	defer cancel()

	if users, unknown := setup.AbsentUsers(ctx, copies, r.missing.users); unknown == nil {
		r.missing.setUsers(users)
	}
}

func (m *missing) setUsers(users []string) {
	m.users = append([]string(nil), users...) // nil if empty, as in a stored status
}

// notes says what to do about missing users. A standby has its own note if it cannot copy them, and nobody should add them there,
// because it stops following a user who has a password of their own.
func (m *missing) notes(standby bool) (notes []mirrors.Note) {
	if m.usersUnknown != nil {
		notes = append(notes, *m.usersUnknown)
	}
	if len(m.users) == 0 || standby {
		return notes
	}

	return append(notes, mirrors.Note{
		Kind: "user",
		What: "passwords are not copied, so " + humanize.Count(len(m.users), "user") + " cannot log in after a failover",
		Try:  "klamm user add " + humanize.Quote(m.users[0]) + " in the cluster that has the copies",
	})
}
