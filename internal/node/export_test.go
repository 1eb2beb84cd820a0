package node

import (
	"context"
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/broker/txn"
	"github.com/klamm/klamm/internal/cluster/balancer"
	"github.com/klamm/klamm/internal/cluster/controller"
)

// InForce describes what the running node obeys at this moment of all that may change while it runs: what
// the server and the logs themselves hold, not what the configuration says.
func InForce(running Node) string {
	n := running.(*instance)
	var s strings.Builder
	fmt.Fprintf(&s, "%+v\n%+v\n%v\n%+v\n", n.network.server.Limits(), n.data.replicas.Limits(), n.broker.CordonedPaths(), n.data.delivery.LetterRules("t"))
	fmt.Fprintf(&s, "%+v\n%+v\n", n.data.cleaner.Options(), n.data.schemas.Validations("t"))
	fmt.Fprintf(&s, "%+v\n", n.balancerInForce())
	fmt.Fprintln(&s, n.data.delivery.HandoverTimeout())
	fmt.Fprintln(&s, controller.WhyDisksStay(n.cluster.Image(), n.cfg.Keys, n.cfg.Static))
	for _, p := range n.data.replicas.All() {
		fmt.Fprintf(&s, "%+v\n", p.Options())
	}
	for _, key := range []string{"consumer.assignment.interval.ms", "share.assignment.interval.ms", "streams.assignment.interval.ms", txn.KeyVerify, controller.KeyDeleteRetention} { // asked for each time
		fmt.Fprintln(&s, n.data.dynamic.GroupValue(n.cluster.Image(), "g", key))
	}
	return s.String()
}

// balancerInForce describes what the balancer's next round obeys.
func (n *instance) balancerInForce() string {
	var survey controller.Situation
	if err := n.control.quorum.Decide(context.Background(), survey.Take); err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%+v %t", balancer.ReadSettings(survey.Configs()), survey.Draining(n.cfg.NodeID))
}
