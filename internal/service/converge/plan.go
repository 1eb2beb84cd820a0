// Package converge makes a cluster match a manifest, and exports a cluster as one. It stores nothing: each plan compares
// the manifest with the cluster, so the next one continues an interrupted run. It is not part of package client because
// it needs connectclient.
package converge

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/impact"
	"github.com/klamm/klamm/internal/client/manifest"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/client/schedules"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/client/teams"
	"github.com/klamm/klamm/internal/client/users"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/service/connectclient"
	"github.com/klamm/klamm/internal/service/tables"
)

// Cluster is a cluster with its services.
type Cluster struct {
	Client *client.Client
	// Registry and Worker may be nil if a manifest does not use them.
	Registry *subjects.Registry
	Worker   *connectclient.Client
	// SQLServer is the URL at which a team finds out about its views, or "".
	SQLServer string
	// Tables completes the tables of a manifest. Its Cluster and Worker need not be set.
	Tables tables.Planner
}

// Options say what a plan includes.
type Options struct {
	// Prune has the prefixes of the names to delete unless the manifest has them.
	Prune Prefixes
	// Revoke deletes the rights that the manifest does not have, of the principals that it names.
	Revoke bool
	// RewriteSecrets sets the secrets that cannot be compared.
	RewriteSecrets bool
	// CompareOnly does not ask whether the cluster would accept the changes, which needs the right to make them.
	CompareOnly bool
}

// The actions of a Change.
const (
	Create = "create"
	Update = "change"
	Delete = "delete"
)

// Change is the difference in one object. It has no secrets.
type Change struct {
	Action  string   `json:"action"`
	Kind    string   `json:"kind"`
	Name    string   `json:"name"`
	Details []string `json:"details"`
	// Loss says what the change deletes. Unless it is empty, the user has to confirm the name in Confirm.
	Loss    string `json:"loss"`
	Confirm string `json:"confirm"`
	Done    bool   `json:"done"`

	steps     int        // that have yet to run
	connector *connector // of a connector or a table, and otherwise nil
}

// Plan is the difference between a manifest and a cluster.
type Plan struct {
	// Changes are in the order in which they begin.
	Changes []*Change
	// Warnings say what the plan leaves different, or cannot compare.
	Warnings []string

	steps []step
}

// step is a part of some changes. run returns nil or an error for each.
type step struct {
	changes []*Change
	run     func(context.Context) []error
}

// planner is one call of NewPlan.
type planner struct {
	Plan
	Cluster
	Options

	files    *manifest.Manifest
	want     reconcile.Settings // including the parts of queues
	queueOf  map[string]string  // by the topics that only a queue declares
	problems []string

	state *reconcile.State
	teams teams.Status // zero if the cluster has none, or does not show them
	users users.Users
	self  string // the client's user, if it is known

	// schedules has the present ones of each queue that declares its schedules.
	schedules map[string]map[string]schedules.Definition

	teamsHidden error // the refusal, if the client may not list the teams

	pointsRetention string       // see readPointsRetention
	jobs            *impact.Jobs // see findJobs

	shared       map[[2]string]*Change // see changeOf
	usedSubjects map[string]bool       // by declared ones
	ownLogin     func()                // plans the change of the client's own password
}

// NewPlan compares a manifest with a cluster, and checks that the cluster would accept the changes. It changes nothing.
func NewPlan(ctx context.Context, c Cluster, files *manifest.Manifest, o Options) (*Plan, error) {
	p := &planner{Cluster: c, Options: o, files: files, shared: map[[2]string]*Change{}, ownLogin: func() {}}

	// Limits come before the topics that they apply to. Nobody gets a right or a login before the denials exist.
	// Connectors start when all that they need exists, and nothing is deleted unless all else has succeeded.
	for _, part := range []func(context.Context) error{
		p.expandQueues,
		p.read,
		p.completeQueues,
		p.readPointsRetention,
		p.planTeamLimits,
		p.planSettings,
		p.planReplicas,
		p.planTeamRights,
		p.planUsers,
		p.planSchemas,
		p.planSchedules,
		p.planConnectors,
		p.planPruning,
		p.addImpacts,
		p.checkRights,
	} {
		if err := part(ctx); err != nil {
			return nil, err
		}
	}

	p.ownLogin() // after which this client cannot connect again
	return &p.Plan, manifest.Refusal(p.problems)
}

