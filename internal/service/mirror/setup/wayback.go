package setup

import (
	"context"
	"slices"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/security/acl"
)

// namedChanges is how many things a note names.
const namedChanges = 10

// CompareWayBack names the topics, ACLs and quotas that clients would find changed if they returned from the home, which is From,
// to the source. created are the ACLs that the mirror has copied from the source.
//
// The notes only inform, because the home may have topics and rights that were never meant for the source.
func (l Link) CompareWayBack(ctx context.Context, d *mirrors.Definition, created []acl.Entry) []mirrors.Note {
	scope := reconcile.Scope{ACLs: true, Quotas: true}
	home, src := reconcile.Read(ctx, l.From, scope), reconcile.Read(ctx, l.To, scope)

	var n notes
	tell := func(kind reconcile.Kind, names []string, try, what string) {
		if len(names) > 0 && home.Failed(kind) == nil && src.Failed(kind) == nil {
			n.inform(mirrors.KindWayBack, "", try, "%s: %s", what, humanize.Some(names, namedChanges, "and more"))
		}
	}

	if !d.Standby { // a standby copies them, or says why it cannot
		tell(reconcile.KindTopic, l.lackingTopics(ctx, d),
			"before clients return, copy those that they need with klamm topic replay",
			"the source lacks topics of this cluster, which are not copied back")
	}

	// Only an ACL that came from the source can have been revoked here.
	ours := setOf(created)
	prune := &reconcile.Prune{ACL: func(e acl.Entry) bool { return ours[e] }}
	want := home.For(src)

	var granted, revoked, quotas []string
	for _, change := range reconcile.Compare(reconcile.Settings{ACLs: want.ACLs, Quotas: want.Quotas}, src, prune) {
		switch {
		case change.Kind == reconcile.KindQuota:
			quotas = append(quotas, change.Name)
		case change.Action == reconcile.Remove:
			revoked = append(revoked, change.Name)
		default:
			granted = append(granted, change.Name)
		}
	}

	tell(reconcile.KindACL, revoked, "revoke them in the source too", "the source still has ACLs that were revoked here")
	tell(reconcile.KindACL, granted, "grant those that clients need in the source too", "the source lacks ACLs of this cluster")
	tell(reconcile.KindQuota, quotas, "set them in the source too", "the source lacks quotas of this cluster")
	return n
}

// lackingTopics returns the included topics that only From has. It returns none without both lists, which the reconciler reports.
func (l Link) lackingTopics(ctx context.Context, d *mirrors.Definition) []string {
	from, fromErr := l.From.Admin.ListTopics(ctx)
	to, toErr := l.To.Admin.ListTopics(ctx)
	if fromErr != nil || toErr != nil {
		return nil
	}

	return slices.DeleteFunc(from.Names(), func(name string) bool { return to.Has(name) || !d.CopiesTopic(name) })
}
