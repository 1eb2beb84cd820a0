package converge

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/manifest"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
	"github.com/klamm/klamm/internal/service/connectclient"
	"github.com/klamm/klamm/internal/service/secrets"
	"github.com/klamm/klamm/internal/service/tables"
)

// connector is a declared connector, with what the worker has of it.
type connector struct {
	manifest.Connector
	name string
	// section and declared say where the files have it. A table's connector has another name than the table.
	section  manifest.Section
	declared string

	worker *connectclient.Client
	mask   spec.Mask
	// stored is nil for a new connector. It has the secrets only if the worker is Java's.
	stored reconcile.Values
}

func (p *planner) planConnectors(ctx context.Context) error {
	if len(p.files.Connectors)+len(p.files.Tables) == 0 {
		return nil
	}

	listed, err := p.Worker.List(ctx)
	if err != nil {
		return err
	}
	existing := map[string]connectclient.Connector{}
	for _, c := range listed {
		existing[c.Status.Name] = c
	}

	var all []*connector
	for _, name := range sortedKeys(p.files.Connectors) {
		all = append(all, &connector{
			Connector: p.files.Connectors[name],
			name:      name,
			section:   manifest.Connectors,
			declared:  name,
		})
	}
	ofTables, err := p.connectorsOfTables(ctx, existing)
	if err != nil {
		return err
	}

	for _, c := range append(all, ofTables...) {
		c.worker = p.Worker
		c.Config = merged(c.Config)
		c.stored = existing[c.name].Info.Config
		delete(c.stored, "name")

		if c.mask, err = p.Worker.Mask(ctx, c.Config[connectclient.KeyClass]); err != nil {
			return err
		}
		p.planConnector(ctx, c, existing[c.name])
	}
	return nil
}

func (p *planner) planConnector(ctx context.Context, c *connector, old connectclient.Connector) {
	for _, key := range c.mask.Restore(c.Config, c.stored) {
		if !p.CompareOnly {
			p.refuse(p.files.Place(c.section, c.declared, key), "%s %s needs the secret in %s; write a reference to a "+
				"config provider, or add --secrets DIR for the file DIR/%[2]s/%[3]s", c.kind(), c.declared, key)
		}
	}

	change := &Change{Action: Update, Kind: c.kind(), Name: c.declared, connector: c}
	if c.stored == nil {
		change.Action = Create
		change.Details = []string{connectclient.KeyClass + ": " + c.Config[connectclient.KeyClass]}
		if c.section == manifest.Tables {
			change.Details = describeNewTable(c.Config)
		}
		p.validateConnector(ctx, c)
		p.add(change, c.create)
		return
	}

	var steps []func(context.Context) error
	if change.Details = p.compareConnector(ctx, c); len(change.Details) > 0 {
		p.validateConnector(ctx, c)
		steps = append(steps, c.replace)
	}

	if state := stateOf(old.Status.Connector.State); c.State != "" && c.State != state {
		change.Details = append(change.Details, "state: "+state+" -> "+c.State)
		steps = append(steps, c.setState)
		if c.State != manifest.Running {
			slices.Reverse(steps) // so that it does not run with its new configuration
		}
	}

	for _, run := range steps {
		p.add(change, run)
	}
	if summary := old.Summary(); len(steps) == 0 && (summary.Failed > 0 || summary.State == store.StateFailed) {
		p.warn("connector %s matches the files, but has failed; see klamm connect status %s", c.name, humanize.Quote(c.name))
	}
}

// compareConnector describes the keys that differ, without secrets.
func (p *planner) compareConnector(ctx context.Context, c *connector) (details []string) {
	old, next := reconcile.Values(c.mask.Redact(c.stored)), reconcile.Values(c.mask.Redact(c.Config))

	var unknown []string
	for _, key := range c.Config.Keys() {
		isProvided := slices.ContainsFunc(c.Secrets, func(s string) bool { return strings.Contains(c.Config[key], s) })
		isHidden := strings.Contains(c.stored[key], spec.Hidden)

		switch {
		case has(c.stored, key) && c.stored[key] == c.Config[key]:
		case isHidden && (next[key] == old[key] || old[key] == spec.Hidden && len(secrets.References(next[key])) == 0):
			unknown = append(unknown, key)
		case isProvided || has(old, key) && old[key] == next[key]:
			details = append(details, key+": differs")
		default:
			continue
		}
		delete(old, key)
		delete(next, key)
	}

	details = append(differences(old, next), details...)
	if len(unknown) == 0 {
		return details
	}

	changed, err := p.Worker.ChangedKeys(ctx, c.values())
	for _, key := range unknown {
		if slices.Contains(changed, key) {
			details = append(details, key+": differs")
		} else if err != nil && p.RewriteSecrets {
			details = append(details, key+": set again")
		}
	}
	if err != nil && len(details) == 0 {
		p.warn("connector %s: could not compare %s (%v); after a change, add --rewrite-secrets",
			c.name, humanize.List(unknown), c.scrub(err.Error()))
	}
	return details
}

