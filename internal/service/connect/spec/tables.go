package spec

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/registryclient"
)

// The keys of a worker for tables.
const (
	KeyWarehouse   = "warehouse"
	keyTokenSecret = "catalog.token.secret"
)

// The keys that name the catalog of a [connect.TableKeeper].
const (
	CatalogPrefix       = "iceberg.catalog."
	KeyCatalogType      = CatalogPrefix + "type"
	KeyCatalogURI       = CatalogPrefix + "uri"
	KeyCatalogWarehouse = CatalogPrefix + "warehouse"
)

// TableDefaults are what a worker offers to new tables. They have no secret.
type TableDefaults struct {
	// Catalog has the keys of a connector for the worker's warehouse. It is empty if the worker has none.
	Catalog map[string]string `json:"catalog"`
	// HasRegistry says that converters need no URL for the cluster's schema registry.
	HasRegistry bool `json:"has_registry"`
}

// TableDefaults returns the settings for new tables. Connectors do not inherit them, so that a change moves no table.
func (w *Worker) TableDefaults() TableDefaults {
	d := TableDefaults{Catalog: map[string]string{}, HasRegistry: len(w.Config.List(registryclient.KeyURL)) > 0}
	if warehouse := w.Config.String(KeyWarehouse); warehouse != "" {
		for key, value := range w.Config.Prefixed(KeyWarehouse + ".") {
			d.Catalog[CatalogPrefix+key] = value
		}
		d.Catalog[KeyCatalogWarehouse] = warehouse
	}

	return d
}

// TokenSecret returns a secret that the workers of a cluster share, or "" if they have none.
func (w *Worker) TokenSecret() (string, error) {
	if secret := w.Config.String(keyTokenSecret); secret != "" {
		return secret, nil
	}

	// The settings of other mechanisms may have nothing but names and paths.
	mechanism := strings.ToUpper(strings.TrimSpace(w.Client["sasl.mechanism"]))
	if mechanism != "PLAIN" && !strings.HasPrefix(mechanism, "SCRAM-") {
		return "", nil
	}

	password := w.Client["sasl.password"]
	switch {
	case password == "":
		return w.Client["sasl.jaas.config"], nil
	case w.Secret != nil:
		return w.Secret(password)
	}
	return password, nil
}

func tableKeys() []connect.Key {
	return []connect.Key{
		{
			Name: KeyWarehouse, Validate: checkWarehouse,
			Doc: "The URL or the directory in which klamm table create puts new tables, such as s3://lake/tables. " +
				"By default none, and a directory in the data of klamm dev.",
		},
		{
			Name: KeyWarehouse + ".*",
			Doc: "One of Iceberg's properties for that warehouse, such as s3.endpoint. " +
				"New tables get a copy, so it cannot be a secret.",
		},
		{
			Name: keyTokenSecret, Type: connect.KeyPassword,
			Doc: "Encrypts the tokens of the Iceberg catalog. Use the same value on all workers. By default, the worker's own " +
				"password. Without either, a token only works on the worker that has issued it.",
		},
	}
}

func checkWarehouse(warehouse string) error {
	switch {
	case client.WithoutPasswords(warehouse) != warehouse:
		return errors.New("the URL has a password, which every table would show; remove it")
	case warehouse != "" && !strings.Contains(warehouse, ":/") && !filepath.IsAbs(warehouse):
		return errors.New("expected a URL such as s3://lake/tables, or an absolute path")
	}
	return nil
}

// CheckWarehouse refuses secrets among the properties of the worker's warehouse, because anyone who may list connectors
// can read them. It needs Connectors. Errors put prefix before a key.
func (w *Worker) CheckWarehouse(prefix string) error {
	const reason = "this is a secret; give the worker the store's credentials in its environment, or each table a reference " +
		"to a config provider"

	var passwords []connect.Key
	for _, c := range w.Connectors {
		if _, keepsTables := c.(connect.TableKeeper); keepsTables {
			passwords = append(passwords, w.secretKeys(map[string]string{keyClass: c.Definition().Class})...)
		}
	}

	var problems []error
	properties := w.Config.Prefixed(KeyWarehouse + ".")
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		if redact(CatalogPrefix+key, properties[key], passwords) != properties[key] {
			problems = append(problems, &connect.KeyError{Key: prefix + KeyWarehouse + "." + key, Reason: reason})
		}
	}

	return errors.Join(problems...)
}

// warehouseDir returns the worker's warehouse if that is a local directory, and otherwise "".
func (w *Worker) warehouseDir() string {
	path := strings.TrimPrefix(w.Config.String(KeyWarehouse), "file:")
	if !filepath.IsAbs(path) {
		return ""
	}

	return filepath.Clean(path)
}

// createDevWarehouse makes the directory when a table first needs it, so that klamm dev leaves none behind otherwise. A sink
// does not create a warehouse, because a missing one may be a disk that is not mounted.
func (w *Worker) createDevWarehouse() error {
	if w.DevWarehouse == "" {
		return nil
	}
	return os.MkdirAll(w.DevWarehouse, 0o700)
}
