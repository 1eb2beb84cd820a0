package topics

import (
	"context"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/logdirs"
)

// addDamage corrects the health of topics with damaged records, whose replicas can all be in sync.
func addDamage(ctx context.Context, cl *client.Client, pages []Description) {
	var brokers []int32
	for _, p := range pages {
		for _, partition := range p.Partitions {
			brokers = append(brokers, partition.ISR...)
		}
	}

	for _, d := range logdirs.Damage(ctx, cl, brokers) {
		i := slices.IndexFunc(pages, func(p Description) bool { return p.Name == d.Topic })
		if i < 0 {
			continue
		}

		p := &pages[i]
		remedy := fmt.Sprintf("try: klamm explain %s:%d", d.Topic, d.Partition)
		switch {
		case d.Lost:
			p.Health = fmt.Sprintf("unhealthy: partition %d has damaged records without an intact copy; %s", d.Partition, remedy)
		case p.Healthy:
			p.Health = fmt.Sprintf("degraded: partition %d has damaged records on broker %d; %s", d.Partition, d.Broker, remedy)
		}
		p.Healthy = false
	}
}
