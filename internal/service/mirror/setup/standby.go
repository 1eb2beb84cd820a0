package setup

import (
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/service/mirror/cutsource"
)

// orPlain is the last remedy for a mirror that cannot be a standby.
const orPlain = "or choose a plain mirror with --standby=false, whose failover can split transactions"

// HasKlammSource reports whether the source is a Klamm cluster that knows mirrors.
func (l Link) HasKlammSource(ctx context.Context) (bool, *failure.Error) {
	level, err := mirrors.FeatureLevel(ctx, l.From)
	if err != nil {
		return false, failure.Wrap(err, "could not read the features of %s", source)
	}
	return level > 0, nil
}

// CheckDefaultStandby returns why a mirror cannot be a standby unasked, or nil. Its operator may not know that a failover
// needs side topics, and gets stuck without them, so this also requires the rights for those.
func (l Link) CheckDefaultStandby(ctx context.Context) *failure.Error {
	if f := l.checkStandby(ctx); f != nil {
		return f
	}
	return checkStandbySide(ctx, l.To, destination, topicRights(needs[auth.Topic], mirrors.SidePrefix+"TOPIC")...)
}

// checkStandby returns why the destination cannot be a standby of the source, or nil.
func (l Link) checkStandby(ctx context.Context) *failure.Error {
	alter := auth.Right{Operation: auth.Alter, Resource: auth.Cluster, Name: auth.ClusterName}
	read := func(topic string) auth.Right {
		return auth.Right{Operation: auth.Read, Resource: auth.Topic, Name: topic}
	}

	f := checkStandbySide(ctx, l.From, source, alter, read(cutsource.OffsetsTopic), read(cutsource.TransactionsTopic))
	if f != nil {
		return f
	}
	return checkStandbySide(ctx, l.To, destination, alter)
}

func checkStandbySide(ctx context.Context, cl *client.Client, cluster string, rights ...auth.Right) *failure.Error {
	level, err := mirrors.FeatureLevel(ctx, cl)
	if err != nil {
		return failure.Wrap(err, "could not read the features of %s", cluster)
	}
	if level < mirroring.StandbyLevel {
		return &failure.Error{
			Code: failure.CodeNotHere,
			What: fmt.Sprintf("a standby needs Klamm with the feature level %s=%d, which %s lacks",
				mirroring.Feature, mirroring.StandbyLevel, cluster),
			Try: "upgrade all its nodes, and run klamm cluster upgrade; " + orPlain,
		}
	}

	lacking, err := acls.Lacking(ctx, cl, rights)
	if err != nil {
		return failure.Wrap(err, "could not check the mirror's rights in %s", cluster)
	}
	if len(lacking) == 0 {
		return nil
	}

	on := resource{lacking[0].Resource, lacking[0].Name}
	return &failure.Error{
		Code: failure.CodeAuth,
		What: fmt.Sprintf("a standby needs the right %s on %s in %s", lacking[0].Operation, on, cluster),
		Try:  "grant it to the mirror's user; " + orPlain,
	}
}
