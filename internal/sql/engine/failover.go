package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/applications"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/mirrored"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/syntax"
)

const (
	// RESUME … FORCE tries for acceptTimeout, with pauses of acceptPause.
	acceptTimeout = 15 * time.Second
	acceptPause   = 200 * time.Millisecond
)

// AdviseFailover gives a *mirrored.AheadError the remedies of SQL. It returns other errors as they are.
func AdviseFailover(q *catalog.Query, err error) error {
	ahead, ok := errors.AsType[*mirrored.AheadError](err)
	if !ok {
		return err
	}

	return fmt.Errorf("%s; for a right result, drop %s and create it again from the earliest offsets; "+
		"to continue all the same, run: RESUME %s FORCE", ahead.Reason(), q.Plan.Sink.Noun(), syntax.Spell(q.ID))
}

// acceptFailover lets a query continue whose state a failover has left ahead of its offsets. It uses the server's login,
// because the user needs no right on the query's group.
func (x *persistentQueries) acceptFailover(q *catalog.Query) error {
	cl, err := x.viewWatcher().client(x.ctx)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(x.ctx, acceptTimeout)
	defer cancel()

	// A failed query joins its group again for each of its attempts, and the group accepts offsets only between them.
	changed, err := tryAcceptFailover(ctx, cl, q)
	for err != nil && backoff.Sleep(ctx, acceptPause) {
		var again error
		if changed, again = tryAcceptFailover(ctx, cl, q); again == nil || ctx.Err() == nil {
			err = again
		}
	}

	switch {
	case err != nil:
		return fmt.Errorf("%w; if the query is running, PAUSE it first", err)
	case changed:
		x.warn("the query " + q.ID + " may count some records twice")
	}
	return nil
}

func tryAcceptFailover(ctx context.Context, cl *client.Client, q *catalog.Query) (changed bool, err error) {
	found, fails, err := applications.Describe(ctx, cl, []string{q.Group()}, groups.WithOffsets)
	if err != nil {
		return false, err
	}
	if len(found) == 0 {
		return false, fails[0]
	}

	return applications.AcceptFailover(ctx, cl, found[0])
}
