package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/balancer"
	"github.com/klamm/klamm/internal/protocol/balancing"
)

// stillFor is how long the balancer has to move nothing once it has met its goals.
const stillFor = 20 * time.Second

// hastenBalancer makes the balancer act while a fault lasts, and its moves slow enough for other faults to meet them. With its
// defaults, a run would be over before it rebuilds anything.
func (r *run) hastenBalancer() {
	r.balanced = true
	r.c.keys = append(r.c.keys,
		balancing.KeyInterval+"=500", balancing.KeyFailureThreshold+"=3000", balancing.KeyThrottle+"=20000")
	r.faults = append(r.faults, drain, drain, drain, drainAndKill, drainAndKill)
}

// drain has the balancer empty a node until the faults end. With three nodes, only its leaderships can go.
func drain(r *run) (string, func()) {
	m := r.pick()
	what := fmt.Sprintf("drain %s: %v", m.Name, r.setDrain(m, true))
	return what, func() { r.draining = append(r.draining, m) }
}

// drainAndKill kills a node, which may be the source or the target, while the balancer moves replicas.
func drainAndKill(r *run) (string, func()) {
	drained, undrain := drain(r)
	time.Sleep(r.upTo(2 * time.Second))
	killed, revive := kill(r)
	return drained + ", and " + killed, func() { revive(); undrain() }
}

// endDrains opens the nodes whose drains are over, and says why it cannot, or returns "".
func (r *run) endDrains() string {
	for len(r.draining) > 0 {
		if m := r.draining[0]; m.node != nil {
			if err := r.setDrain(m, false); err != nil {
				return fmt.Sprintf("the drain of %s does not end: %v", m.Name, err)
			}
		}
		r.draining = r.draining[1:]
	}
	return ""
}

// setDrain asks any node, since that one may be down.
func (r *run) setDrain(m *Machine, on bool) error {
	return r.setBrokerConfig(fmt.Sprint(m.ID), balancing.KeyDrain, fmt.Sprint(on))
}

func (r *run) setBrokerConfig(broker, key, value string) error {
	q := kmsg.NewPtrIncrementalAlterConfigsRequest()
	q.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: broker,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}

	a, err := r.askAnyNode(q)
	if err != nil {
		return err
	}
	if result := a.(*kmsg.IncrementalAlterConfigsResponse).Resources[0]; result.ErrorCode != 0 {
		return fmt.Errorf("set %s: error %d", key, result.ErrorCode)
	}
	return nil
}

func (r *run) askAnyNode(q kmsg.Request) (kmsg.Response, error) {
	cl := r.load.client("operator")
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()

	if _, err := kadm.NewClient(cl).BrokerMetadata(ctx); err != nil {
		return nil, err
	}
	brokers := cl.DiscoveredBrokers()
	if len(brokers) == 0 {
		return nil, errors.New("no broker is up")
	}
	return brokers[rand.IntN(len(brokers))].Request(ctx, q)
}

// anyNode sends each request with askAnyNode, which has its own deadline.
type anyNode struct{ *run }

func (a anyNode) Request(_ context.Context, q kmsg.Request) (kmsg.Response, error) {
	return a.askAnyNode(q)
}

func (r *run) balancerStatus() (*balancing.Status, error) {
	status, err := balancer.Report(context.Background(), anyNode{r})
	if status == nil && err == nil {
		return nil, errors.New("the response has no status")
	}
	return status, err
}

// checkBalance expects that the balancer meets its goals once the faults have ended, and then moves nothing.
func (r *run) checkBalance() {
	r.draining = r.c.Running() // a request that timed out may have taken effect since
	r.recover()

	began, stillSince := time.Now(), time.Now()
	var before []string
	for ; time.Since(stillSince) < stillFor; time.Sleep(2 * time.Second) {
		placed := placements(r.topics())
		status, err := r.balancerStatus()
		if err != nil || status.State != balancing.Ready || !slices.Equal(placed, before) {
			before, stillSince = placed, time.Now()
		}
		if time.Since(began) > patience {
			r.problem("not-balanced: %s after the last fault, the balancer's status is %+v (%v)", patience, status, err)
			return
		}
	}
}

func placements(topics kadm.TopicDetails) (all []string) {
	for _, t := range topics.Sorted() {
		for _, p := range t.Partitions.Sorted() {
			all = append(all, fmt.Sprint(keyOf(t.Topic, p.Partition), p.Replicas))
		}
	}
	return all
}

// stopBalancer pauses the balancer and waits for its moves, so that the replicas can be compared.
func (r *run) stopBalancer() {
	if r.balanced {
		r.checkBalance()
	}

	for began := time.Now(); r.setBrokerConfig("", balancing.KeyEnable, "false") != nil; time.Sleep(200 * time.Millisecond) {
		if time.Since(began) > patience {
			r.problem("the balancer cannot be paused")
			return
		}
	}
	r.recover()
}
