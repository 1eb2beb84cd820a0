package setup

import (
	"context"
	"slices"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/security/acl"
)

// copyACLs creates the source's ACLs, and removes those among created that it has revoked.
func (c *clusters) copyACLs(ctx context.Context, created []acl.Entry, remember func([]acl.Entry) error) {
	if !c.knowsACLs() {
		return
	}
	changes := c.planACLs(ctx, created)

	// The list comes first: an ACL that nobody remembers would stay for ever.
	ours := setOf(created)
	list := slices.Clone(created)
	for _, change := range changes {
		if change.Action == reconcile.Create && !ours[change.ACL] {
			list = append(list, change.ACL)
		}
	}
	if len(list) > len(created) && !c.store(remember, list) {
		list = created
		changes = slices.DeleteFunc(changes, func(change reconcile.Change) bool { return change.Action == reconcile.Create })
	}

	present := setOf(c.to.ACLs)
	var refused []reconcile.Result
	for _, r := range reconcile.Apply(ctx, c.To, changes, reconcile.Options{}) {
		switch {
		case r.Err != nil:
			refused = append(refused, r)
		case r.Action == reconcile.Remove:
			delete(present, r.ACL)
		case ours[r.ACL]:
			c.inform(r.Kind, r.Name, "revoke it in the source instead",
				"it was missing in %s, and the mirror has created it again",
				destination)
		}
	}
	c.noteRefusedACLs(refused)

	wanted := setOf(c.want.ACLs)
	left := slices.DeleteFunc(slices.Clone(list), func(e acl.Entry) bool { return !wanted[e] && !present[e] })
	if len(left) < len(list) {
		c.store(remember, left)
	}
}

// knowsACLs reports whether both lists were read. A source that hides its list has not revoked anything.
func (c *clusters) knowsACLs() bool {
	return c.from.Failed(reconcile.KindACL) == nil && c.to.Failed(reconcile.KindACL) == nil
}

// planACLs returns the changes that leave the mirror its own rights.
func (c *clusters) planACLs(ctx context.Context, created []acl.Entry) []reconcile.Change {
	ours := setOf(created)
	prune := &reconcile.Prune{ACL: func(e acl.Entry) bool { return ours[e] }}
	changes := reconcile.Compare(reconcile.Settings{ACLs: c.want.ACLs}, c.to, prune)

	// Two mirrors would give each other back whatever is revoked in one cluster.
	creates := func(change reconcile.Change) bool { return change.Action == reconcile.Create }
	if slices.ContainsFunc(changes, creates) && c.isMirroredBack(ctx) {
		c.inform(reconcile.KindACL, "", "grant and revoke rights in both clusters",
			"the source mirrors this cluster too, so its ACLs are not copied")
		changes = slices.DeleteFunc(changes, creates)
	}

	if len(changes) == 0 {
		return nil
	}
	return c.withoutLockout(ctx, changes)
}

// isMirroredBack reports whether another mirror copies a topic of the destination to the source.
func (l Link) isMirroredBack(ctx context.Context) bool {
	p := l.readTopics(ctx, func(string) bool { return true })
	for name, t := range p.to.Topics {
		reversed := mirroring.Name(p.from.Topics[name].Configs) == l.Name && len(sourceIDs(t)) > 0
		if p.isOriginal(name) && !reversed {
			return true
		}
	}
	return false
}

func (c *clusters) store(remember func([]acl.Entry) error, list []acl.Entry) bool {
	err := remember(list)
	if err != nil {
		c.fail(reconcile.KindACL, "", failure.Wrap(err, "could not store which ACLs the mirror has created"))
	}
	return err == nil
}

// noteRefusedACLs adds one note for all, as they usually share their cause.
func (c *clusters) noteRefusedACLs(refused []reconcile.Result) {
	if len(refused) == 0 {
		return
	}

	f := refused[0].Failure(destination)
	if len(refused) > 1 {
		f.What += " (and " + humanize.Count(len(refused)-1, "other") + ")"
	}
	if f.Code == failure.CodeAuth {
		f.Try = "grant the mirror's user alter on the cluster in " + destination
	}
	c.fail(reconcile.KindACL, refused[0].Name, f)
}

func setOf[T comparable](entries []T) map[T]bool {
	set := make(map[T]bool, len(entries))
	for _, e := range entries {
		set[e] = true
	}
	return set
}
