package setup

import (
	"context"
	"slices"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/reconcile"
)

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

	to := reconcile.Read(ctx, l.To, reconcile.Scope{Users: true})
	if u := to.Failed(reconcile.KindUser); u != nil {
		return nil, usersUnknown(u, destination)
	}

	return slices.DeleteFunc(users, func(name string) bool {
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
