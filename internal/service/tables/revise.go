package tables

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/service/connect/spec"
)

// Revise is Complete for a table whose connector has the configuration stored. What the cluster has chosen stays, unless the
// draft says otherwise: the catalog and the converters. A table cannot move.
func (p Planner) Revise(ctx context.Context, d Draft, stored map[string]string) (*Plan, error) {
	if err := d.Check(); err != nil {
		return nil, err
	}
	if _, isTable := DraftOf(stored); !isTable {
		return nil, failure.Invalid("connector %s exists, and is not the one of a table; choose another name", stored["name"])
	}

	if d.Topic != stored[keyTopics] || d.Format != "" && !d.Format.isIn(stored) {
		return p.reviseSource(ctx, d, stored)
	}

	plan := &Plan{
		Name:      d.FullName(),
		Topic:     d.Topic,
		Connector: stored["name"],
		Config:    kept(d, stored, keyConverter, valueConverter),
	}
	maps.Copy(plan.Config, d.settings())
	maps.Copy(plan.Config, d.Config)
	return plan, checkUnmoved(plan, stored)
}

// reviseSource is Revise for a view, another topic or another format.
func (p Planner) reviseSource(ctx context.Context, d Draft, stored map[string]string) (*Plan, error) {
	unchanged := []string{keyConverter}
	if d.Format == "" {
		unchanged = append(unchanged, valueConverter)
	}

	own := d.Config
	d.Config = kept(d, stored, unchanged...)
	maps.Copy(d.Config, own)

	plan, err := p.Complete(ctx, d)
	if err != nil {
		return nil, err
	}
	return plan, checkUnmoved(plan, stored)
}

// kept returns the stored keys of some converters and of the catalog, as far as a draft does not name those.
func kept(d Draft, stored map[string]string, converters ...string) map[string]string {
	prefixes := slices.DeleteFunc(slices.Clone(converters), func(key string) bool { return d.Config[key] != "" })
	if !d.namesCatalog() {
		prefixes = append(prefixes, spec.CatalogPrefix)
	}

	config := maps.Clone(stored)
	maps.DeleteFunc(config, func(key, _ string) bool {
		return !slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
	})
	return config
}

// checkUnmoved refuses another warehouse, where the connector would begin a new table without the
// rows that retention has removed.
func checkUnmoved(plan *Plan, stored map[string]string) error {
	shown := spec.Mask{}.Redact(plan.Config)
	isOfSameKind := (shown[spec.KeyCatalogURI] == "") == (stored[spec.KeyCatalogURI] == "") // a catalog may get another URL
	if isOfSameKind && shown[spec.KeyCatalogWarehouse] == stored[spec.KeyCatalogWarehouse] {
		return nil
	}

	return &failure.Error{
		Code: failure.CodeConfig, What: "table " + plan.Name + " cannot move to another warehouse or catalog",
		Try: "another name for the new table, or klamm table delete " + humanize.Quote(plan.Name) + " first",
	}
}
