package sql

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/process/audit"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/format"
)

// Login opens a session with the rights of a user. It ignores the name and the password unless RequiresLogin is true. The error is
// as for access.Logins.Authenticate. Call end when the session and its queries are over.
func (s *Service) Login(ctx context.Context, name, password string) (session *engine.Session, end func(), err error) {
	return s.open(ctx, func(ctx context.Context) (*access.Caller, error) { return s.logins.Password(ctx, name, password) })
}

// Open opens a session as Login does, with the credentials in an HTTP request.
func (s *Service) Open(r *http.Request) (session *engine.Session, end func(), err error) {
	credentials := &http.Request{Header: http.Header{"Authorization": {r.Header.Get("Authorization")}}}

	return s.open(r.Context(), func(ctx context.Context) (*access.Caller, error) {
		return s.logins.Authenticate(credentials.WithContext(ctx))
	})
}

func (s *Service) open(ctx context.Context, authenticate authenticator) (*engine.Session, func(), error) {
	config := s.config
	var name string
	var login *access.Caller
	if s.logins != nil {
		caller, err := authenticate(ctx)
		if err != nil {
			return nil, nil, err
		}
		config = caller.Client
		name, login = caller.Name, caller
	}
	c, err := s.connections.acquire(ctx, config)
	if err != nil {
		return nil, nil, err
	}

	registry := c.registry
	if s.logins != nil && registry != nil && hasOwnLogin(s.o.Registry) {
		registry = guardedRegistry{registry: registry, client: c.registryClient, authenticate: authenticate}
	}

	session := s.engine().NewSession(engine.NewCluster(c.client, registry))
	session.Connect = engine.Connect{URL: s.o.ConnectURL, Client: c.web}
	session.OnChange = func(ctx context.Context, e audit.Entry) {
		login.Identify(ctx, &e.Caller)
		audit.OfService(s.env.Logger).Change(e)
	}

	stopWatching := func() {}
	if s.logins != nil {
		session.Login, stopWatching = access.Watch(authenticate)
		session.Identify = func(ctx context.Context) (auth.Identity, error) { return identify(ctx, c.client, name) }
	}

	return session, sync.OnceFunc(func() {
		stopWatching()
		s.connections.release(c)
	}), nil
}

// identify returns who a user is. name is the one of the login, or "" for a token.
func identify(ctx context.Context, cl *client.Client, name string) (auth.Identity, error) {
	ctx, cancel := context.WithTimeout(ctx, cl.Timeout)
	defer cancel()

	who, err := acls.Identify(ctx, cl)
	switch {
	case err != nil || who.Principal != "":
		return who, err
	case name == "":
		return who, engine.ErrUnknownUser
	}

	who.Principal = "User:" + name // Apache Kafka does not say
	return who, nil
}

// ClusterID asks the brokers for the id of the cluster.
func (s *Service) ClusterID(ctx context.Context) (string, error) {
	c, err := s.connections.acquire(ctx, s.config)
	if err != nil {
		return "", err
	}
	defer s.connections.release(c)
	ctx, cancel := context.WithTimeout(ctx, c.client.Timeout)
	defer cancel()
	q := kmsg.NewPtrMetadataRequest()
	q.Topics = []kmsg.MetadataRequestTopic{} // not nil, which would ask for all
	resp, err := q.RequestWith(ctx, c.client)
	if err != nil {
		return "", err
	}
	return client.Deref(resp.ClusterID), nil
}

// connections lets the sessions of one login share a client, and closes that when it has been unused for access.CacheTime.
type connections struct {
	registry map[string]string

	mu   sync.Mutex // guards open, and the users and idle of each
	open map[*client.Config]*connection
}

type connection struct {
	client         *client.Client
	registry       format.Registry // nil if there is none
	registryClient *registryclient.Client
	web            *http.Client

	users int
	idle  *time.Timer
}

func (p *connections) acquire(ctx context.Context, config *client.Config) (*connection, error) {
	if c := p.share(config, nil); c != nil {
		return c, nil
	}
	registry, err := openRegistry(config, p.registry)
	if err != nil {
		return nil, err
	}
	cl, err := config.Connect(ctx, kgo.ProducerLinger(0))
	if err != nil {
		return nil, err
	}
	fresh := &connection{client: cl, registry: registryOf(registry), registryClient: registry, web: config.HTTPClient()}
	c := p.share(config, fresh)
	if c != fresh {
		cl.Close()
	}
	return c, nil
}

// share adds a user to the connection of a login. If there is none, fresh becomes it, unless that is nil too.
func (p *connections) share(config *client.Config, fresh *connection) *connection {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open[config] == nil && fresh != nil {
		p.open[config] = fresh
	}
	c := p.open[config]
	if c != nil {
		c.users++
	}
	return c
}

func (p *connections) release(c *connection) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.users--; c.idle == nil {
		c.idle = time.AfterFunc(access.CacheTime, func() { p.expire(c) })
	} else {
		c.idle.Reset(access.CacheTime)
	}
}

func (p *connections) expire(c *connection) {
	p.mu.Lock()
	unused := c.users == 0 && p.open[c.client.Config] == c
	if unused {
		delete(p.open, c.client.Config)
	}
	p.mu.Unlock()
	if unused {
		c.client.Close()
	}
}

func (p *connections) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.open {
		if c.client.Close(); c.idle != nil {
			c.idle.Stop()
		}
	}
	clear(p.open)
}
