package app

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client/failure"
)

// diagnosisTimeout limits how long a command that has failed looks for the cause.
const diagnosisTimeout = 2 * time.Second

// Diagnose adds the state of the cluster to a failure that an outage can cause: which brokers are down, and whether the
// controllers have lost their majority. It leaves other failures alone, and all of them if it finds nothing wrong.
func (a *App) Diagnose(ctx context.Context, f *failure.Error) {
	unavailable := f.Code == failure.CodeBroker && slices.ContainsFunc(
		[]*kerr.Error{kerr.LeaderNotAvailable, kerr.NotLeaderForPartition, kerr.CoordinatorNotAvailable, kerr.NotCoordinator},
		func(e *kerr.Error) bool { return strings.Contains(f.Why, e.Message) })
	if a.found == nil || !a.found.reached.Load() || f.Code != failure.CodeUnreachable && f.Code != failure.CodeTimeout && !unavailable {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, diagnosisTimeout)
	defer cancel()
	down, leaderless := a.found.conn.Outage(ctx)
	var causes []string
	if len(down) > 0 {
		causes = append(causes, "brokers that do not answer: "+strings.Join(down, ", "))
		f.Try = "klamm cluster health"
	}
	if leaderless {
		causes = append(causes, "there is no active controller, so no leader can be elected; a majority of the controllers must be running")
		f.Try = "start the missing nodes; klamm cluster health shows the state of the cluster"
	}
	if len(causes) > 0 {
		f.Why = strings.TrimSpace(strings.Join(append(causes, f.Why), "\n"))
	}
}
