package service

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/klamm/klamm/internal/service/access"
)

// firstCheckWait is how long /healthz waits for the first check of a service that has just started.
const firstCheckWait = time.Second

// pages serves what all services have, in front of the API of one.
type pages struct {
	api     http.Handler
	health  *Monitor       // may be nil
	metrics http.Handler   // nil if the API has that page
	logins  *access.Logins // nil if anybody may use the service
}

func newPages(o HTTPOptions, env Env, logins *access.Logins, api http.Handler) *pages {
	p := &pages{api: api, health: env.Health, logins: logins}
	if !o.OwnMetrics && env.Metrics != nil {
		p.metrics = promhttp.HandlerFor(env.Metrics, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError})
	}
	return p
}

func (p *pages) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	switch {
	case reads && r.URL.Path == "/healthz" && p.health != nil:
		p.serveHealth(w, r)
	case reads && r.URL.Path == "/metrics" && p.metrics != nil:
		p.serveMetrics(w, r)
	default:
		p.api.ServeHTTP(w, r)
	}
}

// serveHealth needs no login, because nobody can log in while the brokers are away.
func (p *pages) serveHealth(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), firstCheckWait)
	defer cancel()

	w.Header().Set("Cache-Control", "no-store")
	switch problem := p.health.await(ctx); {
	case problem == nil:
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		fmt.Fprintln(w, "ok")
	case p.logins == nil:
		http.Error(w, problem.Error(), http.StatusServiceUnavailable)
	default:
		http.Error(w, problem.Public(), http.StatusServiceUnavailable)
	}
}

// serveMetrics asks for the same right as a node's admin listener, because the page has the metrics of the whole process.
func (p *pages) serveMetrics(w http.ResponseWriter, r *http.Request) {
	allowed, err := p.mayDescribeCluster(r)
	switch {
	case errors.Is(err, access.ErrNoCredentials), errors.Is(err, access.ErrRejected):
		w.Header().Set("WWW-Authenticate", `Basic realm="klamm", charset="UTF-8"`)
		http.Error(w, err.Error(), http.StatusUnauthorized)
	case err != nil:
		http.Error(w, "the brokers cannot check the login now", http.StatusServiceUnavailable)
	case !allowed:
		http.Error(w, "this page needs the right to describe the cluster: klamm acl grant USER describe cluster", http.StatusForbidden)
	default:
		p.metrics.ServeHTTP(w, r)
	}
}

func (p *pages) mayDescribeCluster(r *http.Request) (bool, error) {
	if p.logins == nil {
		return true, nil
	}
	caller, err := p.logins.Authenticate(r)
	if err != nil {
		return false, err
	}
	return caller.MayDescribeCluster(r.Context())
}