func (p *planner) validateConnector(ctx context.Context, c *connector) {
	if p.CompareOnly {
		return
	}

	problems, warnings, err := p.Worker.Review(ctx, c.values())
	if err != nil {
		problems = append(problems, connectclient.Problem{Key: connectclient.KeyClass, Message: err.Error()})
	}

	for _, warning := range warnings {
		p.warn("%s: %s %s: %s", p.files.Place(c.section, c.declared, ""), c.kind(), c.declared, c.scrub(warning))
	}

	for _, problem := range problems {
		if !strings.Contains(c.Config[problem.Key], spec.Hidden) { // the worker has checked the stored one
			at := p.files.Place(c.section, c.declared, problem.Key)
			p.refuse(at, "%s %s: %s", c.kind(), c.declared, c.scrub(problem.Message))
		}
	}
}

// pruneConnectors leaves the connectors of tables to pruneTables.
func (p *planner) pruneConnectors(ctx context.Context) error {
	listed, err := p.Worker.List(ctx)
	for _, c := range listed {
		name := c.Status.Name
		if _, isTable := tables.DraftOf(c.Info.Config); !isTable && p.isPruned(manifest.Connectors, name) {
			change := deletion("connector", name, "its configuration; its offsets stay")
			change.connector = &connector{name: name}
			p.add(change, func(ctx context.Context) error { return p.Worker.Delete(ctx, name) })
		}
	}
	return err
}

// kind returns what a plan calls the connector.
func (c *connector) kind() string { return strings.TrimSuffix(string(c.section), "s") }

func (c *connector) values() spec.Values {
	values := spec.Values{"name": &c.name}
	for key, value := range c.Config {
		values[key] = &value
	}
	return values
}

func (c *connector) create(ctx context.Context) error {
	creation := spec.Creation{Name: c.name, Config: c.values()}
	if c.State != manifest.Running { // workers before Kafka 3.7 refuse the field
		creation.InitialState = strings.ToUpper(c.State)
	}

	if err := c.worker.Create(ctx, creation); err != nil {
		return c.failure(err, "create")
	}
	return c.awaitState(ctx)
}

func (c *connector) replace(ctx context.Context) error {
	return c.failure(c.worker.Replace(ctx, c.name, c.values()), "change")
}

func (c *connector) setState(ctx context.Context) error {
	verb := map[string]string{manifest.Running: "resume", manifest.Paused: "pause", manifest.Stopped: "stop"}[c.State]
	if err := c.worker.SetTarget(ctx, c.name, verb); err != nil {
		return c.failure(err, verb)
	}
	return c.awaitState(ctx)
}

// awaitState waits for the status, because that is all that the next plan can see of the wanted state.
func (c *connector) awaitState(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.worker.Timeout)
	defer cancel()

	wanted := cmp.Or(c.State, manifest.Running)
	f := &failure.Error{
		Code: failure.CodeTimeout,
		What: fmt.Sprintf("connector %s is stored, but is not %s", c.name, wanted),
		Try:  "klamm connect status " + humanize.Quote(c.name),
	}

	delays := backoff.New(10*time.Millisecond, 500*time.Millisecond)
	for {
		status, err := c.worker.Status(ctx, c.name)
		if err == nil && stateOf(status.Connector.State) == wanted {
			return nil
		}
		if !delays.Wait(ctx) {
			return f
		}
	}
}

func (c *connector) failure(err error, verb string) error {
	if err == nil {
		return nil
	}

	what := fmt.Sprintf("could not %s connector %s", verb, c.name)
	return &failure.Error{Code: failure.From(err).Code, What: what, Why: c.scrub(err.Error())}
}

func (c *connector) scrub(message string) string {
	return secrets.NewScrubber(c.Secrets).Scrub(c.mask.Scrub(message, c.Config))
}

// stateOf returns the state that a connector with a status is meant to have.
func stateOf(status store.State) string {
	if state := strings.ToLower(string(status)); state == manifest.Paused || state == manifest.Stopped {
		return state
	}
	return manifest.Running
}
