package sql

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/service/sql/pgwire"
	"github.com/klamm/klamm/internal/sql/engine"
)

const (
	keyPostgresListener     = "klamm.postgres.listener"
	defaultPostgresListener = "127.0.0.1:5433"
)

// PostgresOptions say where a server speaks the Postgres protocol.
type PostgresOptions struct {
	// Addr is a host and a port, or "" for nowhere.
	Addr string
	// AnyPort makes it take a free port if its own is in use.
	AnyPort bool
}

func parsePostgresListener(value string) (PostgresOptions, error) {
	_, port, _ := net.SplitHostPort(value)
	if _, err := strconv.ParseUint(port, 10, 16); err != nil && value != "" {
		return PostgresOptions{}, errors.New("expected a host and a port, such as " + defaultPostgresListener + ", or nothing to turn it off")
	}
	return PostgresOptions{Addr: value}, nil
}

// logins returns the logins to check. Both protocols follow one rule.
func (o Options) logins(env service.Env) (*access.Logins, error) {
	if o.Postgres.Addr != "" {
		o.HTTP.Listeners = append(slices.Clone(o.HTTP.Listeners), &url.URL{Scheme: "postgres", Host: o.Postgres.Addr})
	}
	return o.HTTP.Logins(env)
}

// postgres is the open listener for the Postgres protocol.
type postgres struct {
	server   *pgwire.Server
	listener net.Listener
}

// listenPostgres returns nil if there is to be no listener. It requires TLS if the REST API has that.
func (s *Service) listenPostgres() (_ *postgres, err error) {
	o := s.o.Postgres
	if o.Addr == "" {
		return nil, nil
	}
	p := &postgres{server: &pgwire.Server{
		Open:          s.openPostgres,
		NeedsPassword: s.RequiresLogin(),
		Logger:        s.env.Logger,
		Memory:        s.env.Memory,
	}}
	if slices.ContainsFunc(s.o.HTTP.Listeners, func(u *url.URL) bool { return u.Scheme == "https" }) {
		certificates, err := auth.NewTLS(func(key string) string { return s.o.HTTP.SSL[key] }, true, s.env.Logger)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", service.ErrCertificate, err)
		}
		p.server.TLS = certificates.Server()
	}
	host, _, _ := net.SplitHostPort(o.Addr)
	if p.listener, err = s.env.Listen("tcp", o.Addr); err != nil && o.AnyPort {
		if p.listener, err = s.env.Listen("tcp", net.JoinHostPort(host, "0")); err == nil {
			s.env.Logger.Warn("the port of a service is in use, so it takes a free one", "event", "service_port_changed",
				"wanted", o.Addr, "address", p.listener.Addr().String())
		}
	}
	if err != nil {
		// Without the cause's type, the advice does not name the port of the REST API.
		return nil, fmt.Errorf("%v; set another address in %s, or an empty one to turn it off", err, keyPostgresListener)
	}
	if s.RequiresLogin() && p.server.TLS == nil && !client.Loopback(host) {
		s.env.Logger.Warn("passwords reach this listener unencrypted; use https for the REST API, which gives it TLS too",
			"event", "service_without_tls", "url", "postgres://"+o.Addr)
	}
	return p, nil
}

func (s *Service) openPostgres(ctx context.Context, user, password string) (*engine.Session, func(), error) {
	session, end, err := s.Login(ctx, user, password)
	if errors.Is(err, access.ErrRejected) || errors.Is(err, access.ErrNoCredentials) {
		err = fmt.Errorf("%w; log in as a user of the cluster", pgwire.ErrLogin)
	}
	return session, end, err
}

// PostgresURL returns the URL at which this machine reaches the Postgres protocol, or "".
func (s *Service) PostgresURL() string {
	if s.postgres == nil {
		return ""
	}
	host, _, _ := net.SplitHostPort(s.o.Postgres.Addr)
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		host = "localhost"
	}
	_, port, _ := net.SplitHostPort(s.postgres.listener.Addr().String())
	return "postgres://" + net.JoinHostPort(host, port)
}
