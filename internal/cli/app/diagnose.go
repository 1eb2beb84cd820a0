package app

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// diagnosisTimeout limits how long a command that has failed looks for the cause.
const diagnosisTimeout = 2 * time.Second

// Diagnose adds the state of the cluster to a failure that an outage can cause: which brokers are down, and whether the
// controllers have lost their majority. It leaves other failures alone, and all of them if it finds nothing wrong.
func (a *App) Diagnose(ctx context.Context, f *Failure) {
	unavailable := f.Code == CodeBroker && slices.ContainsFunc(
		[]*kerr.Error{kerr.LeaderNotAvailable, kerr.NotLeaderForPartition, kerr.CoordinatorNotAvailable, kerr.NotCoordinator},
		func(e *kerr.Error) bool { return strings.Contains(f.Why, e.Message) })
	if a.found == nil || !a.found.reached.Load() || f.Code != CodeUnreachable && f.Code != CodeTimeout && !unavailable {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, diagnosisTimeout)
	defer cancel()
	down, leaderless := a.found.outage(ctx)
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

// outage asks the first broker that answers about the cluster. down are the brokers that it lists although they accept no
// connections, and leaderless says that it knows of no active controller.
func (t *target) outage(ctx context.Context) (down []string, leaderless bool) {
	cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(t.addrs...), kgo.ClientID("klamm-cli"), kgo.DisableClientMetrics()}, t.conn.opts...)...)
	if err != nil {
		return nil, false
	}
	defer cl.Close()
	for _, seed := range cl.SeedBrokers() {
		q := kmsg.NewPtrMetadataRequest()
		q.Topics = []kmsg.MetadataRequestTopic{}
		meta, err := q.RequestWith(ctx, seed)
		if err != nil {
			continue
		}
		down = make([]string, len(meta.Brokers))
		var probes sync.WaitGroup
		for i, b := range meta.Brokers {
			probes.Go(func() {
				addr := net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
				if conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr); err == nil {
					_ = conn.Close()
				} else {
					down[i] = fmt.Sprintf("%d at %s", b.NodeID, addr)
				}
			})
		}
		leaderless = withoutController(ctx, seed)
		probes.Wait()
		return slices.DeleteFunc(down, func(s string) bool { return s == "" }), leaderless
	}
	return nil, false
}

// withoutController reports whether a broker says that the metadata quorum has no leader.
func withoutController(ctx context.Context, broker *kgo.Broker) bool {
	a, err := describeQuorum(ctx, broker)
	if err != nil {
		return false
	}
	for _, t := range a.Topics {
		for _, p := range t.Partitions {
			if p.LeaderID < 0 {
				return true
			}
		}
	}
	return errors.Is(kerr.ErrorForCode(a.ErrorCode), kerr.RequestTimedOut)
}
