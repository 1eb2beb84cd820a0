package topics

import (
	"context"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// addTiers says where the tiered topics have their records. It asks nothing if there are none.
func addTiers(ctx context.Context, cl *client.Client, pages []Description, configs map[string]*settings.Resource) {
	var names []string
	for _, p := range pages {
		c := configs[p.Name] // with the second key, tiering may not be completely off yet
		if tiering.IsTrue(c.Value(tiering.KeyEnable)) || tiering.IsTrue(c.Value(tiering.KeyDeleteOnDisable)) {
			names = append(names, p.Name)
		}
	}
	if names == nil {
		return
	}

	status, _ := tiers.Describe(ctx, cl, tiers.Options{Topics: names}) // what the brokers do not report is left out
	for i := range pages {
		p := &pages[i]
		p.Tiers = status.Topic(p.Name)
		if t := p.Tiers; p.Healthy && t != nil && (t.Upload != nil || t.Read != nil || t.Storeless > 0 || t.Replicas != nil) {
			p.Healthy = false
			p.Health = "degraded: all replicas are in sync, but tiered storage fails"
		}
	}
}
