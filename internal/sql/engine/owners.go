package engine

import (
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/sql/catalog"
)

// assignOwner makes a new query run with the rights of the user, for as long as the user has them.
func (x *guard) assignOwner(q *catalog.Query) error {
	user, err := x.identify()
	if err != nil {
		return err
	}

	q.Owner, q.OwnerGroups = user.Principal, user.Groups
	if x.CheckOwner != nil && q.Owner != "" {
		if err := x.authorizeWrite(q.Plan.Sink.Topic); err != nil {
			return err
		}
		if err := x.CheckOwner(x.ctx, q); err != nil {
			return err
		}
	}
	return x.assignToTeam(q, user)
}

// assignToTeam makes a team's query keep its state under the team's prefix, where brokers count it. If the operator has not
// given the server the rights for that, the query keeps it where any other user's does, with a warning.
func (x *guard) assignToTeam(q *catalog.Query, user auth.Identity) error {
	if len(user.Teams) == 0 {
		return nil
	}

	application := teamPrefix(user, q.Plan.Sink.Topic) + q.Application
	if x.MissingRight != nil {
		missing, err := x.MissingRight(x.ctx, application)
		if err != nil {
			return err
		}
		if missing != "" {
			x.warn("the query's state does not count for the team, because the server's user lacks " + missing +
				"; ask an operator for that, and create the query again")
			return nil
		}
	}

	q.Application = application
	return nil
}

// checkTeamMayRead keeps a user from outside a view's team from giving it inputs that its owner may not read. Their rows would be
// in a changelog with the team's prefix.
func (x *guard) checkTeamMayRead(old, next *catalog.Query, user auth.Identity) error {
	if prefix := x.teamPrefixOf(old); x.CheckOwner == nil || prefix == "" || prefix == teamPrefix(user, old.Plan.Sink.Topic) {
		return nil
	}

	asOwner := *next
	asOwner.Owner, asOwner.OwnerGroups = old.Owner, old.OwnerGroups
	return x.CheckOwner(x.ctx, &asOwner)
}
