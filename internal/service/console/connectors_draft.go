package console

import (
	"strings"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connectclient"
	"github.com/klamm/klamm/internal/service/secrets"
)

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

// findSecrets says for each key of a form whether the worker would hide its value or a part of it, whatever the plugin defines.
func findSecrets(q *request) (any, error) {
	var body struct{ Config map[string]string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	isSecret := map[string]bool{}
	for key, value := range body.Config {
		// A key that is secret by its name counts even while its value is empty, so that no letter shows.
		isSecret[key] = secrets.Redact(key, value) != value || secrets.Redact(key, "any") != "any"
	}
	return isSecret, nil
}

// connectorDraft is a configuration from the page, with the stored secrets in place of their masks.
type connectorDraft struct {
	worker  *connectclient.Client
	name    string
	replace bool
	config  map[string]string
	mask    spec.Mask
	// stored is the connector that it replaces, and seen the version of that which the user has edited.
	stored storedConnector
	seen   string
	// unknown are the keys with a mask that stands for no stored secret.
	unknown []string
}

func readConnectorDraft(q *request) (*connectorDraft, error) {
	var body struct {
		Config  map[string]string
		Replace bool
		Seen    string
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	d := &connectorDraft{name: body.Config["name"], replace: body.Replace, config: body.Config, seen: body.Seen}
	class := d.config[connectclient.KeyClass]
	if checkSegment("connector", d.name) != nil || checkSegment("class", class) != nil {
		return nil, failure.Invalid("a connector needs a name and a class")
	}
	var err error
	if d.worker, err = q.worker(); err != nil {
		return nil, err
	}
	if d.replace {
		if d.stored, err = findConnector(q, d.worker, d.name); err != nil {
			return nil, err
		}
		// Another plugin could take the stored secrets for ordinary values.
		if d.stored.Info.Config[connectclient.KeyClass] != class {
			return nil, failure.Invalid("the class of connector %s cannot be changed here; create another connector", d.name)
		}
	}
	d.mask, err = d.worker.Mask(q.ctx, class)
	d.unknown = d.mask.Restore(d.config, d.stored.Info.Config)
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
	f.Why = d.mask.Scrub(f.Why, d.config)
	if f.Code == failure.CodeExists {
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
	found, warnings, err := d.worker.Review(q.ctx, d.values())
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

	for i, warning := range warnings {
		warnings[i] = d.mask.Scrub(warning, d.config)
	}

	return struct {
		Problems []connectclient.Problem `json:"problems"`
		Warnings []string                `json:"warnings"`
	}{problems, append([]string{}, warnings...)}, d.scrub(err)
}

func saveConnector(q *request) (any, error) {
	d, err := readConnectorDraft(q)
	switch {
	case err != nil:
		return nil, err
	case len(d.unknown) > 0:
		return nil, &failure.Error{
			Code: failure.CodeConfig,
			What: strings.Join(d.unknown, ", ") + " cannot be saved",
			Why:  maskedMessage,
		}
	case !d.replace:
		return nil, d.scrub(d.worker.Create(q.ctx, spec.Creation{Name: d.name, Config: d.values()}))
	}

	w, err := d.stored.ifSeen(d.worker, d.seen)
	if err != nil {
		return nil, err
	}
	return nil, d.scrub(w.Replace(q.ctx, d.name, d.values()))
}
