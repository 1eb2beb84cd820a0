package connectclient

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connect/spec"
)

// TableRefs returns the names of the Iceberg tables that connectors write. It waits for no store.
func (c *Client) TableRefs(ctx context.Context) (refs []herder.TableRef, err error) {
	err = c.Call(ctx, http.MethodGet, "/tables?names=true", nil, &refs)
	return refs, c.withoutTables(err)
}

// Tables describes all tables, without their columns and partitions.
func (c *Client) Tables(ctx context.Context) (tables []herder.TableInfo, err error) {
	err = c.Call(ctx, http.MethodGet, "/tables", nil, &tables)
	return tables, c.withoutTables(err)
}

// TableDefaults returns what the worker offers to new tables.
func (c *Client) TableDefaults(ctx context.Context) (defaults spec.TableDefaults, err error) {
	err = c.Call(ctx, http.MethodGet, "/tables/defaults", nil, &defaults)
	return defaults, c.withoutTables(err)
}

// Table describes one table.
func (c *Client) Table(ctx context.Context, ref herder.TableRef) (table herder.TableInfo, err error) {
	err = c.Call(ctx, http.MethodGet, tablePath(ref), nil, &table)
	return table, err
}

// DropTable deletes a table of a stopped connector with its files, and the connector's offsets.
func (c *Client) DropTable(ctx context.Context, ref herder.TableRef) error {
	return c.Call(ctx, http.MethodDelete, tablePath(ref), nil, nil)
}

func tablePath(ref herder.TableRef) string {
	return Path(ref.Connector) + "/tables/" + url.PathEscape(ref.Name)
}

// withoutTables explains the answer of a worker that lacks the routes.
func (c *Client) withoutTables(err error) error {
	if f, ok := errors.AsType[*failure.Error](err); !ok || f.Code != failure.CodeNotFound {
		return err
	}

	return &failure.Error{
		Code: failure.CodeNotHere, What: "the Connect worker at " + c.URL + " keeps no tables",
		Why: "it is Java's, or of an earlier release", Try: "klamm connect serve to start one that does",
	}
}
