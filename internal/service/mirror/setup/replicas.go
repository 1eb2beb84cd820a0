package setup

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reconcile"
)

// applyWithReplicas applies changes of topics. A new topic also gets replicas on brokers that are down, up to as many as its
// original has, because a restart at that moment must not weaken it for ever.
func (p pair) applyWithReplicas(ctx context.Context, changes []reconcile.Change, o reconcile.Options) []reconcile.Result {
	brokers := 0
	for i, c := range changes {
		original := p.from.Topics[c.Name].Replicas
		if c.Action != reconcile.Create || c.Replicas < 0 || c.Replicas >= original {
			continue
		}

		if brokers == 0 {
			brokers = max(p.registeredBrokers(ctx), p.to.BrokerCount)
		}
		changes[i].Replicas = int16(min(int(original), brokers))
	}

	// A broker that is down may have been drained for its removal. It takes no replicas then.
	var results []reconcile.Result
	var again []reconcile.Change
	for _, r := range reconcile.Apply(ctx, p.To, changes, o) {
		if running := p.suited[r.Name].Replicas; errors.Is(r.Err, kerr.InvalidReplicationFactor) && r.Replicas > running {
			r.Replicas = running
			again = append(again, r.Change)
		} else {
			results = append(results, r)
		}
	}

	if len(again) > 0 {
		results = append(results, reconcile.Apply(ctx, p.To, again, o)...)
	}
	return results
}

// registeredBrokers counts the destination's brokers including the fenced ones. It returns 0 if the cluster does not tell.
func (p pair) registeredBrokers(ctx context.Context) int {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeFencedBrokers = true

	response, err := client.Checked(request.RequestWith(ctx, p.To))
	if err != nil {
		return 0
	}
	return len(response.Brokers)
}

// noteFewerReplicas names a copy with fewer replicas than its original, if the destination has the brokers for more. It only
// informs, because an operator may have chosen that.
func (p pair) noteFewerReplicas(name string, n *notes) {
	has, possible := p.to.Topics[name].Replicas, p.suited[name].Replicas
	if has >= possible {
		return
	}

	try := fmt.Sprintf("in %s, klamm partition move %s --replicas %d, and check its min.insync.replicas",
		destination, name, possible)
	n.inform(reconcile.KindTopic, name, try, "it has %s in %s, and %d in %s",
		humanize.Count(int(has), "replica"), destination, p.from.Topics[name].Replicas, source)
}
