package setup

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/team"
)

// SyncCluster copies the configurations of the included groups, quotas, schemas and ACLs. It sets the keys of groups and quotas
// that differ, and removes none, because it cannot tell them from the operator's own.
//
// created are the ACLs that the mirror has created. remember stores a new list before they are created, and after they are
// removed. Only such an ACL is ever removed, and only when the source's list lacks it.
func (l Link) SyncCluster(
	ctx context.Context, d *mirrors.Definition, registries Registries, created []acl.Entry, remember func([]acl.Entry) error,
) []mirrors.Note {
	c := l.readCluster(ctx, d, len(created) > 0)
	c.copySettings(ctx, false)
	if inTopic, err := l.copiesSchemasTopic(ctx, d, registries); err != nil {
		c.fail(kindSchema, "", failure.Wrap(err, "could not find out whether %s has the topic %s", source, schemasTopic))
	} else if !inTopic {
		c.notes = append(c.notes, registries.copy(ctx, l.To.Now())...)
	}

	// ACLs come last, as they may take rights away from this client.
	c.copyACLs(ctx, created, remember)
	return c.notes
}

// clusters is what both clusters have besides topics.
type clusters struct {
	Link
	notes
	definition *mirrors.Definition
	from, to   *reconcile.State
	want       reconcile.Settings
}

// readCluster reads the source, and the same parts of the destination. hasACLs says that the mirror has created some.
func (l Link) readCluster(ctx context.Context, d *mirrors.Definition, hasACLs bool) *clusters {
	c := &clusters{Link: l, definition: d}
	c.from = reconcile.Read(ctx, l.From, reconcile.Scope{Groups: d.CopiesGroup, ACLs: true, Quotas: true})
	c.to = reconcile.Read(ctx, l.To, reconcile.Scope{
		GroupNames: slices.Collect(maps.Keys(c.from.Groups)),
		ACLs:       len(c.from.ACLs) > 0 || hasACLs,
		Quotas:     len(c.from.Quotas) > 0,
	})
	c.want = c.from.For(c.to)
	c.unread(&reconcile.State{Unread: c.noteForeignRights(ctx)}, source)

	lacked := func(u reconcile.Unread) bool {
		if u.Absent() {
			c.noteAbsent(u)
		}
		return u.Absent()
	}
	c.unread(&reconcile.State{Unread: slices.DeleteFunc(slices.Clone(c.to.Unread), lacked)}, destination)
	return c
}

// noteAbsent adds the note for something that the source has, and the destination cannot have.
func (c *clusters) noteAbsent(u reconcile.Unread) {
	switch u.Kind {
	case reconcile.KindACL:
		c.problem(u.Kind, "", "set authorizer.class.name and super.users on all its nodes, and restart them",
			"%s has no authorizer, so it lets everybody do what the ACLs of %s restrict", destination, source)
	case reconcile.KindGroup:
		c.unsupported(u.Kind, u.Name, c.want.Groups[u.Name])
	default:
		c.inform(u.Kind, u.Name, "set them there by hand", "%s is too old for requests about quotas", destination)
	}
}

// copySettings copies groups' configurations and quotas, and returns the changes that have worked.
func (c *clusters) copySettings(ctx context.Context, dry bool) (done []reconcile.Result) {
	changes := reconcile.Compare(reconcile.Settings{Groups: c.want.Groups, Quotas: c.want.Quotas}, c.to, nil)
	options := reconcile.Options{DryRun: dry, Optional: func(string) bool { return true }}

	for _, r := range reconcile.Apply(ctx, c.To, changes, options) {
		c.unsupported(r.Kind, r.Name, r.Refused)
		if r.Err != nil {
			c.noteRefusal(r)
			continue
		}

		done = append(done, r)
		if replaced := r.Old.Without(func(key string) bool { return r.Set[key] == "" }); len(replaced) > 0 {
			c.inform(r.Kind, r.Name, "change it in the source, because the mirror replaces a value that differs",
				"the source's %s replaces %s in %s", r.Set, replaced, destination)
		}
	}

	c.noteThrottle()
	return done
}

func (c *clusters) noteRefusal(r reconcile.Result) {
	if _, isTeam := r.Set[team.KeyVersion]; isTeam && !c.Keeps {
		c.inform(r.Kind, r.Name, "klamm quota set in the destination",
			"%s has no teams, so this one has no limits there", destination)
		return
	}
	c.fail(r.Kind, r.Name, r.Failure(destination))
}

// throttlingKeys are the quotas that slow the mirror down.
var throttlingKeys = []string{"producer_byte_rate", "request_percentage", "controller_mutation_rate", team.KeyProduce}

// noteThrottle names the source's quotas that apply to the mirror's own client in the destination.
func (c *clusters) noteThrottle() {
	user := c.To.Config.User()
	clientID, _ := c.To.OptValue(kgo.ClientID).(string)

	for _, key := range throttlingKeys {
		// The source's quota replaces the destination's of the same entity, so it comes first.
		best, bestRank := -1, 0
		all := slices.Concat(c.want.Quotas, c.to.Quotas)
		for i, q := range all {
			if _, limits := q.Limits[key]; limits && precedence(q, user, clientID) > bestRank {
				best, bestRank = i, precedence(q, user, clientID)
			}
		}

		if best >= 0 && best < len(c.want.Quotas) {
			c.inform(reconcile.KindQuota, all[best].Name(),
				"give the mirror a quota of its own in the destination: klamm quota set --user USER --client-id "+clientID,
				"%s=%s also limits the mirror itself in %s", key, all[best].Values()[key], destination)
		}
	}
}

// precedence returns 0 if a quota does not apply to a client. Among those that do, the one with the highest number wins.
func precedence(q reconcile.Quota, user, clientID string) (rank int) {
	for _, part := range q.Entity {
		name, weight := clientID, 1
		switch part.Type {
		case "user":
			name, weight = user, 3
		case "ip":
			return 0
		}

		switch {
		case part.Name == nil:
			rank += weight
		case *part.Name == name:
			rank += 2 * weight
		default:
			return 0
		}
	}
	return rank
}
