package acls

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/security/auth"
)

// MayWriteAnyTopic reports whether the client may write at least one topic. It needs no right itself. Apache Kafka tells only
// about topics that exist.
func MayWriteAnyTopic(ctx context.Context, cl *client.Client) (bool, error) {
	question, _ := json.Marshal([]auth.Right{{Operation: auth.Write, Resource: auth.Topic}}) // numbers and strings
	self, err := identify(ctx, cl, question)
	if err != nil {
		return false, err
	}
	if len(self.Allowed) == 1 {
		return self.Allowed[0], nil
	}

	q := kmsg.NewPtrMetadataRequest()
	q.IncludeTopicAuthorizedOperations = true
	a, err := q.RequestWith(ctx, cl)
	if err != nil {
		return false, fmt.Errorf("ask a broker for the client's rights: %w", err)
	}

	// A cluster without topics may have no ACLs at all.
	if len(a.Topics) == 0 {
		lacks, err := Lacks(ctx, cl, auth.Right{Operation: auth.Create, Resource: auth.Cluster})
		return !lacks, err
	}
	return slices.ContainsFunc(a.Topics, func(t kmsg.MetadataResponseTopic) bool {
		return t.AuthorizedOperations&(1<<auth.Write) != 0
	}), nil
}
