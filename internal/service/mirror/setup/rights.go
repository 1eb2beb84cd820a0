package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/security/auth"
)

// operations has a bit for each operation that a client may use on a resource (KIP-430).
type operations int32

// lacks reports whether the broker has said that an operation is not allowed. Brokers before Kafka 2.3 do not say.
func (o operations) lacks(op auth.Operation) bool { return o != math.MinInt32 && o&(1<<op) == 0 }

// lackRight adds the problem for an operation that the mirror may not use on some resources, if there are any.
func (c *check) lackRight(cl *client.Client, cluster string, op auth.Operation, lacking []resource) {
	if len(lacking) == 0 {
		return
	}

	user := cmp.Or(cl.Config.User(), "USER")
	try := fmt.Sprintf("klamm acl grant %s %s %s in %s", humanize.Quote(user), op, humanize.Quote(lacking[0].String()), cluster)
	if len(lacking) > 1 {
		try += ", and the same for the others"
	}
	c.problem(kindRight, op.String(), try, "the mirror lacks the right %s on %s in %s",
		op, humanize.List(client.Map(lacking, resource.String)), cluster)
}

// topicRights checks the operations on topics. The dry run of their creation has checked that one.
func (c *check) topicRights(ctx context.Context, names []string) {
	c.topicRightsIn(ctx, c.From, source, names, []auth.Operation{auth.Read})

	isChecked := func(op auth.Operation) bool { return op == auth.Create }
	c.topicRightsIn(ctx, c.To, destination, names, slices.DeleteFunc(slices.Clone(needs[auth.Topic]), isChecked))
}

func (c *check) topicRightsIn(ctx context.Context, cl *client.Client, cluster string, names []string, needed []auth.Operation) {
	lacking := map[auth.Operation][]resource{}
	for part := range slices.Chunk(names, reconcile.AtOnce) {
		// Brokers also answer for a topic that does not exist yet.
		req := kmsg.NewPtrMetadataRequest()
		req.IncludeTopicAuthorizedOperations = true
		req.Topics = client.Map(part, func(name string) kmsg.MetadataRequestTopic {
			return kmsg.MetadataRequestTopic{Topic: &name}
		})

		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			c.fail(kindRight, "", failure.Wrap(err, "could not check the rights to the topics in %s", cluster))
			return
		}

		for _, t := range resp.Topics {
			for _, op := range needed {
				if t.ErrorCode == kerr.TopicAuthorizationFailed.Code || operations(t.AuthorizedOperations).lacks(op) {
					lacking[op] = append(lacking[op], resource{auth.Topic, client.Deref(t.Topic)})
				}
			}
		}
	}

	for _, op := range needed {
		slices.SortFunc(lacking[op], func(x, y resource) int { return strings.Compare(x.name, y.name) })
		c.lackRight(cl, cluster, op, lacking[op])
	}
}

// groupRights checks that the mirror may read the groups' offsets in the source, and commit them in the destination.
func (c *check) groupRights(ctx context.Context, names []string) {
	var hidden, closed []resource
	for _, name := range names {
		describe := kmsg.NewPtrDescribeGroupsRequest()
		describe.Groups = []string{name}
		described, err := describe.RequestWith(ctx, c.From)
		if err == nil && len(described.Groups) > 0 {
			err = kerr.ErrorForCode(described.Groups[0].ErrorCode)
		}
		if errors.Is(err, kerr.GroupAuthorizationFailed) {
			hidden = append(hidden, resource{auth.Group, name})
		}

		// No request lists the operations of a group that does not exist yet. A heartbeat needs the same right as a commit, and
		// changes nothing if it names no member.
		heartbeat := kmsg.NewPtrHeartbeatRequest()
		heartbeat.Group = name
		heartbeat.Generation = -1
		if _, err := client.Checked(heartbeat.RequestWith(ctx, c.To)); errors.Is(err, kerr.GroupAuthorizationFailed) {
			closed = append(closed, resource{auth.Group, name})
		}
	}

	c.lackRight(c.From, source, auth.Describe, hidden)
	c.lackRight(c.To, destination, auth.Read, closed)
}

// clusterRights checks that the mirror sees all groups of the source and, if it has ACLs to create, that it may.
func (c *check) clusterRights(ctx context.Context, createsACLs bool) {
	cluster := []resource{{auth.Cluster, auth.ClusterName}}
	if clusterOperations(ctx, c.From).lacks(auth.Describe) {
		c.lackRight(c.From, source, auth.Describe, cluster)
	}
	if createsACLs && clusterOperations(ctx, c.To).lacks(auth.Alter) {
		c.lackRight(c.To, destination, auth.Alter, cluster)
	}
}

func clusterOperations(ctx context.Context, cl *client.Client) operations {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true

	resp, err := client.Checked(req.RequestWith(ctx, cl))
	if err != nil { // before Kafka 2.8
		return math.MinInt32
	}
	return operations(resp.ClusterAuthorizedOperations)
}
