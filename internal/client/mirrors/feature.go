package mirrors

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/protocol/mirroring"
)

// KeepsOffsets reports whether a cluster has mirror topics. Any other would ignore the field that asks it to keep offsets.
func KeepsOffsets(ctx context.Context, cl *client.Client) (bool, error) {
	response, err := client.Checked(client.VersionsRequest().RequestWith(ctx, cl))
	if err != nil {
		return false, err
	}

	return slices.ContainsFunc(response.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return f.Name == mirroring.Feature && f.MaxVersionLevel >= 1
	}), nil
}

func isUnknownGroup(err error) bool { return errors.Is(err, kerr.GroupIDNotFound) }
