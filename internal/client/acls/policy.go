package acls

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
)

// Policy is what the brokers decide by when somebody uses a topic.
type Policy struct {
	entries []acl.Entry
	options acl.Options
}

// TopicPolicy reads the policy, which needs Describe on the cluster. It knows the super users only with DescribeConfigs
// too, and not on Apache Kafka. A cluster without an authorizer allows everything.
func TopicPolicy(ctx context.Context, cl *client.Client) (Policy, error) {
	filter := Any()
	filter.ResourceType = kmsg.ACLResourceTypeTopic

	entries, err := Find(ctx, cl, filter)
	if errors.Is(err, kerr.SecurityDisabled) {
		return Policy{options: acl.Options{Open: true}}, nil
	}
	if err != nil {
		return Policy{}, err
	}

	options, err := settings(ctx, cl)
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		err = nil
	}
	return Policy{entries: entries, options: options}, err
}

// Allows decides on an action on a topic.
func (p Policy) Allows(a acl.Action) bool {
	return acl.Explain(acl.Pointers(p.entries), p.options, a).Allowed
}

// Identify asks a broker who the client is. The result is zero on Apache Kafka.
func Identify(ctx context.Context, cl *client.Client) (auth.Identity, error) {
	return identify(ctx, cl, nil)
}

func identify(ctx context.Context, cl *client.Client, question []byte) (who auth.Identity, err error) {
	if err := tagged.CheckQuery(question); err != nil {
		return who, err
	}

	q := kmsg.NewPtrMetadataRequest()
	q.Topics = []kmsg.MetadataRequestTopic{} // not nil, which would ask for all
	q.UnknownTags.Set(tagged.Identity, question)

	response, err := q.RequestWith(ctx, cl)
	if err != nil {
		return who, fmt.Errorf("ask a broker for the client's principal: %w", err)
	}

	response.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == tagged.Identity {
			err = json.Unmarshal(value, &who)
		}
	})
	return who, err
}
