package services

import (
	"maps"
	"path/filepath"
	"strconv"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/connect"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/console"
	"github.com/klamm/klamm/internal/service/mirror"
	"github.com/klamm/klamm/internal/service/registry"
	"github.com/klamm/klamm/internal/service/restproxy"
	"github.com/klamm/klamm/internal/service/scheduler"
	"github.com/klamm/klamm/internal/service/sql"
)

// SQLStateDir is the directory in the data of a node in which klamm dev and klamm init keep the state of queries.
const SQLStateDir = ".sql"

func parseRegistry(properties map[string]string, prefix string, _ Process) (*Config, error) {
	o, err := registry.ParseOptions(properties, prefix)
	return &Config{
		HTTP:   &o.HTTP,
		Client: o.Client,
		State:  "topic " + o.Topic,
		open:   func(env service.Env) (Service, error) { return registry.New(o, env) },
	}, err
}

func connectDefaults(n *Node) map[string]string {
	properties := map[string]string{}
	if url := n.URLs[Registry]; url != "" {
		properties[registryclient.KeyURL] = url
	}
	if n.Dev {
		properties["allowed.paths"] = "."
	}
	if n.Warehouse != "" {
		properties[spec.KeyWarehouse] = n.Warehouse
	}
	return properties
}

func parseConnect(properties map[string]string, prefix string, p Process) (*Config, error) {
	o, err := connect.ParseOptions(properties, prefix, p.Environ, p.Connectors)
	if n := p.Node; n != nil {
		o.Mode, o.Worker.BesideNode = herder.OnDemand, true
		o.Worker.DevWarehouse = n.Warehouse
		if n.Dev {
			o.Mode = herder.OnDemandAlone
			o.AwaitTopic = n.AwaitTopic
		}
	}

	p.reserve(&o.Worker.Reserved)
	return Worker(o), err
}

// Worker returns the Config of a Connect worker whose options the caller has read, to check connectors with them first.
func Worker(o connect.Options) *Config {
	open := func(env service.Env) (Service, error) {
		worker, err := connect.New(o, env)
		if err == nil && o.Mode == herder.Standalone {
			o.Predecessor = worker.Herder // only its memory has the connectors
		}
		return worker, err
	}

	return &Config{
		Kind:   Named(Connect),
		HTTP:   &o.HTTP,
		Client: o.Worker.Client,
		open:   open,
	}
}

func sqlDefaults(n *Node) map[string]string {
	properties := map[string]string{sql.KeyRegistryURL: n.URLs[Registry], sql.KeyConnectURL: n.URLs[Connect]}
	if n.Dev {
		properties[sql.KeyStateDir] = filepath.Join(n.DataDir, SQLStateDir)
	}
	return properties
}

func parseSQL(properties map[string]string, prefix string, p Process) (*Config, error) {
	o, err := sql.ParseOptions(properties, prefix)
	if n := p.Node; n != nil {
		o.InMemory = n.Ephemeral
		if n.Dev {
			o.AwaitTopic = n.AwaitTopic
		}
	}

	return &Config{
		HTTP:   &o.HTTP,
		Client: o.Client,
		State:  "its command topic",
		open:   func(env service.Env) (Service, error) { return sql.New(o, env) },
	}, err
}

func restDefaults(n *Node) map[string]string {
	return map[string]string{registryclient.KeyURL: n.URLs[Registry]}
}

func parseREST(properties map[string]string, prefix string, _ Process) (*Config, error) {
	o, err := restproxy.ParseOptions(properties, prefix)
	return &Config{
		HTTP:   &o.HTTP,
		Client: o.Client,
		open:   func(env service.Env) (Service, error) { return restproxy.New(o, env) },
	}, err
}

func parseScheduler(properties map[string]string, prefix string, p Process) (*Config, error) {
	o, err := scheduler.ParseOptions(properties, prefix)
	if n := p.Node; n != nil && o.Client["bootstrap.servers"] == "" { // otherwise it may serve another cluster
		o.Name = delay.NodeClientPrefix + strconv.Itoa(int(n.ID))
		o.AwaitTopics = n.AwaitDelayTopics
	}

	return &Config{
		HTTP:   &o.HTTP,
		Client: o.Client,
		State:  "the list of delay topics",
		open:   func(env service.Env) (Service, error) { return scheduler.New(o, env) },
	}, err
}

func mirrorDefaults(n *Node) map[string]string {
	properties := map[string]string{registryclient.KeyURL: n.URLs[Registry]}
	if n.Dev {
		properties[mirror.KeyAllowedPaths] = "."
		maps.Copy(properties, mirror.FileProviders())
	}
	return properties
}

func parseMirror(properties map[string]string, prefix string, p Process) (*Config, error) {
	o, err := mirror.ParseOptions(properties, prefix, p.Environ)
	p.reserve(&o.Secrets.Reserved)
	if n := p.Node; n != nil && o.Client["bootstrap.servers"] == "" { // otherwise it may serve another cluster
		o.Name = mirrors.ServiceGroup + "-node-" + strconv.Itoa(int(n.ID))
		o.AwaitTopic = n.AwaitTopic
	}

	open := func(env service.Env) (Service, error) {
		o.Secrets.ReserveFilesOf(env.Client)
		return mirror.New(o, env)
	}
	return &Config{HTTP: &o.HTTP, Client: o.Client, State: "topic " + mirrors.StateTopic, open: open}, err
}

func consoleDefaults(n *Node) map[string]string {
	return map[string]string{
		registryclient.KeyURL: n.URLs[Registry],
		console.KeyConnectURL: n.URLs[Connect],
		console.KeySQLURL:     n.URLs[SQL],
	}
}

func parseConsole(properties map[string]string, prefix string, _ Process) (*Config, error) {
	o, err := console.ParseOptions(properties, prefix)
	return &Config{
		HTTP:   &o.HTTP,
		Client: o.Client,
		open:   func(env service.Env) (Service, error) { return console.New(o, env) },
	}, err
}
