// Package httpserver serves HTTP beside a broker or a service. It limits connections and requests, and provides TLS,
// authentication, a check of the Host header, /livez and profiles.
package httpserver

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"strings"
	"sync"
	"time"
)

const (
	// maxConnections is the maximum number of connections.
	maxConnections = 32
	// maxRequests is the maximum number of requests at a time, except that each address may have one. The other connections are left for health
	// checks.
	maxRequests = 24
	// bodyTimeout is how long a client may take to send the body of a request, which no page needs.
	bodyTimeout = 5 * time.Second
	// pageTimeout is how long it may take to produce and send a page.
	pageTimeout = time.Minute
	// queueTimeout is how long a request waits for its turn.
	queueTimeout = 10 * time.Second
)

// The same limits for a server with an API, which many applications use at once.
const (
	maxAPIConnections = 4096
	maxAPIRequests    = 1024
	apiBodyTimeout    = 30 * time.Second
	maxAPIHeaderBytes = 64 << 10
)

// Options configure a Server.
type Options struct {
	// Name is what messages call the owner of the server, such as "the node".
	Name string
	// Addr is the address (host:port) to listen on.
	Addr string
	// Listen opens the socket, like net.Listen.
	Listen func(network, addr string) (net.Listener, error)
	// TLS secures connections; nil means plain HTTP.
	TLS *tls.Config
	// Guard authenticates and authorizes requests; nil admits everybody.
	Guard *Guard
	// API serves applications, in place of operators' pages. Such a server has higher limits, no throttles and no profiles.
	API http.Handler
	// HTTP2 offers HTTP/2 too, also without TLS.
	HTTP2 bool
	// Authenticates says that API checks credentials by itself, so the server accepts any Host header.
	Authenticates bool
	// Logger receives the errors of connections, at debug level.
	Logger *slog.Logger
}

// Server serves pages to operators. It throttles them, so that they leave most of the processor to clients. The health
// checks /livez and /readyz are exempt.
type Server struct {
	name     string
	listener net.Listener
	server   *http.Server
	host     string // as it is configured
	mux      *http.ServeMux
	guard    *Guard
	profiles throttle
	pages    throttle // other pages, except health

	api            http.Handler // nil for operators' pages
	checksHost     bool
	maxConnections int
	maxRequests    int
	bodyTimeout    time.Duration

	mu       sync.Mutex             // guards what follows, and additions to inFlight
	open     int                    // connections
	idle     map[net.Conn]time.Time // those without a request, and since when
	stopped  bool
	inFlight sync.WaitGroup // requests in progress
	busy     int            // the same without health checks
	byAddr   map[string]int // the same by address
}

// Listen opens the socket of a server that has /livez and /debug/pprof. Add other pages with Handle, then call Run.
func Listen(o Options) (*Server, error) {
	l, err := o.Listen("tcp", o.Addr)
	if err != nil {
		return nil, err
	}
	if o.TLS != nil && o.HTTP2 {
		o.TLS = offerHTTP2(o.TLS)
	}
	if o.TLS != nil {
		l = tls.NewListener(l, o.TLS)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("ok\n")) })
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	host, _, _ := net.SplitHostPort(o.Addr)
	s := &Server{
		name: o.Name, listener: l, host: host, mux: mux, guard: o.Guard,
		profiles: newThrottle(1), pages: newThrottle(2), idle: map[net.Conn]time.Time{}, byAddr: map[string]int{},
		api: o.API, checksHost: o.Guard == nil && !o.Authenticates,
		maxConnections: maxConnections, maxRequests: maxRequests, bodyTimeout: bodyTimeout,
	}
	if o.API != nil {
		s.maxConnections, s.maxRequests, s.bodyTimeout = maxAPIConnections, maxAPIRequests, apiBodyTimeout
	}
	s.server = &http.Server{
		Handler:           http.HandlerFunc(s.serve),
		ConnState:         s.trackConn,
		ReadHeaderTimeout: 10 * time.Second,
		IdleTimeout:       time.Minute,
		ErrorLog:          slog.NewLogLogger(o.Logger.Handler(), slog.LevelDebug),
	}
	if o.API != nil {
		s.server.MaxHeaderBytes = maxAPIHeaderBytes
	}
	if o.HTTP2 {
		s.server.Protocols = new(http.Protocols)
		s.server.Protocols.SetHTTP1(true)
		s.server.Protocols.SetHTTP2(true)
		s.server.Protocols.SetUnencryptedHTTP2(true)
	}
	return s, nil
}

// offerHTTP2 returns a copy of a configuration that negotiates HTTP/2, also after it has reloaded its certificates.
func offerHTTP2(c *tls.Config) *tls.Config {
	c = c.Clone()
	c.NextProtos = []string{"h2", "http/1.1"}
	if current := c.GetConfigForClient; current != nil {
		c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			chosen, err := current(hello)
			if chosen != nil {
				chosen = offerHTTP2(chosen)
			}
			return chosen, err
		}
	}
	return c
}

