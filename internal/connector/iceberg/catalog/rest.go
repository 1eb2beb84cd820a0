package catalog

import (
	"errors"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
)

func openREST(connect.Env, *warehouse.Files, map[string]string) (Catalog, error) {
	return nil, errors.New("REST catalogs are not supported yet")
}
