package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/process/httpserver"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/service/access"
)

// reopenDelay is the pause before a listener that has failed is opened again.
const reopenDelay = time.Second

// HTTPOptions say where a service listens, and who may use it.
type HTTPOptions struct {
	// Listeners are URLs with the scheme http or https, a host and a port.
	Listeners []*url.URL
	// AnyPort makes a listener take a free port if its own is in use.
	AnyPort bool
	// HTTP2 offers HTTP/2 too, also without TLS.
	HTTP2 bool
	// SSL holds Kafka's ssl keys for the https listeners.
	SSL map[string]string
	// Login holds client properties that replace the service's own when it checks the logins of its users.
	Login map[string]string
	// RequireLogin refuses to start without logins, even on loopback.
	RequireLogin bool
	// Insecure allows a service without logins that other machines can reach, or whose own connection is authenticated.
	Insecure bool
	// OwnMetrics says that the API serves /metrics, with a rule of its own for who may see it.
	OwnMetrics bool
}

// InheritSSL gives the listeners the ssl keys among some properties, unless they have a certificate. Their own keys stay.
func (o *HTTPOptions) InheritSSL(properties map[string]string) {
	if HasCertificate(o.SSL, "") {
		return
	}

	for key, value := range properties {
		if _, isSet := o.SSL[key]; !isSet && strings.HasPrefix(key, "ssl.") {
			o.SSL[key] = strings.TrimSpace(value)
		}
	}
}

// HasCertificate reports whether Kafka's ssl keys with a prefix name a private key.
func HasCertificate(properties map[string]string, prefix string) bool {
	return properties[prefix+"ssl.keystore.location"] != "" || properties[prefix+"ssl.keystore.key"] != ""
}

// ParseListeners parses a list of URLs. An empty host means all interfaces.
func ParseListeners(list string) (listeners []*url.URL, err error) {
	for text := range strings.SplitSeq(list, ",") {
		u, err := url.Parse(strings.TrimSpace(text))
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.User != nil || strings.Trim(u.Path, "/") != "" {
			return nil, errors.New("expected URLs such as http://localhost:8081 or https://0.0.0.0:8081")
		}
		if _, err := strconv.ParseUint(u.Port(), 10, 16); err != nil {
			return nil, fmt.Errorf("%s needs a port from 0 to 65535", u)
		}
		listeners = append(listeners, &url.URL{Scheme: u.Scheme, Host: u.Host})
	}
	return listeners, nil
}

// Logins returns the logins that a service has to check, or nil if anybody may use it. It refuses a service that would give
// strangers its own access to the cluster.
func (o HTTPOptions) Logins(env Env) (*access.Logins, error) {
	properties := maps.Clone(env.Client)
	maps.Copy(properties, o.Login)
	if access.UsesSASL(properties) || len(o.Login) > 0 {
		return access.NewLogins(properties, env.Secret)
	}
	const remedy = "connect it to a listener with SASL"
	exposed := slices.IndexFunc(o.Listeners, func(u *url.URL) bool { return !client.Loopback(u.Hostname()) })
	switch {
	case o.RequireLogin:
		return nil, errors.New("its configuration asks for logins, but the brokers have none to check; " + remedy)
	case o.Insecure:
	case exposed >= 0:
		return nil, fmt.Errorf("other machines can reach %s, and the brokers have no logins to check; %s, listen on localhost, "+
			"or add --insecure-listen", o.Listeners[exposed], remedy)
	case logsInByCertificate(properties):
		return nil, errors.New("it authenticates with a certificate, so the brokers cannot check its users; " +
			"name a listener with SASL in its login properties, or add --insecure-listen")
	}
	return nil, nil
}

func logsInByCertificate(properties map[string]string) bool {
	return strings.EqualFold(properties["security.protocol"], "SSL") && slices.ContainsFunc(
		[]string{"ssl.keystore.location", "ssl.keystore.key", "ssl.key.location", "ssl.key.pem"},
		func(key string) bool { return properties[key] != "" })
}

