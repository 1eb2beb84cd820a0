package supervisor

import (
	"sync"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/streams"
)

// sharedAdmin is the admin client of all queries. The first one creates it. It is safe for concurrent use.
type sharedAdmin struct {
	config *client.Config

	mu     sync.Mutex // guards client
	client *streams.AdminClient
}

// get returns the client. After an error, the next call tries again.
func (a *sharedAdmin) get() (_ *streams.AdminClient, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()

	if a.client != nil {
		return a.client, nil
	}

	c := streams.Config{ApplicationID: "klamm-sql", Brokers: a.config.Brokers}
	if c.Dial, c.SASL, err = a.config.Transport(); err != nil {
		return nil, err
	}

	a.client, err = streams.NewAdminClient(c)
	return a.client, err
}

// close must be called after the queries have stopped.
func (a *sharedAdmin) close() {
	a.mu.Lock()
	defer a.mu.Unlock()

	if a.client != nil {
		a.client.Close()
	}
}
