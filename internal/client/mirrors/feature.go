package mirrors

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/protocol/mirroring"
)

// KeepsOffsets reports whether a cluster has mirror topics. Any other would ignore the field that asks it to keep offsets.
func KeepsOffsets(ctx context.Context, cl *client.Client) (bool, error) {
	level, err := FeatureLevel(ctx, cl)
	return level >= 1, err
}

// FeatureLevel returns a cluster's level of mirroring.Feature, which is 0 in Apache Kafka.
func FeatureLevel(ctx context.Context, cl *client.Client) (int16, error) {
	response, err := client.Checked(client.VersionsRequest().RequestWith(ctx, cl))
	if err != nil {
		return 0, err
	}

	for _, f := range response.FinalizedFeatures {
		if f.Name == mirroring.Feature {
			return f.MaxVersionLevel, nil
		}
	}
	return 0, nil
}

func isUnknownGroup(err error) bool { return errors.Is(err, kerr.GroupIDNotFound) }