// HTTP is the open listeners of a service.
type HTTP struct {
	env       Env
	listeners []*listener
}

type listener struct {
	url     *url.URL
	options httpserver.Options
	server  *httpserver.Server
}

// ErrCertificate is wrapped by the error of Listen if the ssl keys of an https listener are missing or wrong.
var ErrCertificate = errors.New("cannot set up TLS")

// Listen opens the listeners of a service. name is what messages call it. logins is what HTTPOptions.Logins has returned.
func Listen(name string, o HTTPOptions, env Env, logins *access.Logins, api http.Handler) (*HTTP, error) {
	h := &HTTP{env: env}
	api = withAccount(env.Memory, newPages(o, env, logins, api))
	for _, u := range o.Listeners {
		l := &listener{url: u, options: httpserver.Options{
			Name: name, Addr: u.Host, Listen: env.Listen, API: api, HTTP2: o.HTTP2, Authenticates: logins != nil, Logger: env.Logger,
		}}
		if err := l.open(o, env); err != nil {
			for _, opened := range h.listeners {
				_ = opened.server.Close()
			}
			return nil, fmt.Errorf("listener %s: %w", u, err)
		}
		if logins != nil && u.Scheme == "http" && !client.Loopback(u.Hostname()) {
			env.Logger.Warn("passwords reach this listener unencrypted; use https", "event", "service_without_tls", "url", l.url.String())
		}
		h.listeners = append(h.listeners, l)
	}
	return h, nil
}

// URL returns the URL at which this machine reaches the first listener.
func (h *HTTP) URL() string {
	u := *h.listeners[0].url
	if ip := net.ParseIP(u.Hostname()); u.Hostname() == "" || ip != nil && ip.IsUnspecified() {
		u.Host = net.JoinHostPort("localhost", u.Port())
	}
	return u.String()
}

// Run serves until ctx ends. It opens a listener again if it fails.
func (h *HTTP) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, l := range h.listeners {
		wg.Go(func() { h.serve(ctx, l) })
	}
}

func (h *HTTP) serve(ctx context.Context, l *listener) {
	for server := l.server; server != nil; {
		err := server.Run(ctx)
		server = h.reopen(ctx, l, err)
	}
}

// reopen opens a listener that has ended with err. It returns nil when ctx ends.
func (h *HTTP) reopen(ctx context.Context, l *listener, err error) (server *httpserver.Server) {
	h.env.Health.countFailedListeners(1)
	defer h.env.Health.countFailedListeners(-1)

	for server == nil && ctx.Err() == nil {
		h.env.Logger.Error("a listener of a service failed, and is opened again", "event", "service_restarting",
			"url", l.url.String(), "error", err)
		if client.Sleep(ctx, reopenDelay) {
			server, err = httpserver.Listen(l.options)
		}
	}
	return server
}

func (l *listener) open(o HTTPOptions, env Env) (err error) {
	if l.url.Scheme == "https" {
		certificates, err := auth.NewTLS(func(key string) string { return o.SSL[key] }, true, env.Logger)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrCertificate, err)
		}
		l.options.TLS = certificates.Server()
	}
	l.server, err = httpserver.Listen(l.options)
	if err != nil && o.AnyPort {
		l.options.Addr = net.JoinHostPort(l.url.Hostname(), "0")
		var other error
		if l.server, other = httpserver.Listen(l.options); other == nil {
			env.Logger.Warn("the port of a service is in use, so it takes a free one", "event", "service_port_changed",
				"wanted", l.url.Host, "address", l.server.Addr().String())
		}
		err = other
	}
	if err != nil {
		return err
	}
	_, port, _ := net.SplitHostPort(l.server.Addr().String())
	l.url = &url.URL{Scheme: l.url.Scheme, Host: net.JoinHostPort(l.url.Hostname(), cmp.Or(port, l.url.Port()))}
	l.options.Addr = l.url.Host
	return nil
}
