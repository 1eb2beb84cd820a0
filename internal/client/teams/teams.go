// Package teams creates, describes, alters and deletes teams. A team is a user with ACLs on a prefix and quotas that hold its
// limits, so each step is one of Kafka's ordinary requests.
package teams

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/quotas"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/security/team"
)

// Status is what a cluster says about its teams.
type Status struct{ team.Status }

// Ask returns all teams that the client may see: a team that is no operator sees only itself.
func Ask(ctx context.Context, cl *client.Client) (Status, error) {
	q := kmsg.NewPtrDescribeClientQuotasRequest()
	q.Strict = true // matches nothing where the tag is unknown
	q.UnknownTags.Set(tagged.Teams, nil)
	a, err := client.Checked(q.RequestWith(ctx, cl))
	if err != nil {
		return Status{}, failure.Wrap(err, "could not list the teams")
	}

	var data []byte
	a.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == tagged.Teams {
			data = value
		}
	})
	if data == nil {
		return Status{}, &failure.Error{
			Code: failure.CodeNotHere,
			What: "this cluster does not support teams",
			Why:  "the broker is Apache Kafka, or a release of Klamm that does not enforce limits for the whole cluster",
			Try: "on Klamm, upgrade all nodes and run klamm cluster upgrade; on Kafka, use klamm user add, klamm acl " +
				"grant and klamm quota set",
		}
	}

	var s Status
	if err := json.Unmarshal(data, &s.Status); err != nil {
		return Status{}, failure.Wrap(err, "could not read the broker's list of teams")
	}
	return s, nil
}

// Names returns the names of the teams.
func (s Status) Names() []string {
	return client.Map(s.Teams, func(d team.Description) string { return d.Name })
}

// Find returns the team with a name.
func (s Status) Find(name string) (team.Description, *failure.Error) {
	if i := slices.Index(s.Names(), name); i >= 0 {
		return s.Teams[i], nil
	}
	if s.Cluster == nil {
		return team.Description{}, &failure.Error{
			Code: failure.CodeAuth,
			What: "could not describe team " + name,
			Why:  "a team sees only itself; others need the right describe-configs on the cluster",
		}
	}
	return team.Description{}, failure.Missing("team", name, "klamm team list", s.Names())
}

// CheckOperator returns an error if the client is only a team, which cannot change teams.
func (s Status) CheckOperator() error {
	if s.Cluster != nil {
		return nil
	}
	return &failure.Error{
		Code: failure.CodeAuth,
		What: "a team cannot create, alter or delete teams",
		Why:  "that needs the rights alter and alter-configs on the cluster",
		Try:  "connect as an operator",
	}
}

// CheckLimits returns an error if limits make no sense in this cluster. old are those that the team has now.
func (s Status) CheckLimits(old, l team.Limits) error {
	if l.Replicas != old.Replicas && l.Replicas > int64(s.Cluster.Brokers) {
		return failure.Invalid("the lowest replication factor is %d and the cluster has %s, so the team could create no "+
			"topic; give at most %d", l.Replicas, humanize.Count(s.Cluster.Brokers, "broker"), s.Cluster.Brokers)
	}
	if l.Compaction && !old.Compaction && l.Retention == 0 {
		return failure.Invalid("a team without a longest retention may use compaction anyway; set a longest retention, " +
			"or leave the exception out")
	}
	return nil
}

// Listener returns the listener with a name on which teams can log in, or the best one if the name is empty.
func (s Status) Listener(name string) (team.Listener, error) {
	listeners := s.Cluster.Listeners
	if len(listeners) == 0 {
		return team.Listener{}, &failure.Error{
			Code: failure.CodeNotHere,
			What: "a team could not log in to this cluster",
			Why:  "no listener has SASL with SCRAM-SHA-512 or SCRAM-SHA-256 in sasl.enabled.mechanisms",
			Try:  "add such a listener, or use --no-login for a team that logs in with a certificate, OAuth or Kerberos",
		}
	}
	if name == "" {
		return listeners[0], nil
	}

	names := client.Map(listeners, func(l team.Listener) string { return l.Name })
	if i := slices.Index(names, name); i >= 0 {
		return listeners[i], nil
	}
	return team.Listener{}, failure.Missing("listener with SCRAM", name, fmt.Sprintf("one of %v", names), names)
}

// Change returns the change of quotas that takes a team from old to next. Nil stands for a team that does not exist. Limits that
// stay are left out, so that a change by somebody else at the same time is kept.
func Change(name string, old, next *team.Limits) quotas.Change {
	var from, to map[string]float64
	if old != nil {
		from = old.Quotas()
	}
	if next != nil {
		to = next.Quotas()
	}

	change := quotas.Change{Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &name}}}
	for _, key := range slices.Sorted(maps.Keys(team.Limits{}.Quotas())) {
		if from[key] != to[key] {
			change.Ops = append(change.Ops, kadm.AlterClientQuotaOp{Key: key, Value: to[key], Remove: to[key] == 0})
		}
	}
	if next == nil {
		change.Ops = append(change.Ops, kadm.AlterClientQuotaOp{Key: team.KeyFull, Remove: true})
	}
	return change
}
