package services

import (
	"context"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/service/secrets"
)

// Process is what a service's configuration depends on, besides its keys.
type Process struct {
	// Environ is for config providers, as NAME=value.
	Environ []string
	// Connectors are the connectors of this binary.
	Connectors []connect.Connector
	// Insecure allows services without logins that other machines can reach.
	Insecure bool
	// PrivatePaths are out of reach for connectors and mirrors, and so are the files that Kafka's security keys name in
	// PrivateConfigs.
	PrivatePaths   []string
	PrivateConfigs []map[string]string
	// Node is nil for a service that runs alone.
	Node *Node
}

func (p Process) reserve(r *secrets.Reserved) {
	r.Reserve(p.PrivatePaths...)
	for _, config := range p.PrivateConfigs {
		r.ReserveFilesOf(config)
	}
}

// Node is the node that services run beside.
type Node struct {
	// ID is the node's id.
	ID int32
	// Dev makes a service take a free port if its default one is in use, and lets connectors and mirrors use the current
	// directory.
	Dev bool
	// Ephemeral says that the node keeps its data in memory.
	Ephemeral bool
	// DataDir is its first log directory.
	DataDir string
	// Warehouse is the absolute path of the directory for the tables of klamm dev, or "".
	Warehouse string
	// Certificate has the ssl keys of the node's certificate, which serves the https listeners that have none. It may be nil.
	Certificate map[string]string
	// AwaitTopic returns nil once a topic exists.
	AwaitTopic func(ctx context.Context, name string) error
	// AwaitDelayTopics returns the delay topics once they differ from known.
	AwaitDelayTopics func(ctx context.Context, known []delay.Topic) ([]delay.Topic, error)
	// URLs has the services that have started, by name.
	URLs map[string]string
}
