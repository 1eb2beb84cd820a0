package spec

import (
	"slices"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/service/secrets"
)

// CheckPath returns an error unless the connector may read and write a local file, which need not exist.
// A connector that keeps tables may also use the worker's warehouse.
func (c *Connector) CheckPath(path string) error {
	files := c.files()
	if _, keepsTables := c.Plugin.(connect.TableKeeper); keepsTables {
		if err := c.Worker.createDevWarehouse(); err != nil {
			return err
		}

		files.SetAside = c.Worker.DevWarehouse
		if dir := c.Worker.warehouseDir(); dir != "" {
			files.Allowed = append(slices.Clip(files.Allowed), dir)
		}
	}

	return files.Check(client.File{Path: path})
}

// CheckTrustStore returns an error unless the connector may read the certificates to trust from a local file.
func (c *Connector) CheckTrustStore(path string) error {
	return c.files().Check(client.File{Path: path, TrustStore: true})
}

// files returns the check for all paths in the connector's configuration.
func (c *Connector) files() secrets.Files {
	return secrets.Files{
		User:       "connector",
		Owner:      "worker",
		AllowedKey: "klamm.connect.allowed.paths",
		Allowed:    c.Worker.Config.List("allowed.paths"),
		Reserved:   c.Worker.Reserved.WithFilesOf(c.Worker.Client),
		Trusted:    c.trusted,
	}
}
