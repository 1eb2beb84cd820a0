package setup

import (
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/service/mirror/cutsource"
)

// standbyRights checks the rights that a standby needs only in an emergency, when nobody has time to look for them. Without
// those for the way back, it can still fail over, so their lack only informs.
func (c *check) standbyRights(ctx context.Context) {
	sideTopics := topicRights(needs[auth.Topic], mirrors.SidePrefix+"TOPIC")
	if lacking := c.lacking(ctx, c.To, destination, sideTopics); lacking != "" {
		c.problem(kindRight, "failover", "grant them on the prefix "+mirrors.SidePrefix,
			"a failover could set nothing aside, because the mirror lacks these rights in %s: %s", destination, lacking)
	}

	inSource := append(topicRights(needs[auth.Topic], mirrors.StateTopic), sideTopics...)
	inSource = append(inSource, auth.Right{Operation: auth.Write, Resource: auth.TransactionalID, Name: mirrors.StateTopic})
	for _, item := range c.items {
		switch reconcile.Kind(item.Kind) {
		case reconcile.KindTopic:
			inSource = append(inSource, topicRights([]auth.Operation{auth.Write, auth.Alter, auth.AlterConfigs}, item.Name)...)
		case reconcile.KindGroup:
			inSource = append(inSource, auth.Right{Operation: auth.Read, Resource: auth.Group, Name: item.Name})
		}
	}

	const what = "after a failover, the mirror could not lock and reverse the old primary, " +
		"because it lacks these rights in %s: %s"
	const try = "grant them to the mirror's user; see the rights of a standby in the manual"
	if lacking := c.lacking(ctx, c.From, source, inSource); lacking != "" {
		c.inform(kindRight, "way back", try, what, source, lacking)
	}

	coordinators := topicRights([]auth.Operation{auth.Read}, cutsource.OffsetsTopic, cutsource.TransactionsTopic)
	if lacking := c.lacking(ctx, c.To, destination, coordinators); lacking != "" {
		c.inform(kindRight, "way back", try,
			"after a reversal, the mirror could take no cuts, because it lacks these rights in %s: %s", destination, lacking)
	}
}

func topicRights(operations []auth.Operation, topics ...string) (rights []auth.Right) {
	for _, topic := range topics {
		for _, operation := range operations {
			rights = append(rights, auth.Right{Operation: operation, Resource: auth.Topic, Name: topic})
		}
	}
	return rights
}

// lacking names the given rights that a client lacks, or returns "".
func (c *check) lacking(ctx context.Context, cl *client.Client, cluster string, rights []auth.Right) string {
	lacking, err := acls.Lacking(ctx, cl, rights)
	if err != nil {
		c.inform(kindRight, "", "", "could not check a standby's rights in %s: %v", cluster, err)
	}
	if len(lacking) == 0 {
		return ""
	}

	names := client.Map(lacking, func(r auth.Right) string {
		return fmt.Sprintf("%s on %s", r.Operation, resource{r.Resource, r.Name})
	})
	return humanize.List(names)
}
