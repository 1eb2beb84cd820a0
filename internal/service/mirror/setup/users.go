package setup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/kafka/release"
	"github.com/klamm/klamm/internal/security/acl"
)

// SyncUsers copies the SCRAM users that To lacks between two Klamm clusters, and repeats their later changes and deletions. It
// leaves a user alone who has a password of their own in To, and the mirror's own users.
//
// copied are the credentials that the mirror has copied, in either direction. remember stores a new list before any change.
// The notes only inform, because the verdict names the users that are missing.
func (l Link) SyncUsers(ctx context.Context, known *KnownKeys, copied []mirrors.Credential,
	remember func([]mirrors.Credential) error,
) []mirrors.Note {
	var n notes
	if err := l.syncUsers(ctx, known, copied, remember); err != nil {
		n.inform(reconcile.KindUser, "", "remove the cause; the mirror then copies them by itself",
			"users are not copied: %s", failure.Text(err))
	}
	return n
}

func (l Link) syncUsers(ctx context.Context, known *KnownKeys, copied []mirrors.Credential,
	remember func([]mirrors.Credential) error,
) error {
	fromKeys, toKeys := known.sides(l.Reversed)
	from, err := fromKeys.read(ctx, l.From)
	if len(from)+len(copied) == 0 && err == nil {
		return nil
	}

	// A node of 0.7 hides all credentials, and its mirror service could not read the list.
	if err := errors.Join(release.Require08(ctx, l.From), release.Require08(ctx, l.To)); err != nil {
		if !errors.Is(err, release.ErrNotRaised) {
			return err
		}
		if missing, _ := l.MissingUsers(ctx); len(missing) > 0 {
			return release.ErrNotRaised
		}
		return nil
	}
	if err != nil {
		return fmt.Errorf("in %s, %w", source, err)
	}

	to, err := toKeys.read(ctx, l.To)
	if err != nil {
		return fmt.Errorf("in %s, %w", destination, err)
	}

	for _, own := range []string{l.From.Config.User(), l.To.Config.User()} {
		delete(from, own)
		delete(to, own)
	}
	set, deleted := compareUsers(from, to, setOf(copied))

	var withheld error
	if isNew := func(c credential) bool { return to[c.user] == nil }; slices.ContainsFunc(set, isNew) {
		if withheld = l.checkNewUsers(ctx); withheld != nil {
			set = slices.DeleteFunc(set, isNew)
		}
	}

	// The list comes first: a credential that nobody remembers would outlive its user.
	if list := stillCopied(copied, set, to); !slices.Equal(list, copied) {
		if err := remember(list); err != nil {
			return err
		}
	}
	return errors.Join(alterCredentials(ctx, l.To, set, deleted), withheld)
}

// compareUsers returns the credentials to set and to delete in the destination.
func compareUsers(from, to map[string][]credential, copied map[mirrors.Credential]bool) (set, deleted []credential) {
	isOwn := func(c credential) bool { return !copied[c.id()] }

	users := maps.Clone(to)
	maps.Copy(users, from)
	for _, user := range slices.Sorted(maps.Keys(users)) {
		if slices.ContainsFunc(to[user], isOwn) {
			continue
		}

		for _, c := range from[user] {
			if !slices.ContainsFunc(to[user], c.equals) {
				set = append(set, c)
			}
		}
		for _, c := range to[user] {
			if !slices.ContainsFunc(from[user], func(other credential) bool { return other.mechanism == c.mechanism }) {
				deleted = append(deleted, c)
			}
		}
	}
	return set, deleted
}

// stillCopied returns the copied credentials that the destination has, and those that it is about to get.
func stillCopied(copied []mirrors.Credential, set []credential, to map[string][]credential) []mirrors.Credential {
	list := slices.DeleteFunc(slices.Clone(copied), func(id mirrors.Credential) bool {
		return !slices.ContainsFunc(to[id.User], func(c credential) bool { return c.id() == id })
	})

	listed := setOf(list)
	for _, c := range set {
		if !listed[c.id()] {
			list = append(list, c.id())
		}
	}
	return list
}

// checkNewUsers returns an error if a new user could do in To what From forbids, or could come back after a deletion.
func (l Link) checkNewUsers(ctx context.Context) error {
	if l.isMirroredBack(ctx) {
		return errors.New("the source mirrors this cluster too")
	}

	scope := reconcile.Scope{ACLs: true}
	from := reconcile.Read(ctx, l.From, scope)
	if u := from.Failed(reconcile.KindACL); u != nil {
		if u.Absent() {
			return nil
		}
		return u.Failure(source)
	}

	to := reconcile.Read(ctx, l.To, scope)
	if u := to.Failed(reconcile.KindACL); u != nil {
		return fmt.Errorf("no ACLs would restrict them in %s: %w", destination, u.Err)
	}

	present := setOf(to.ACLs)
	if slices.ContainsFunc(from.ACLs, func(e acl.Entry) bool { return e.PermissionType == acl.Deny && !present[e] }) {
		return fmt.Errorf("%s lacks ACLs that deny access in %s", destination, source)
	}
	return nil
}

// MissingUsers returns the SCRAM users of From that To lacks, except the one as which the mirror logs in there. If a cluster does
// not reveal its users, it returns a note instead.
func (l Link) MissingUsers(ctx context.Context) (users []string, unknown *mirrors.Note) {
	from := reconcile.Read(ctx, l.From, reconcile.Scope{Users: true})
	if u := from.Failed(reconcile.KindUser); u != nil && !u.Absent() {
		return nil, usersUnknown(u, source)
	}

	users = slices.DeleteFunc(from.Users, func(name string) bool { return name == l.From.Config.User() })
	if len(users) == 0 {
		return nil, nil
	}

	return AbsentUsers(ctx, l.To, users)
}

// AbsentUsers returns the users in a list that the cluster with the copies lacks, or a note if it does not reveal its users.
func AbsentUsers(ctx context.Context, copies *client.Client, users []string) (absent []string, unknown *mirrors.Note) {
	to := reconcile.Read(ctx, copies, reconcile.Scope{Users: true})
	if u := to.Failed(reconcile.KindUser); u != nil {
		return nil, usersUnknown(u, destination)
	}

	return slices.DeleteFunc(slices.Clone(users), func(name string) bool {
		_, exists := slices.BinarySearch(to.Users, name)
		return exists
	}), nil
}

// usersUnknown only informs, because a mirror needs no right to list users.
func usersUnknown(u *reconcile.Unread, cluster string) *mirrors.Note {
	f := u.Failure(cluster)
	note := &mirrors.Note{Kind: string(u.Kind), What: "it is not known which logins a failover would lack: " + f.Error()}
	if f.Code == failure.CodeAuth {
		note.Try = "grant the mirror's user " + rightsToRead[u.Kind] + " in " + cluster
	}
	return note
}
