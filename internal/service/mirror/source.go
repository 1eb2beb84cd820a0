package mirror

import (
	"context"
	"errors"
	"maps"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/service/mirror/setup"
)

// rateLimitWait is how long a request to a registry may wait for its rate limit. Hosted ones count requests by the minute.
const rateLimitWait = 90 * time.Second

// source connects to a mirror's source and its registry on demand. It is safe for concurrent use.
type source struct {
	service    *Service
	definition *mirrors.Definition
	scrubber   atomic.Pointer[func(string) string]

	connection atomic.Pointer[connection]
}

// connection is a client, and the properties that it was made from.
type connection struct {
	*client.Client
	resolved map[string]string
}

// connect returns the source's client, and connects if there is none yet.
func (s *source) connect(ctx context.Context) (*client.Client, error) {
	if c := s.connection.Load(); c != nil {
		return c.Client, nil
	}

	resolved, err := s.resolve()
	if err != nil {
		return nil, err
	}

	config, err := client.NewConfig(resolved, nil)
	if err != nil {
		return nil, err
	}

	config.MarkDelegated()
	if s.definition.Client["client.id"] == "" {
		config.Name = mirrors.ServiceGroup + "-" + s.definition.Name
	}
	if dial := s.service.env.Dial; dial != nil {
		config.UseDialer(dial)
	}

	cl, err := config.Connect(ctx)
	if err != nil {
		return nil, err
	}

	if !s.connection.CompareAndSwap(nil, &connection{cl, resolved}) { // another caller was faster
		cl.Close()
	}
	return s.connection.Load().Client, nil
}

// resolve returns the definition's properties for the source and its registry, with their secrets.
func (s *source) resolve() (map[string]string, error) {
	values := maps.Clone(s.definition.Properties)
	maps.DeleteFunc(values, func(key, _ string) bool {
		_, isRegistry := client.RegistryProperty(key)
		_, isClient := s.definition.Client[key]
		return !isRegistry && !isClient
	})

	resolved, scrub, err := s.service.options.Secrets.Resolve(values)
	if err == nil {
		s.scrubber.Store(&scrub)
	}
	return resolved, err
}

// outdated reports whether a secret has changed since the client connected.
func (s *source) outdated() bool {
	c := s.connection.Load()
	if c == nil {
		return false
	}

	resolved, err := s.resolve()
	return err == nil && !maps.Equal(resolved, c.resolved)
}

// scrub removes the source's secrets from a message.
func (s *source) scrub(message string) string {
	if scrub := s.scrubber.Load(); scrub != nil {
		return (*scrub)(message)
	}
	return message
}

// registries returns the clients of both schema registries, or none if the definition names no registry. It needs connect.
func (s *source) registries() (r setup.Registries, err error) {
	if s.definition.Registry[keyRegistryURL] == "" {
		return r, nil
	}
	if s.service.options.Registry[keyRegistryURL] == "" {
		return r, errors.New("the mirror service knows no schema registry here; give it " + registryclient.KeyURL)
	}

	c := s.connection.Load()
	properties := map[string]string{}
	for key, value := range c.resolved {
		if short, ok := client.RegistryProperty(key); ok {
			properties[short] = value
		}
	}

	// Nobody has said that the source's registry may see the login of its brokers.
	if r.From, err = registryOf(c.Config, properties, false); err != nil {
		return setup.Registries{}, err
	}
	if r.To, err = registryOf(s.service.config, s.service.options.Registry, true); err != nil {
		return setup.Registries{}, err
	}
	return r, nil
}

// keyRegistryURL is the short name of a registry's URL.
var keyRegistryURL, _ = client.RegistryProperty(registryclient.KeyURL)

func registryOf(config *client.Config, properties map[string]string, sameCluster bool) (*registryclient.Client, error) {
	o, err := config.Registry(properties, sameCluster)
	if err != nil {
		return nil, err
	}

	o.RateLimitWait = rateLimitWait
	return registryclient.New(o)
}

func (s *source) close() {
	if c := s.connection.Load(); c != nil {
		c.Close()
	}
}
