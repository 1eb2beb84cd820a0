package restproxy

import (
	"context"
	"net/http"

	"github.com/klamm/klamm/internal/process/version"
	"github.com/klamm/klamm/internal/service"
)

// handler serves a route. It returns the body as a value for JSON, nil for no content, or answered{}.
type handler func(*request) (any, error)

// answered is the result of a handler that has written its response.
type answered struct{}

// handlers returns the routes that need a login, by their patterns.
func handlers() map[string]handler {
	const (
		topic    = "/topics/{topic}"
		instance = "/consumers/{group}/instances/{instance}"
	)

	return map[string]handler{
		"GET /{$}":     describeServer,
		"GET /brokers": withClient(listBrokers),
		"GET /topics":  withClient(listTopics),

		"GET " + topic:                                     withClient(describeTopic),
		"GET " + topic + "/partitions":                     withClient(listPartitions),
		"GET " + topic + "/partitions/{partition}":         withClient(describePartition),
		"GET " + topic + "/partitions/{partition}/offsets": withClient(describeOffsets),
		"GET " + topic + "/keys/{key...}":                  withClient(getKey),

		"POST " + topic: produceV2,
		"POST " + topic + "/partitions/{partition}": produceV2,
		"GET " + topic + "/events":                  serveEvents,
		"GET " + topic + "/socket":                  serveSocket,

		"GET /v3/clusters": withClient(listClusters),
		"POST /v3/clusters/{cluster}" + topic + "/records": produceV3,

		"POST /consumers/{group}":                   createInstance,
		"DELETE " + instance:                        withInstance(deleteInstance),
		"POST " + instance + "/subscription":        withInstance(subscribe),
		"GET " + instance + "/subscription":         withInstance(describeSubscription),
		"DELETE " + instance + "/subscription":      withInstance(unsubscribe),
		"POST " + instance + "/assignments":         withInstance(assign),
		"GET " + instance + "/assignments":          withInstance(describeAssignment),
		"GET " + instance + "/records":              withInstance(poll),
		"POST " + instance + "/offsets":             withInstance(commit),
		"GET " + instance + "/offsets":              withInstance(describeCommitted),
		"POST " + instance + "/positions":           withInstance(seek),
		"POST " + instance + "/positions/beginning": withInstance(seekToBeginning),
		"POST " + instance + "/positions/end":       withInstance(seekToEnd),
		"POST " + instance + "/acks":                withInstance(acknowledge),
	}
}

func (s *Service) newRoutes() http.Handler {
	mux := http.NewServeMux()
	for pattern, handle := range handlers() {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { s.serve(w, r, handle) })
	}

	// Strimzi's probes.
	mux.HandleFunc("GET /healthy", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("GET /ready", func(w http.ResponseWriter, _ *http.Request) {
		if problem := s.problem(); problem != nil {
			writeProblem(w, refuse(http.StatusServiceUnavailable, "%s", problem.Public()))
		}
	})

	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		writeProblem(w, refuse(http.StatusNotFound, "the REST proxy has no route %s %.200s; GET /topics lists the topics",
			r.Method, r.URL.Path))
	})
	return mux
}

func (s *Service) problem() *service.Problem {
	if s.env.Health == nil {
		return nil
	}
	return s.env.Health.Problem()
}

func (s *Service) serve(w http.ResponseWriter, r *http.Request, handle handler) {
	// A pattern with GET also matches HEAD, which would poll records and drop them.
	if r.Method == http.MethodHead {
		w.WriteHeader(http.StatusMethodNotAllowed)
		return
	}

	q := &request{Request: r, w: w, service: s}
	var result any
	err := q.authenticate()
	if err == nil {
		result, err = handle(q)
	}

	switch _, done := result.(answered); {
	case err != nil && shouldReconnect(r, problemOf(err)):
		w.Header().Set("Content-Type", typeEvents)
		q.sendProblemEvent(err)
	case err != nil:
		writeProblem(w, problemOf(err))
	case result == nil:
		w.WriteHeader(http.StatusNoContent)
	case !done:
		q.respond(typeV2, marshal(result))
	}
}

// withClient makes a handler of a function that asks the cluster.
func withClient(ask func(context.Context, *request, *session) (any, error)) handler {
	return func(q *request) (any, error) {
		ctx, cancel := context.WithTimeout(q.Context(), q.user.config.Timeout)
		defer cancel()

		session, err := q.service.sessions.acquire(ctx, q.user)
		if err != nil {
			return nil, err
		}
		defer session.release()

		return ask(ctx, q, session)
	}
}

func describeServer(*request) (any, error) {
	return map[string]string{"bridge_version": version.Current}, nil
}
