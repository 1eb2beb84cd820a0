package acls

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/security/auth"
)

// unreported stands for authorized operations that a broker has left out.
const unreported = math.MinInt32

// Lacks reports whether the client is known to lack one of some rights. It needs no right itself. Apache Kafka
// tells only about the cluster and about named topics and groups.
func Lacks(ctx context.Context, cl *client.Client, rights ...auth.Right) (bool, error) {
	for asked := range slices.Chunk(rights, auth.MaxRights) {
		question, _ := json.Marshal(asked) // numbers and strings
		self, err := identify(ctx, cl, question)
		switch {
		case err != nil:
			return false, err
		case len(self.Allowed) != len(asked):
			return lacksOperation(ctx, cl, rights)
		case slices.Contains(self.Allowed, false):
			return true, nil
		}
	}

	return false, nil
}

// lacksOperation is Lacks by the operations that brokers report with a resource (KIP-430).
func lacksOperation(ctx context.Context, cl *client.Client, rights []auth.Right) (bool, error) {
	for _, r := range rights {
		bits, err := authorizedOperations(ctx, cl, r)
		if err != nil {
			return false, fmt.Errorf("ask a broker for the client's rights: %w", err)
		}

		// A client that may not describe a resource is told of no operation, and only these imply that right.
		describes := slices.Contains([]auth.Operation{auth.Describe, auth.Read, auth.Write, auth.Delete, auth.Alter}, r.Operation)
		isKnown := bits != unreported && (bits != 0 || describes)
		if isKnown && bits&(1<<r.Operation) == 0 {
			return true, nil
		}
	}

	return false, nil
}

func authorizedOperations(ctx context.Context, cl *client.Client, r auth.Right) (int32, error) {
	switch {
	case r.Resource == auth.Cluster:
		q := kmsg.NewPtrDescribeClusterRequest()
		q.IncludeClusterAuthorizedOperations = true

		a, err := q.RequestWith(ctx, cl)
		if err != nil {
			return unreported, err
		}
		return a.ClusterAuthorizedOperations, nil

	case r.Resource == auth.Topic && r.Name != "":
		q := kmsg.NewPtrMetadataRequest()
		q.IncludeTopicAuthorizedOperations = true
		q.Topics = []kmsg.MetadataRequestTopic{{Topic: &r.Name}}

		a, err := q.RequestWith(ctx, cl)
		if err != nil || len(a.Topics) != 1 {
			return unreported, err
		}
		if a.Topics[0].ErrorCode == kerr.TopicAuthorizationFailed.Code {
			return 0, nil
		}
		return a.Topics[0].AuthorizedOperations, nil

	case r.Resource == auth.Group && r.Name != "":
		q := kmsg.NewPtrDescribeGroupsRequest()
		q.IncludeAuthorizedOperations = true
		q.Groups = []string{r.Name}

		a, err := q.RequestWith(ctx, cl)
		if err != nil || len(a.Groups) != 1 {
			return unreported, err
		}
		return a.Groups[0].AuthorizedOperations, nil
	}

	return unreported, nil
}