// Apply makes the changes, and marks them as Done. It stops after a step with failures, because later ones may need it.
func (p *Plan) Apply(ctx context.Context) (fails []*failure.Error) {
	for _, s := range p.steps {
		for i, err := range s.run(ctx) {
			if err != nil {
				fails = append(fails, failure.From(err))
				continue
			}

			s.changes[i].steps--
			s.changes[i].Done = s.changes[i].steps == 0
		}

		if len(fails) > 0 {
			break
		}
	}
	return fails
}

// Await waits until a cluster shows what Apply has done, since brokers learn of a change after they have confirmed it.
// It returns the changes that are still needed after the client's timeout.
func Await(ctx context.Context, c Cluster, files *manifest.Manifest, o Options) ([]*Change, error) {
	waiting, cancel := context.WithTimeout(ctx, c.Client.Timeout)
	defer cancel()

	delays := backoff.New(50*time.Millisecond, 2*time.Second)
	for {
		plan, err := NewPlan(ctx, c, files, Options{Prune: o.Prune, Revoke: o.Revoke, CompareOnly: true})
		if err == nil && len(plan.Changes) == 0 {
			return nil, nil
		}
		if isCode(err, failure.CodeAuth) || !delays.Wait(waiting) {
			return client.Deref(plan).Changes, err
		}
	}
}

// changeOf returns the change of an object that takes several steps. It is in the plan once it has one.
func (p *planner) changeOf(kind, name string) *Change {
	key := [2]string{kind, name}
	if p.shared[key] == nil {
		p.shared[key] = &Change{Action: Update, Kind: kind, Name: name}
	}
	return p.shared[key]
}

// add adds a step of one change.
func (p *planner) add(c *Change, run func(context.Context) error) {
	p.addAll([]*Change{c}, func(ctx context.Context) []error { return []error{run(ctx)} })
}

func (p *planner) addAll(changes []*Change, run func(context.Context) []error) {
	for _, c := range changes {
		if c.steps == 0 {
			p.Changes = append(p.Changes, c)
		}
		c.Details = append([]string{}, c.Details...) // never null in JSON
		c.steps++
	}

	if len(changes) > 0 {
		p.steps = append(p.steps, step{changes, run})
	}
}

func (p *planner) refuse(at manifest.Place, format string, args ...any) {
	p.problems = append(p.problems, at.Sprintf(format, args...))
}

// check reports a failure with its remedy, and returns whether there is none.
func (p *planner) check(at manifest.Place, err error) bool {
	if err == nil {
		return true
	}

	if try := failure.From(err).Try; try != "" {
		err = fmt.Errorf("%w; try: %s", err, try)
	}
	p.refuse(at, "%v", err)
	return false
}

func (p *planner) warn(format string, args ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...))
}

// differences describes the keys that differ.
func differences(old, next reconcile.Values) (details []string) {
	for _, key := range next.Keys() {
		if was, ok := old[key]; !ok {
			details = append(details, key+": "+next[key])
		} else if was != next[key] {
			details = append(details, key+": "+was+" -> "+next[key])
		}
	}

	for _, key := range old.Keys() {
		if !has(next, key) {
			details = append(details, key+": "+old[key]+" -> (not set)")
		}
	}
	return details
}

func has[T any](m map[string]T, key string) bool {
	_, ok := m[key]
	return ok
}

func sortedKeys[T any](m map[string]T) []string { return slices.Sorted(maps.Keys(m)) }
