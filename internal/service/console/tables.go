package console

import (
	"slices"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connectclient"
	"github.com/klamm/klamm/internal/service/tables"
)

func tableRoutes() []route {
	return []route{
		{"GET /tables", reads, listTables},
		{"GET /table", reads, describeTable},
		{"POST /tables/create", changes, createTable},
		{"POST /table/delete", changes, deleteTable},
	}
}

// tableDetails is a table with the version on which a user decides to delete it.
type tableDetails struct {
	tables.Description
	Version string `json:"version"`
}

func listTables(q *request) (any, error) {
	w, err := q.worker()
	if err != nil {
		return nil, err
	}

	if q.query.Has("brief") {
		refs, err := w.TableRefs(q.ctx)
		if err != nil {
			return nil, err
		}
		return pageOfTables(q, refs, func(t herder.TableRef) string { return t.Name })
	}

	all, err := w.Tables(q.ctx)
	if err != nil {
		return nil, err
	}
	return pageOfTables(q, all, func(t herder.TableInfo) string { return t.Name })
}

func pageOfTables[T any](q *request, all []T, name func(T) string) (any, error) {
	all = slices.DeleteFunc(all, func(t T) bool { return !q.matches(name(t)) })
	page, err := paginate(q, all)
	return list{page, len(all)}, err
}

func describeTable(q *request) (any, error) {
	w, err := q.worker()
	if err != nil {
		return nil, err
	}

	details, _, err := findTable(q, w, q.query.Get("name"), q.query.Get("connector"))
	return details, err
}

// findTable also returns all tables of the worker.
func findTable(q *request, w *connectclient.Client, name, connector string) (d tableDetails, all []herder.TableRef, err error) {
	if all, err = w.TableRefs(q.ctx); err != nil {
		return d, nil, err
	}
	ref, err := tables.Find(all, name, connector)
	if err != nil {
		return d, nil, err
	}
	info, err := w.Table(q.ctx, ref)
	if err != nil {
		return d, nil, err
	}

	var location string
	if info.Stored != nil {
		location = info.Stored.Location
	}
	return tableDetails{tables.Describe(info, w.URL), versionOf(info.TableRef, location)}, all, nil
}

func createTable(q *request) (any, error) {
	var d struct {
		Topic, Name, Warehouse, Catalog string
		Mode                            tables.Mode
		Format                          tables.Format
		Key                             []string
		PartitionBy                     string `json:"partition_by"`
		Config                          map[string]string
	}
	if err := q.decode(&d); err != nil {
		return nil, err
	}
	w, err := q.workerForTables()
	if err != nil {
		return nil, err
	}

	// Both services are optional.
	planner := tables.Planner{Cluster: q.client, Worker: w}
	if registry, err := q.registry(); err == nil {
		planner.Registry = registry
		planner.RegistryURL = tables.WithoutLogins(q.console.o.Registry[registryclient.KeyURL])
	}
	if sql, err := q.sql(); err == nil {
		planner.SQL = sql
		defer sql.Close()
	}

	plan, err := planner.Plan(q.ctx, tables.Draft{
		Topic:       d.Topic,
		Name:        d.Name,
		Warehouse:   d.Warehouse,
		Catalog:     d.Catalog,
		Mode:        d.Mode,
		Format:      d.Format,
		Key:         d.Key,
		PartitionBy: d.PartitionBy,
		Config:      d.Config,
	})
	if err != nil {
		return nil, err
	}
	return plan, planner.Create(q.ctx, plan)
}

func deleteTable(q *request) (any, error) {
	var body struct {
		Name, Connector, Seen string
		Files                 tables.Files
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	w, err := q.workerForTables()
	if err != nil {
		return nil, err
	}

	table, all, err := findTable(q, w, body.Name, body.Connector)
	if err != nil {
		return nil, err
	}
	if err := checkSeen("table "+table.Name, body.Seen, table.Version); err != nil {
		return nil, err
	}
	if err := tables.CheckDeletable(all, table.TableRef); err != nil {
		return nil, err
	}

	return nil, tables.Delete(q.ctx, w, table.TableRef, body.Files)
}

// workerForTables returns the worker for a change. The worker would refuse the user too, but only after all the preparation.
func (q *request) workerForTables() (*connectclient.Client, error) {
	allowed, err := mayChangeConnectors(q, target{})
	if err != nil {
		return nil, err
	}
	if !allowed {
		return nil, &failure.Error{Code: failure.CodeAuth, What: "a table is a connector, and you may not change connectors"}
	}

	return q.worker()
}

// tableCopies finds the tables that an erasure leaves alone.
func (q *request) tableCopies() tables.Copies {
	w, err := q.worker()
	if err != nil { // the console has none
		w = nil
	}
	return tables.FindCopies(q.ctx, q.client, w)
}