// Handle adds a page. The pattern is that of http.ServeMux.
func (s *Server) Handle(pattern string, page http.Handler) { s.mux.Handle(pattern, page) }

// Addr returns the address that the server listens on.
func (s *Server) Addr() net.Addr { return s.listener.Addr() }

// Close closes the socket of a server that will not run.
func (s *Server) Close() error { return s.listener.Close() }

// Run serves until ctx ends. It then closes all connections, which cancels their requests, and returns when these
// have ended.
func (s *Server) Run(ctx context.Context) error {
	stop := context.AfterFunc(ctx, func() { _ = s.server.Close() })
	defer stop()
	err := s.server.Serve(s.listener)
	s.mu.Lock()
	s.stopped = true
	s.mu.Unlock()
	s.inFlight.Wait()
	if err != nil && !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// trackConn closes connections beyond maxConnections. It begins with the one that has been idle longest, so that nobody can keep health checks out
// by holding connections.
func (s *Server) trackConn(c net.Conn, state http.ConnState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.idle, c)
	switch state {
	case http.StateNew:
		s.open++
		s.idle[c] = time.Now()
	case http.StateIdle:
		s.idle[c] = time.Now()
	case http.StateClosed, http.StateHijacked:
		s.open--
	}
	if state != http.StateNew || s.open <= s.maxConnections {
		return
	}
	oldest := c
	for other, since := range s.idle {
		if since.Before(s.idle[oldest]) {
			oldest = other
		}
	}
	delete(s.idle, oldest)
	if secured, ok := oldest.(*tls.Conn); ok {
		oldest = secured.NetConn() // TLS would wait to say goodbye
	}
	_ = oldest.Close()
}

// serve serves a request unless the listener has stopped, so that no page reads the state of a component that has ended.
func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	stopped := s.stopped
	if !stopped {
		s.inFlight.Add(1)
	}
	s.mu.Unlock()
	if stopped {
		http.Error(w, s.name+" is stopping", http.StatusServiceUnavailable)
		return
	}
	defer s.inFlight.Done()

	if s.api != nil {
		var drain func()
		r, drain = withDrainedBody(w, r)
		defer drain()
	}

	// An earlier request on this connection may have left another deadline.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(queueTimeout + pageTimeout)) // works on all our listeners

	if r.ContentLength != 0 { // the server reads the body, too
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(s.bodyTimeout))
	}
	health := r.URL.Path == "/livez" || r.URL.Path == "/readyz" || s.api != nil && r.URL.Path == "/healthz"
	if !health || r.Header.Get("Authorization") != "" {
		from := RemoteAddr(r).IP.String()
		defer s.trackRequest(from, -1)
		if s.trackRequest(from, 1) {
			message := fmt.Sprintf("too many requests: the limit is %d at a time; try again later", s.maxRequests)
			http.Error(w, message, http.StatusServiceUnavailable)
			return
		}
	}
	if s.checksHost && s.isRebinding(r.Host) {
		http.Error(w, "this page is only for this machine; ask for it under the name localhost", http.StatusForbidden)
		return
	}
	if !s.guard.admit(w, r) {
		return
	}
	if s.api != nil && r.URL.Path != "/livez" {
		s.api.ServeHTTP(w, r)
		return
	}
	limit := s.pages
	switch {
	case strings.HasPrefix(r.URL.Path, "/debug/pprof/"):
		limit = s.profiles
		_ = http.NewResponseController(w).SetWriteDeadline(time.Time{}) // the request says how long they take
	case health:
		limit = nil
	}
	if limit != nil {
		if !limit.acquire(r.Context()) {
			http.Error(w, "too many requests for pages like this one; try again later", http.StatusServiceUnavailable)
			return
		}
		defer limit.release(time.Now())
	}
	s.mux.ServeHTTP(w, r)
}

// trackRequest adds n requests of an address to those in progress, and reports whether there are too many. Nobody can keep others out by asking a lot.
func (s *Server) trackRequest(from string, n int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy += n
	if s.byAddr[from] += n; s.byAddr[from] == 0 {
		delete(s.byAddr, from)
	}
	return s.busy > s.maxRequests && s.byAddr[from] > 1
}

// isRebinding reports whether the name under which a client asks a listener that is only for this machine belongs to a website. Its domain can
// have the address 127.0.0.1, and then a browser on this machine would let it read our pages.
func (s *Server) isRebinding(name string) bool {
	if tcp, ok := s.listener.Addr().(*net.TCPAddr); !ok || !tcp.IP.IsLoopback() {
		return false
	}
	if host, _, err := net.SplitHostPort(name); err == nil {
		name = host
	}
	return strings.Contains(name, ".") && net.ParseIP(name) == nil && !strings.EqualFold(name, s.host)
}
