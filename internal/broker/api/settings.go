package api

import (
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
)

// settings is this broker's own configuration.
type settings struct {
	nodeID int32
	keys   *config.Set
	static map[string]string
}

// layers returns the layers of the broker's configuration: the values set at run time, for it and for all brokers, and its file.
func (s *settings) layers(image *metadata.Image) config.Layers {
	return config.Layers{Broker: image.Config(metadata.BrokerResource, brokerName(s.nodeID)), ClusterDefault: image.Config(metadata.BrokerResource, ""), Static: s.static}
}

// int returns a key's value at start.
func (s *settings) int(key string) int64 {
	return s.keys.Int64(config.Broker, key, config.Layers{Static: s.static})
}

// string returns a key's value at start, or "" if it is null.
func (s *settings) string(key string) string {
	return s.keys.String(config.Broker, key, config.Layers{Static: s.static})
}
