package converge

import (
	"context"
	"strings"

	"github.com/klamm/klamm/internal/client/manifest"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connectclient"
	"github.com/klamm/klamm/internal/service/tables"
)

// connectorsOfTables returns the connectors that the declared tables stand for.
func (p *planner) connectorsOfTables(
	ctx context.Context, existing map[string]connectclient.Connector,
) (all []*connector, err error) {
	if len(p.files.Tables) == 0 {
		return nil, nil
	}

	written, err := p.Worker.TableRefs(ctx)
	if err != nil {
		return nil, err
	}

	completer := p.tablePlanner()
	for _, name := range sortedKeys(p.files.Tables) {
		t, at := p.files.Tables[name], p.files.Place(manifest.Tables, name, "")
		c := &connector{Connector: t.Connector, name: tables.ConnectorOf(name), section: manifest.Tables, declared: name}
		if has(p.files.Connectors, c.name) {
			p.refuse(at, "table %s is also declared as connector %s; declare it once", name, c.name)
			continue
		}

		var plan *tables.Plan
		if old, exists := existing[c.name]; exists {
			plan, err = completer.Revise(ctx, draftOf(name, t), old.Info.Config)
		} else if err = tables.CheckFree(written, name); err == nil {
			plan, err = completer.Complete(ctx, draftOf(name, t))
			written = append(written, herder.TableRef{Name: name, Connector: c.name, Topics: []string{t.Topic}})
		}

		if p.check(at, err) {
			for _, warning := range plan.Warnings {
				if !has(existing, c.name) {
					p.warn("%s: table %s: %s", at, name, warning)
				}
			}

			c.Config = plan.Config
			delete(c.Config, "name")
			all = append(all, c)
		}
	}

	return all, nil
}

// tablePlanner returns a planner that knows the topics and the schemas that will exist when the tables are created.
func (p *planner) tablePlanner() tables.Planner {
	completer := p.Tables
	completer.Cluster = p.Client
	completer.Worker = p.Worker
	completer.IsComing = func(topic string) bool { return has(p.want.Topics, topic) }

	completer.ComingSchemas = map[string]schema.Type{}
	for subject, declared := range p.files.Schemas {
		for _, version := range declared.Versions {
			completer.ComingSchemas[subject] = version.Type
		}
	}

	return completer
}

// pruneTables never deletes files.
func (p *planner) pruneTables(ctx context.Context) error {
	listed, err := p.Worker.List(ctx)
	for _, c := range listed {
		draft, isTable := tables.DraftOf(c.Info.Config)
		if !isTable || !p.isPruned(manifest.Tables, draft.Name) || p.files.Mentions(manifest.Connectors, c.Status.Name) {
			continue
		}

		table := herder.TableRef{Name: draft.Name, Connector: c.Status.Name}
		change := deletion("table", table.Name, "its connector; its files stay")
		change.connector = &connector{name: table.Connector}
		p.add(change, func(ctx context.Context) error { return tables.Delete(ctx, p.Worker, table, tables.KeepFiles) })
	}
	return err
}

func draftOf(name string, t manifest.Table) tables.Draft {
	return tables.Draft{
		Topic:       t.Topic,
		Name:        name,
		Warehouse:   t.Warehouse,
		Catalog:     t.Catalog,
		Mode:        tables.Mode(t.Mode),
		Key:         t.Key,
		PartitionBy: t.PartitionBy,
		Interval:    t.Interval,
		Types:       t.Types,
		Format:      tables.Format(t.Format),
		Config:      t.Config,
	}
}

// exportTable takes the configuration of a table's connector.
func exportTable(config map[string]string, state string) manifest.Table {
	d, _ := tables.DraftOf(config)
	return manifest.Table{
		Connector:   manifest.Connector{State: state, Config: d.Config},
		Topic:       d.Topic,
		Warehouse:   d.Warehouse,
		Catalog:     d.Catalog,
		Mode:        string(d.Mode),
		PartitionBy: d.PartitionBy,
	}
}

// describeNewTable shows what the files may have left to the cluster.
func describeNewTable(config map[string]string) (details []string) {
	shown := spec.Mask{}.Redact(config)
	for _, key := range []string{"topics", spec.KeyCatalogURI, spec.KeyCatalogWarehouse, "value.converter"} {
		if shown[key] != "" {
			details = append(details, strings.TrimPrefix(key, spec.CatalogPrefix)+": "+shown[key])
		}
	}
	return details
}
