package tables

import (
	"context"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connectclient"
	"github.com/klamm/klamm/internal/service/sqlclient"
)

// Planner turns drafts into connectors, with the rights of its clients' user.
type Planner struct {
	Cluster *client.Client
	Worker  *connectclient.Client
	// Registry is nil if none is known. RegistryURL is its URL without a login.
	Registry    *subjects.Registry
	RegistryURL string
	// ForeignRegistry says that it may not be the cluster's own, which the worker uses by default.
	ForeignRegistry bool
	// SQL finds the topics of materialized views. It may be nil.
	SQL *sqlclient.Client

	// IsComing reports whether a topic will be created before the table. It may be nil.
	IsComing func(topic string) bool
	// ComingSchemas has the types of the subjects that will be registered before it.
	ComingSchemas map[string]schema.Type
}

// Plan is a table that can be created.
type Plan struct {
	Name      string `json:"name"`
	Topic     string `json:"topic"`
	Connector string `json:"connector"`
	// KeyFormat and ValueFormat are empty if the user has named the converter.
	KeyFormat   Format `json:"key_format"`
	ValueFormat Format `json:"value_format"`
	// Config is the connector's configuration, with any secrets that the user has given.
	Config   map[string]string `json:"-"`
	Warnings []string          `json:"warnings,omitempty"`
}

// Plan returns the connector for a new table, which the worker has checked. It changes nothing.
func (p Planner) Plan(ctx context.Context, d Draft) (*Plan, error) {
	existing, err := p.Worker.TableRefs(ctx)
	if err != nil {
		return nil, err
	}
	if err := CheckFree(existing, d.FullName()); err != nil {
		return nil, err
	}

	plan, err := p.Complete(ctx, d)
	if err != nil {
		return nil, err
	}

	problems, warnings, err := p.Worker.Review(ctx, plan.Values())
	if err == nil && len(problems) > 0 {
		reasons := client.Map(problems, func(p connectclient.Problem) string { return p.Message })
		err = &failure.Error{
			Code: failure.CodeConfig, What: "table " + plan.Name + " cannot be created", Why: strings.Join(reasons, "\n"),
		}
	}

	plan.Warnings = append(plan.Warnings, warnings...)
	return plan, err
}

// CheckFree returns an error if a connector writes a table with a name.
func CheckFree(existing []herder.TableRef, name string) error {
	// Spark and DuckDB ignore the case of names.
	i := slices.IndexFunc(existing, func(t herder.TableRef) bool { return strings.EqualFold(t.Name, name) })
	if i < 0 {
		return nil
	}

	t := existing[i]
	return &failure.Error{
		Code: failure.CodeExists, What: "table " + t.Name + " already exists",
		Why: "connector " + t.Connector + " writes it from " + humanize.Some(t.Topics, 3, "others"),
		Try: "klamm table describe " + humanize.Quote(t.Name) + ", or another --name",
	}
}

// Complete adds the warehouse and the converters to a draft.
func (p Planner) Complete(ctx context.Context, d Draft) (*Plan, error) {
	if err := d.Check(); err != nil {
		return nil, err
	}

	defaults, err := p.Worker.TableDefaults(ctx)
	if err != nil {
		return nil, err
	}

	d.Name = d.FullName() // a view's table has the view's name
	source, err := p.findSource(ctx, d.Topic)
	if err != nil {
		return nil, err
	}
	d.Topic = source.topic
	d.Types = source.withTypes(d.Types)

	plan := &Plan{Name: d.Name, Topic: d.Topic, Connector: ConnectorOf(d.Name), Config: d.settings(), Warnings: source.warnings()}
	if !d.namesCatalog() {
		if len(defaults.Catalog) == 0 {
			return nil, &failure.Error{
				Code: failure.CodeConfig, What: "table " + d.Name + " needs a warehouse", Why: "the worker has no default",
				Try: "--warehouse s3://BUCKET/PREFIX, or klamm.connect.warehouse in the worker's configuration",
			}
		}
		maps.Copy(plan.Config, defaults.Catalog)
	}

	if plan.KeyFormat, plan.ValueFormat, err = p.chooseFormats(ctx, d, source); err != nil {
		return nil, err
	}
	for prefix, format := range map[string]Format{keyConverter: plan.KeyFormat, valueConverter: plan.ValueFormat} {
		maps.Copy(plan.Config, format.converter(prefix))
		if format.needsRegistry() && p.RegistryURL != "" && (p.ForeignRegistry || !defaults.HasRegistry) {
			plan.Config[prefix+"."+registryclient.KeyURL] = p.RegistryURL
		}
	}

	maps.Copy(plan.Config, d.Config)
	return plan, nil
}

// Create adds the connector of a plan.
func (p Planner) Create(ctx context.Context, plan *Plan) error {
	err := p.Worker.Create(ctx, spec.Creation{Name: plan.Connector, Config: plan.Values()})
	if err != nil && failure.From(err).Code == failure.CodeExists {
		return &failure.Error{
			Code: failure.CodeExists, What: "connector " + plan.Connector + " already exists",
			Try: "klamm connect status " + humanize.Quote(plan.Connector) + ", or another --name",
		}
	}
	return err
}

// Values returns the configuration for a request.
func (p *Plan) Values() spec.Values {
	values := spec.Values{}
	for key, value := range p.Config {
		values[key] = &value
	}
	return values
}

// findSource returns the topic with the given name, or else the topic of the view with that name.
func (p Planner) findSource(ctx context.Context, name string) (source, error) {
	var missing error = failure.NotFound("topic or view", name, "klamm topic list")
	if spec.CheckTopic(name) == nil {
		_, missing = topics.FindOne(ctx, p.Cluster, name)
	}

	switch {
	case missing == nil:
		return source{topic: name}, nil
	case failure.From(missing).Code != failure.CodeNotFound:
		return source{}, missing
	case p.IsComing != nil && p.IsComing(name):
		return source{topic: name, isComing: true}, nil
	case p.SQL == nil:
		return source{}, missing
	}

	view, err := describeView(ctx, p.SQL, name)
	if err == nil && view.topic == "" {
		err = missing
	}
	return view, err
}

// WithoutLogins returns a list of URLs without their users and passwords, for Planner.RegistryURL.
func WithoutLogins(list string) string {
	var urls []string
	for _, text := range config.SplitList(list) {
		if u, err := url.Parse(text); err == nil {
			u.User = nil
			urls = append(urls, u.String())
		}
	}
	return strings.Join(urls, ",")
}
