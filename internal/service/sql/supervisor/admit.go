package supervisor

import (
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/role"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
)

// admit is engine.Options.CheckOwner. A query needs its owner's rights, and the server's, because that does the work.
func (s *Supervisor) admit(ctx context.Context, q *catalog.Query) error {
	if err := s.CheckOwner(ctx, q); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, s.o.Client.Timeout)
	defer cancel()

	cl, err := s.OwnClient(ctx)
	if err != nil {
		return err
	}

	lacking, err := acls.Lacking(ctx, cl, serverRights(q))
	if err != nil || len(lacking) == 0 {
		return err
	}

	r := lacking[0]
	return fmt.Errorf("the server's own user may not %s %s %s, so the query could not run: %w; an operator can allow that, or %s",
		r.Operation, r.Resource, r.Name, engine.ErrForbidden, role.Remedy(role.SQL, s.o.Client.User()))
}

// serverRights returns what the server's user needs to run a query.
func serverRights(q *catalog.Query) []auth.Right {
	rights := []auth.Right{{Operation: auth.Write, Resource: auth.Topic, Name: q.Plan.Sink.Topic}}

	read := InputsOf(q)
	if q.Plan.View != nil { // its transactions commit an offset for its own topic
		read = append(read, q.Plan.Sink.Topic)
	}
	for _, topic := range read {
		rights = append(rights, auth.Right{Operation: auth.Read, Resource: auth.Topic, Name: topic})
	}

	if group := q.Group(); group != "" {
		rights = append(rights, auth.Right{Operation: auth.Read, Resource: auth.Group, Name: group})
	}
	return rights
}
