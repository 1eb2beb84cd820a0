// Package standby has the requests with which a failover takes the mirror topics of a cluster back to a cut.
package standby

import (
	"context"
	"errors"

	"github.com/klamm/klamm/internal/client"
)

// Target is a partition, and the offset at which its log is to end.
type Target struct {
	Topic     string
	Partition int32
	End       int64
}

// ErrPassed says that compaction, the tier or the log start has passed a target's End.
var ErrPassed = errors.New("compaction, tiering or the log start has passed that offset")

// Check returns the targets that Truncate would refuse now, and changes nothing.
func Check(ctx context.Context, cl *client.Client, mirror string, targets []Target) (refused map[Target]error, err error) {
	return nil, errors.ErrUnsupported
}

// Truncate truncates partitions of a mirror's topics on all replicas. The same id again changes nothing.
func Truncate(ctx context.Context, cl *client.Client, mirror, id string, targets []Target) (refused map[Target]error, err error) {
	return nil, errors.ErrUnsupported
}

// BeginIncarnation begins a new incarnation of the cluster. The same id again changes nothing.
func BeginIncarnation(ctx context.Context, cl *client.Client, id string) error {
	return errors.ErrUnsupported
}
