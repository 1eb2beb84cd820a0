package setup

import (
	"context"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// needsInclude reports whether a standby's backups would leave out a topic only because its copy is not tiered. In the other
// scopes, tiering makes no difference.
func (p pair) needsInclude(name string) (bool, error) {
	original := p.from.Topics[name].Configs
	own := strings.TrimSpace(original[points.KeyInclude])

	isStandby := p.Definition != nil && p.Definition.Standby
	followsScope := own == "" || own == points.IncludeByScope
	if !isStandby || !followsScope || !tiering.Enabled(original) || tiering.Enabled(p.to.Topics[name].Configs) {
		return false, nil
	}

	scope, err := p.backupScope()
	return scope == points.ScopeState, err
}

// readBackupScope returns the scope of a cluster's backups, which may come from its brokers' files.
func readBackupScope(ctx context.Context, cl *client.Client) (string, error) {
	brokers, err := cl.Admin.ListBrokers(ctx)
	if err != nil {
		return "", err
	}

	// Any broker will do, but some may be down.
	described, err := cl.Admin.DescribeBrokerConfigs(ctx, brokers.NodeIDs()...)
	for _, broker := range described {
		if broker.Err != nil {
			err = broker.Err
		}

		for _, c := range broker.Configs {
			if c.Key == points.KeyScope {
				return strings.TrimSpace(c.MaybeValue()), nil
			}
		}
	}
	return "", err
}
