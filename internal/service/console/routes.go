package console

import (
	"context"
	"mime"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
)

const (
	apiPrefix = "/api/v1"
	// readTimeout limits a request that reads, so that a page shows an outage soon. changeTimeout limits the others.
	readTimeout   = 15 * time.Second
	changeTimeout = 45 * time.Second
)

// rule says who may use a route. Beyond it, the brokers and services decide by the user's own rights.
type rule int

const (
	anybody rule = iota + 1 // needs no login
	reads                   // needs a login, and changes nothing
	changes                 // needs a login, and is refused in read-only mode
)

// route is one request of the API. Names go into the query or the body, because a path cannot hold every name.
type route struct {
	pattern string // the method, and the path after apiPrefix
	rule    rule
	// handle returns a value to send as JSON, nil for an empty object, or a stream.
	handle func(*request) (any, error)
}

func routes() []route {
	return slices.Concat(
		loginRoutes(),
		actionRoutes(),
		pageRoutes(),
		schemaRoutes(),
		connectorRoutes(),
		tableRoutes(),
		applicationRoutes(),
		sqlRoutes(),
		nodeRoutes(),
		balancerRoutes(),
		securityRoutes(),
		overviewRoutes(),
		topicRoutes(),
		topicChangeRoutes(),
		recordRoutes(),
		erasureRoutes(),
		groupRoutes(),
		queueRoutes(),
		transactionRoutes(),
		stopRoutes(),
		clientRoutes(),
		teamRoutes(),
		tierRoutes(),
		backupRoutes(),
		mirrorRoutes(),
	)
}

func (s *site) newAPI() http.Handler {
	mux := http.NewServeMux()
	for _, rt := range routes() {
		method, path, _ := strings.Cut(rt.pattern, " ")
		mux.HandleFunc(method+" "+apiPrefix+path, func(w http.ResponseWriter, r *http.Request) {
			if err := s.serve(w, r, rt); err != nil {
				writeError(w, err)
			}
		})
	}
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		writeError(w, failure.NotFound("route", r.Method+" "+r.URL.Path, "reload the page, which may be older than the server"))
	})
	return sameOrigin(mux)
}

// sameOrigin refuses the POSTs of other websites.
func sameOrigin(next http.Handler) http.Handler {
	origins := http.NewCrossOriginProtection()
	origins.SetDenyHandler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { writeError(w, errOtherOrigin()) }))
	return origins.Handler(next)
}

func (s *site) serve(w http.ResponseWriter, r *http.Request, rt route) error {
	if err := checkSource(r); err != nil {
		return err
	}
	timeout := readTimeout
	if rt.rule == changes {
		timeout = changeTimeout
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	q := &request{ctx: ctx, console: s, http: r, query: r.URL.Query(), header: w.Header()}
	result, err := q.run(rt)
	result = q.audited(rt, result, err)
	if err != nil {
		return err
	}
	if rt.rule == changes {
		q.logChange(rt.pattern)
	}
	if st, ok := result.(streamer); ok {
		q.serveStream(w, st)
		return nil
	}
	return writeJSON(w, r, http.StatusOK, result)
}

// run calls the handler of a route, if its rule allows that.
func (q *request) run(rt route) (any, error) {
	if rt.rule != anybody {
		if err := q.authenticate(); err != nil {
			return nil, err
		}
	}
	if rt.rule == changes {
		if err := q.checkWritable(); err != nil {
			return nil, err
		}
	}

	// A GET changes nothing, so it is repeated if it has only drawn a dead broker.
	if q.http.Method != http.MethodGet || q.client == nil {
		return rt.handle(q)
	}

	return q.read(rt.handle)
}

// read calls a handler that changes nothing, and may call it again.
func (q *request) read(handle func(*request) (any, error)) (any, error) {
	return q.askingFirst(func() (any, error) {
		return client.Persist(q.ctx, q.client, func() (any, error) { return handle(q) })
	})
}

// logChange records who has changed something. The rule changes includes it.
func (q *request) logChange(pattern string) {
	q.console.env.Logger.Info("a user changed something in the console", "event", "console_change",
		"user", q.session.user, "route", pattern, "remote", q.http.RemoteAddr)
}

// checkSource refuses what a page of another origin could send. Even a GET can start a long scan.
func checkSource(r *http.Request) error {
	if site := r.Header.Get("Sec-Fetch-Site"); site == "cross-site" || site == "same-site" {
		return errOtherOrigin()
	}
	// A form cannot have this type, and a script needs a preflight for it, which the console never answers.
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); r.Method == http.MethodPost && kind != "application/json" {
		return failure.Invalid("the request must have the Content-Type application/json")
	}
	return nil
}

func errOtherOrigin() error {
	return &failure.Error{Code: failure.CodeAuth, What: "the request comes from another website", Try: "open the console in a tab of its own"}
}
