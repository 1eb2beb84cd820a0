package console

import (
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connectclient"
)

func connectorRoutes() []route {
	return []route{
		{"GET /connectors", reads, listConnectors},
		{"GET /connector", reads, describeConnector},
		{"GET /connector/plugins", reads, listPlugins},
		{"GET /connector/keys", reads, listPluginKeys},
		{"POST /connector/parse", reads, parseConnector},
		{"POST /connector/secrets", reads, findSecrets},
		{"POST /connector/validate", reads, validateConnector},
		{"POST /connector/save", changes, saveConnector},
		{"POST /connector/control", changes, controlConnector},
	}
}

func (q *request) worker() (*connectclient.Client, error) {
	url, web, err := q.connectWorker()
	return &connectclient.Client{URL: url, HTTP: web, Timeout: changeTimeout}, err
}

// workerFor returns the worker for a request about one connector.
func (q *request) workerFor(name string) (*connectclient.Client, error) {
	if err := checkSegment("connector", name); err != nil {
		return nil, err
	}
	return q.worker()
}

func listConnectors(q *request) (any, error) {
	w, err := q.worker()
	if err != nil {
		return nil, err
	}
	all, err := w.List(q.ctx)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(c connectclient.Connector) bool { return !q.matches(c.Status.Name) })
	page, err := paginate(q, all)
	if err != nil {
		return nil, err
	}
	rows, masks := make([]connectclient.Summary, len(page)), map[string]spec.Mask{}
	for i, c := range page {
		rows[i] = c.Summary()
		if rows[i].Error == "" {
			continue
		}
		mask, ok := masks[rows[i].Class]
		if !ok && rows[i].Runtime == "" { // see findConnector
			if mask, err = w.Mask(q.ctx, rows[i].Class); err != nil {
				return nil, err
			}
			masks[rows[i].Class] = mask
		}
		rows[i].Error, _, _ = strings.Cut(mask.Scrub(rows[i].Error, c.Info.Config), "\n")
	}
	return list{rows, len(all)}, nil
}

func describeConnector(q *request) (any, error) {
	name := q.query.Get("name")
	w, err := q.workerFor(name)
	if err != nil {
		return nil, err
	}
	stored, err := findConnector(q, w, name)
	if err != nil {
		return nil, err
	}

	info, status, mask := stored.Info, stored.Status, stored.mask
	status.Connector.Trace = mask.Scrub(status.Connector.Trace, info.Config)
	for i := range status.Tasks {
		status.Tasks[i].Trace = mask.Scrub(status.Tasks[i].Trace, info.Config)
	}

	var notes []string
	topics, err := w.Topics(q.ctx, name)
	if err != nil {
		notes = append(notes, "it is unknown which topics the connector uses: "+mask.Scrub(err.Error(), info.Config))
	}

	return connectorDetails{
		Status:  status,
		Overall: connectclient.Connector{Status: status}.Summary().Overall,
		Config:  mask.Redact(info.Config),
		Topics:  topics,
		Version: stored.version(),
		Notes:   notes,
	}, nil
}

type connectorDetails struct {
	herder.Status
	Overall string            `json:"overall_state"`
	Config  map[string]string `json:"config"`
	Topics  []string          `json:"topics"`
	Version string            `json:"version"`
	Notes   []string          `json:"notes,omitempty"`
}

// storedConnector is a connector as its worker has sent it, which may include secrets.
type storedConnector struct {
	connectclient.Connector
	mask spec.Mask
}

func findConnector(q *request, w *connectclient.Client, name string) (c storedConnector, err error) {
	if c.Info, err = w.Info(q.ctx, name); err != nil {
		return c, err
	}

	c.Status, err = w.Status(q.ctx, name)
	if err != nil && failure.From(err).Code != failure.CodeNotFound { // Java's worker has no status for a new connector
		return c, err
	}

	// Klamm's worker hides the secrets of its Java connectors, and would need a JVM to list their keys.
	if c.Status.Runtime != "" {
		return c, nil
	}

	c.mask, err = w.Mask(q.ctx, c.Info.Config[connectclient.KeyClass])
	return c, err
}

func (c storedConnector) version() string { return versionOf(c.mask.Redact(c.Info.Config)) }

// ifSeen returns a client for changing the connector, if the user has seen its configuration. Klamm's worker checks that again
// as part of the change. With Java's, another change can still come in the moment between.
func (c storedConnector) ifSeen(w *connectclient.Client, seen string) (*connectclient.Client, error) {
	return w.IfUnchanged(c.Info), checkSeen("connector "+c.Info.Name, seen, c.version())
}

func listPlugins(q *request) (any, error) {
	w, err := q.worker()
	if err != nil {
		return nil, err
	}
	return w.Plugins(q.ctx, false)
}

func listPluginKeys(q *request) (any, error) {
	w, err := q.workerFor(q.query.Get("class"))
	if err != nil {
		return nil, err
	}
	return w.Keys(q.ctx, q.query.Get("class"))
}

func controlConnector(q *request) (any, error) {
	var body struct {
		Name, Verb, Seen string
		Failed           bool
		Task             *uint
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	w, err := q.workerFor(body.Name)
	if err != nil {
		return nil, err
	}

	stored, err := findConnector(q, w, body.Name)
	if err != nil {
		return nil, err
	}
	if w, err = stored.ifSeen(w, body.Seen); err != nil {
		return nil, err
	}

	switch body.Verb {
	case "pause", "resume", "stop":
		return nil, w.SetTarget(q.ctx, body.Name, body.Verb)
	case "delete":
		return nil, w.Delete(q.ctx, body.Name)
	case "restart":
		if body.Task != nil {
			return nil, w.RestartTask(q.ctx, body.Name, *body.Task)
		}
		return nil, w.Restart(q.ctx, body.Name, body.Failed)
	}
	return nil, failure.Invalid("verb: %q is not pause, resume, stop, restart or delete", body.Verb)
}
