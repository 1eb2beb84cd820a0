package node

import (
	"log/slog"
	"slices"

	"github.com/klamm/klamm/internal/broker/server"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/node/membership"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// reconfigurer applies changes of the broker's configuration. Logs learn of them from the replicas instead.
type reconfigurer struct {
	keys    *config.Set
	dynamic *nodeconfig.Dynamic
	server  *server.Server
	cleaner *commitlog.Cleaner
	broker  *membership.Broker
	log     *slog.Logger
}

// Observe implements feed.Observer.
func (r *reconfigurer) Observe(delta *metadata.Delta, image *metadata.Image) {
	changed := slices.ContainsFunc(delta.Configs, func(c metadata.ConfigResource) bool { return c.Type == metadata.BrokerResource })
	if !changed {
		return
	}
	layers := r.dynamic.Layers(image)
	r.server.SetLimits(r.limits(layers))
	r.broker.Cordon(layers)
	r.cleaner.SetOptions(commitlog.CleanerOptionsFrom(func(key string) string { return r.keys.String(config.Broker, key, layers) }))
	var idle []string
	for _, set := range []map[string]string{layers.Broker, layers.ClusterDefault} {
		for name := range set {
			if k, ok := r.keys.LookupListener(name); ok && k.NoEffect != "" {
				idle = append(idle, name)
			}
		}
	}
	logNoEffect(r.log, idle)
}

// limits returns the limits of the server. It leaves out overrides by address if a host name in them cannot be resolved.
func (r *reconfigurer) limits(l config.Layers) server.Limits {
	get := func(key string) string { return r.keys.String(config.Broker, key, l) }
	limits, err := server.LimitsFrom(get)
	if err != nil {
		r.log.Error("max.connections.per.ip.overrides is ignored", "event", "limits_unusable", "error", err)
		limits, _ = server.LimitsFrom(func(key string) string {
			if key == "max.connections.per.ip.overrides" {
				return ""
			}
			return get(key)
		})
	}
	return limits
}

// logNoEffect logs which keys are set but have no effect.
func logNoEffect(log *slog.Logger, keys []string) {
	if len(keys) > 0 {
		slices.Sort(keys)
		log.Info("some configuration keys that are set have no effect", "event", "config_no_effect", "keys", slices.Compact(keys))
	}
}

// logDifferences warns if the configuration file sets a value for which the cluster has already agreed on another one.
func logDifferences(log *slog.Logger, cfg *nodeconfig.Config, image *metadata.Image) {
	if file, cluster, differs := controller.Differs(image, cfg.Keys, cfg.Static); differs {
		log.Warn("min.insync.replicas in the configuration file differs from the cluster's, which counts; change the file, or the cluster's value with: klamm cluster config --set min.insync.replicas=N",
			"event", "config_differs", "file", file, "cluster", cluster)
	}
}
