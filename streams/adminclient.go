package streams

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/streams/internal/engine"
)

// AdminClient looks up topics and offsets for several applications, and creates their internal topics. A process with many
// applications on one cluster saves connections and memory by giving all the same [Config.AdminClient]. Such
// applications also close their own connections sooner while they have no input.
type AdminClient struct{ client *kgo.Client }

// NewAdminClient returns a client that connects on its first request. It uses the Brokers, TLS, SASL and Dial of a configuration,
// and the ApplicationID for its client id. That user needs the rights of all applications that use the client.
func NewAdminClient(c Config) (*AdminClient, error) {
	if err := c.check(); err != nil {
		return nil, err
	}

	client, err := engine.NewClient(c.ApplicationID+"-admin", c.clientOptions())
	if err != nil {
		return nil, err
	}

	return &AdminClient{client}, nil
}

// Close closes the connections. Call it after the applications have stopped.
func (a *AdminClient) Close() { a.client.Close() }
