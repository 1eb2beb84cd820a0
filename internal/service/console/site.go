package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/decode"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/service/console/openid"
)

// site is the console of one cluster. It shares no login and no connection with the others.
type site struct {
	service *Service
	path    string // after the prefix; "" for the first cluster

	o           Options
	env         service.Env
	brokers     []string
	descriptors *decode.Descriptors // may be nil
	logins      *access.Logins      // nil if anybody may use it
	provider    *openid.Provider    // nil without OpenID Connect
	sessions    *sessions
	api         http.Handler
	assistants  func() http.Handler // serves mcpPath
}

func newSite(owner *Service, path string, o Options, env service.Env) (*site, error) {
	logins, err := o.HTTP.Logins(env)
	if err != nil {
		return nil, err
	}

	s, err := openSite(o, env, logins)
	if err != nil {
		return nil, err
	}

	s.service, s.path = owner, path
	s.api = s.newAPI()
	s.assistants = sync.OnceValue(s.newMCPHandler)
	return s, s.openProvider()
}

// openSite returns a site that can run handlers, but serves no HTTP. Without logins, it acts with the credentials in env.
func openSite(o Options, env service.Env, logins *access.Logins) (s *site, err error) {
	s = &site{o: o, env: env, logins: logins, brokers: client.SplitBrokers(env.Client["bootstrap.servers"])}

	if o.Descriptors != "" {
		if s.descriptors, err = decode.ReadDescriptors(o.Descriptors); err != nil {
			return nil, fmt.Errorf("%s: %w", keyDescriptors, err)
		}
	}

	if logins != nil {
		if client.HasRegistryLogin(o.Registry) {
			return nil, errors.New("all users would share the login for the schema registry; remove it, " +
				"and each user's own is sent")
		}
		s.sessions = newSessions(logins, env.Logger)
		return s, nil
	}

	config, err := client.NewConfig(env.Client, env.Secret)
	if err != nil {
		return nil, err
	}
	s.sessions = &sessions{shared: &session{config: config, history: new(history)}}
	return s, nil
}

// base returns the path at which a browser finds the site, without a slash at its end.
func (s *site) base() string { return s.service.prefix + s.path }

func (s *site) requiresLogin() bool { return s.logins != nil }

func (s *site) health(ctx context.Context) *service.Problem {
	if s.logins == nil {
		return s.env.Reach(ctx, nil, s.sessions.shared.config)
	}

	return s.env.Reach(ctx, s.logins, nil)
}

// ServeHTTP serves a request whose path no longer has the base.
func (s *site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch path := r.URL.Path; {
	case strings.HasPrefix(path, "/api/"):
		w.Header().Set("Cache-Control", "no-store")
		s.api.ServeHTTP(w, r)
	case strings.TrimSuffix(path, "/") == mcpPath:
		s.assistants().ServeHTTP(w, r)
	case isBelow(path, "/.well-known"): // an assistant that was refused looks for OAuth there, and must not get the page
		http.NotFound(w, r)
	default:
		serveFile(w, r, s.base())
	}
}
