package acls

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/security/acl"
)

// OpenedWithout returns the resources that lose their last ACL with some entries, if the brokers then let everybody use them.
// It returns none if the client may not read that setting.
func OpenedWithout(ctx context.Context, cl *client.Client, deleted []acl.Entry) (resources []string, err error) {
	options, err := settings(ctx, cl)
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return nil, nil
	}
	if err != nil || !options.Open {
		return nil, err
	}

	all, err := Find(ctx, cl, Any())
	if err != nil {
		return nil, err
	}

	isClosed := map[string]bool{}
	for _, e := range all {
		if !slices.Contains(deleted, e) {
			isClosed[ResourceText(e)] = true
		}
	}

	for _, e := range deleted {
		if resource := ResourceText(e); !isClosed[resource] && !slices.Contains(resources, resource) {
			resources = append(resources, resource)
		}
	}
	return resources, nil
}
