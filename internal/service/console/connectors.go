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
		if rows[i] = c.Summary(); rows[i].Error == "" {
			continue
		}
		mask, ok := masks[rows[i].Class]
		if !ok && rows[i].Runtime == "" { // see describeConnector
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
	info, err := w.Info(q.ctx, name)
	if err != nil {
		return nil, err
	}
	status, err := w.Status(q.ctx, name)
	if err != nil && failure.From(err).Code != failure.CodeNotFound { // Java's worker has no status for a new connector
		return nil, err
	}

	// Klamm's worker hides the secrets of its Java connectors, and would need a JVM to list their keys.
	var mask spec.Mask
	if status.Runtime == "" {
		if mask, err = w.Mask(q.ctx, info.Config[connectclient.KeyClass]); err != nil {
			return nil, err
		}
	}

	status.Connector.Trace = mask.Scrub(status.Connector.Trace, info.Config)
	for i := range status.Tasks {
		status.Tasks[i].Trace = mask.Scrub(status.Tasks[i].Trace, info.Config)
	}
	topics, _ := w.Topics(q.ctx, name) // a worker may not track them
	return struct {
		herder.Status
		Config map[string]string `json:"config"`
		Topics []string          `json:"topics"`
	}{status, mask.Redact(info.Config), topics}, nil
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

// parseConnector returns the configuration in a file that the user has pasted.
func parseConnector(q *request) (any, error) {
	var body struct{ Text string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	creation, err := spec.ParseFile("the text", []byte(body.Text))
	if err != nil {
		return nil, failure.Input(err, "this is not a connector's properties or JSON")
	}
	return creation.Config.Set(), nil
}

// connectorDraft is a configuration from the page, with the stored secrets in place of their masks.
type connectorDraft struct {
	worker  *connectclient.Client
	name    string
	replace bool
	config  map[string]string
	mask    spec.Mask
	// unknown are the keys with a mask that stands for no stored secret.
	unknown []string
}

func readConnectorDraft(q *request) (*connectorDraft, error) {
	var body struct {
		Config  map[string]string
		Replace bool
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	d := &connectorDraft{name: body.Config["name"], replace: body.Replace, config: body.Config}
	class := d.config[connectclient.KeyClass]
	if checkSegment("connector", d.name) != nil || checkSegment("class", class) != nil {
		return nil, failure.Invalid("a connector needs a name and a class")
	}
	var err error
	if d.worker, err = q.worker(); err != nil {
		return nil, err
	}
	var stored herder.Info
	if d.replace {
		if stored, err = d.worker.Info(q.ctx, d.name); err != nil {
			return nil, err
		}
		// Another plugin could take the stored secrets for ordinary values.
		if stored.Config[connectclient.KeyClass] != class {
			return nil, failure.Invalid("the class of connector %s cannot be changed here; create another connector", d.name)
		}
	}
	d.mask, err = d.worker.Mask(q.ctx, class)
	d.unknown = d.mask.Restore(d.config, stored.Config)
	return d, err
}

func (d *connectorDraft) values() spec.Values {
	values := spec.Values{}
	for key, value := range d.config {
		values[key] = &value
	}
	return values
}

// scrub removes the secrets from a failure of the worker.
func (d *connectorDraft) scrub(err error) error {
	if err == nil {
		return nil
	}
	f := failure.From(err)
	if f.Why = d.mask.Scrub(f.Why, d.config); f.Code == failure.CodeExists {
		f.Try = "another name, or edit that connector"
	}
	return f
}

const maskedMessage = "The value contains " + spec.Hidden + " in place of a secret. Type the secret again, or undo the change."

func validateConnector(q *request) (any, error) {
	if err := q.checkWritable(); err != nil { // the worker connects to the other system
		return nil, err
	}
	d, err := readConnectorDraft(q)
	if err != nil {
		return nil, err
	}
	found, err := d.worker.Validate(q.ctx, d.values())
	problems := []connectclient.Problem{}
	for _, key := range d.unknown {
		problems = append(problems, connectclient.Problem{Key: key, Message: maskedMessage})
	}
	for _, p := range found {
		// Klamm's worker reveals no secret, and puts them back only when it saves a configuration.
		if !strings.Contains(d.config[p.Key], spec.Hidden) {
			problems = append(problems, connectclient.Problem{Key: p.Key, Message: d.mask.Scrub(p.Message, d.config)})
		}
	}
	return problems, d.scrub(err)
}

func saveConnector(q *request) (any, error) {
	d, err := readConnectorDraft(q)
	switch {
	case err != nil:
		return nil, err
	case len(d.unknown) > 0:
		return nil, &failure.Error{Code: failure.CodeConfig, What: strings.Join(d.unknown, ", ") + " cannot be saved", Why: maskedMessage}
	case d.replace:
		return nil, d.scrub(d.worker.Replace(q.ctx, d.name, d.values()))
	}
	return nil, d.scrub(d.worker.Create(q.ctx, spec.Creation{Name: d.name, Config: d.values()}))
}

func controlConnector(q *request) (any, error) {
	var body struct {
		Name, Verb string
		Failed     bool
		Task       *uint
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	w, err := q.workerFor(body.Name)
	if err != nil {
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
