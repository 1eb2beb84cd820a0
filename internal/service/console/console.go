// Package console serves the web console: static files, and a JSON API under /api/v1 that calls the packages below client with
// the rights of the user who has logged in. DESIGN.md explains how to add a page.
package console

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/service"
)

const (
	// contentPolicy lets the page load nothing from other hosts, and keeps other pages from framing it.
	contentPolicy = "default-src 'self'; frame-ancestors 'none'; base-uri 'self'"
	// clustersPath is followed by the id of a further cluster.
	clustersPath = "/clusters/"
)

// Service is a console for one cluster or several.
type Service struct {
	prefix string
	sites  []*site // the first is at the root
	http   *service.HTTP
}

// New opens the listeners of a console. It connects to a cluster on the first request, or for the first sample of its history.
func New(o Options, env service.Env) (*Service, error) {
	s := &Service{prefix: o.PathPrefix}
	if err := s.addSite("", o, env); err != nil {
		return nil, err
	}

	for _, id := range slices.Sorted(maps.Keys(o.Clusters)) {
		other := *o.Clusters[id]
		login := other.HTTP.Login
		other.HTTP = o.HTTP // who can reach the listeners decides whether a cluster may do without logins
		other.HTTP.Login = login

		otherEnv := env
		otherEnv.Client, otherEnv.HasTopic = other.Client, nil
		otherEnv.Logger = env.Logger.With("cluster", id)
		if err := s.addSite(clustersPath+id, other, otherEnv); err != nil {
			return nil, fmt.Errorf("cluster %s: %w", id, err)
		}
	}

	// The listeners protect a cluster without logins by answering only to local names.
	logins := s.sites[0].logins
	if !s.RequiresLogin() {
		logins = nil
	}

	var err error
	if s.http, err = service.Listen("the console", o.HTTP, env, logins, s); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *Service) addSite(path string, o Options, env service.Env) error {
	added, err := newSite(s, path, o, env)
	if err == nil {
		s.sites = append(s.sites, added)
	}

	return err
}

// URL returns the address to open in a browser on this machine.
func (s *Service) URL() string { return s.http.URL() }

// RequiresLogin reports whether users have to log in to every cluster.
func (s *Service) RequiresLogin() bool {
	return !slices.ContainsFunc(s.sites, func(one *site) bool { return !one.requiresLogin() })
}

// Load returns nil, because a console has no state.
func (s *Service) Load(context.Context) error { return nil }

// Health returns why the console cannot reach its first cluster, or nil.
func (s *Service) Health(ctx context.Context) *service.Problem { return s.sites[0].health(ctx) }

// Run serves until ctx ends.
func (s *Service) Run(ctx context.Context) {
	var sampling sync.WaitGroup
	for _, one := range s.sites {
		sampling.Go(func() { one.keepHistory(ctx) })
	}

	s.http.Run(ctx)
	sampling.Wait()
	for _, one := range s.sites {
		one.sessions.close()
	}
}

// ServeHTTP serves the API and the files of the page.
func (s *Service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", contentPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")

	// Some proxies remove the prefix, and others do not.
	prefix := ""
	if isBelow(r.URL.Path, s.prefix) {
		prefix = s.prefix
	}

	chosen := s.sites[0]
	for _, other := range s.sites[1:] {
		if isBelow(r.URL.Path, prefix+other.path) {
			chosen = other
		}
	}
	http.StripPrefix(prefix+chosen.path, chosen).ServeHTTP(w, r)
}

// isBelow reports whether a path is a folder, which has no slash at its end, or is in it.
func isBelow(path, folder string) bool { return path == folder || strings.HasPrefix(path, folder+"/") }
