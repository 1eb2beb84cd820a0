package nodeconfig

import (
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
)

// Value returns the normalized value of a broker key at the start, without changes that were made while the broker ran.
func (c *Config) Value(key string) string {
	return c.Keys.String(config.Broker, key, config.Layers{Static: c.Static})
}

// Int returns the value of a numeric broker key at the start.
func (c *Config) Int(key string) int64 {
	return c.Keys.Int64(config.Broker, key, config.Layers{Static: c.Static})
}

// Duration returns the value of a key that is in milliseconds.
func (c *Config) Duration(key string) time.Duration {
	return time.Duration(c.Int(key)) * time.Millisecond
}

// ControllerListeners returns the names of the listeners for controllers.
func (c *Config) ControllerListeners() (names []string) {
	for _, l := range c.Listeners {
		if l.Controller {
			names = append(names, l.Name)
		}
	}
	return names
}

// BrokerAddress returns where other brokers reach a broker.
func (c *Config) BrokerAddress(b *metadata.Broker) (addr string, ok bool) {
	e, ok := b.Endpoint(c.InterBroker)
	return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))), ok
}

// SSLValues returns the value of an ssl key for a listener: its own (listener.name.NAME.KEY), or that for all. Clients that log in with
// SASL need a certificate only if the listener's own value says so (KIP-684).
func (c *Config) SSLValues(l Listener) func(key string) string {
	prefix := "listener.name." + strings.ToLower(l.Name) + "."
	return func(key string) string {
		if value, ok := c.Static[prefix+key]; ok {
			return strings.TrimSpace(value)
		}
		if l.SASL() && key == "ssl.client.auth" {
			return "none"
		}
		return c.Value(key)
	}
}
