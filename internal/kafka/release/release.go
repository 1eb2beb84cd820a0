// Package release tells a client whether it may store what only release 0.8 knows.
package release

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/releases"
)

// ErrNotRaised says that the cluster can still go back to release 0.7.
var ErrNotRaised = errors.New("the cluster can still go back to release 0.7; " +
	"once all nodes and services are upgraded, run: klamm cluster upgrade")

// Require08 returns ErrNotRaised if a Klamm cluster lacks the feature level of release 0.8. Apache Kafka has no such level, so
// it passes. The level is never lowered, so a caller may remember a nil result. It needs no rights.
func Require08(ctx context.Context, cl kmsg.Requestor) error {
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName = "klamm"
	request.ClientSoftwareVersion = "1"

	response, err := request.RequestWith(ctx, cl)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return fmt.Errorf("read the feature levels of the cluster: %w", err)
	}

	for _, f := range response.FinalizedFeatures {
		if f.Name == releases.Feature && f.MaxVersionLevel >= releases.Level08 {
			return nil
		}
	}
	for _, f := range response.SupportedFeatures {
		if strings.HasPrefix(f.Name, "klamm.") {
			return ErrNotRaised
		}
	}

	return nil
}
