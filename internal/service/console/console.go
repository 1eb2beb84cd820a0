// Package console serves the web console: static files, and a JSON API under /api/v1 that calls the packages below client with
// the rights of the user who has logged in. DESIGN.md explains how to add a page.
package console

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/access"
)

// contentPolicy lets the page load nothing from other hosts, and keeps other pages from framing it.
const contentPolicy = "default-src 'self'; frame-ancestors 'none'; base-uri 'self'"

// Service is a console for one cluster.
type Service struct {
	o        Options
	env      service.Env
	brokers  []string
	logins   *access.Logins // nil if anybody may use it
	sessions *sessions
	api      http.Handler
	http     *service.HTTP
}

// New opens the listeners of a console. It connects to the cluster on the first request.
func New(o Options, env service.Env) (*Service, error) {
	logins, err := o.HTTP.Logins(env)
	if err != nil {
		return nil, err
	}
	s := &Service{o: o, env: env, logins: logins, brokers: client.SplitBrokers(env.Client["bootstrap.servers"])}
	if logins != nil {
		if client.HasRegistryLogin(o.Registry) {
			return nil, errors.New("all users would share the login for the schema registry; remove it, and each user's own is sent")
		}
		s.sessions = newSessions(logins)
	} else {
		config, err := client.NewConfig(env.Client, env.Secret)
		if err != nil {
			return nil, err
		}
		s.sessions = &sessions{shared: &session{config: config}}
	}
	s.api = s.newAPI()
	if s.http, err = service.Listen("the console", o.HTTP, env, logins, s); err != nil {
		return nil, err
	}
	return s, nil
}

// URL returns the address to open in a browser on this machine.
func (s *Service) URL() string { return s.http.URL() }

// RequiresLogin reports whether users have to log in.
func (s *Service) RequiresLogin() bool { return s.sessions.shared == nil }

// Load returns nil, because a console has no state.
func (s *Service) Load(context.Context) error { return nil }

// Health returns why the console cannot reach the cluster, or nil.
func (s *Service) Health(ctx context.Context) *service.Problem {
	if s.logins == nil {
		return s.env.Reach(ctx, nil, s.sessions.shared.config)
	}
	return s.env.Reach(ctx, s.logins, nil)
}

// Run serves until ctx ends.
func (s *Service) Run(ctx context.Context) {
	s.http.Run(ctx)
	s.sessions.close()
}

// ServeHTTP serves the API and the files of the page.
func (s *Service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", contentPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	if !strings.HasPrefix(r.URL.Path, "/api/") {
		serveFile(w, r)
		return
	}
	h.Set("Cache-Control", "no-store")
	s.api.ServeHTTP(w, r)
}
