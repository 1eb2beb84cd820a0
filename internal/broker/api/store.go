package api

import (
	"context"
	"encoding/json"
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// maxCatalogTime limits a query about the store's contents, whatever its request allows.
const maxCatalogTime = 10 * time.Minute

// Store answers questions about the store of tiered storage.
type Store interface {
	// Report describes the store and this broker's tiered partitions.
	Report(context.Context, tiering.ReportQuery) *tiering.Report
	// Catalog says what clusters have in the store.
	Catalog(context.Context, tiering.CatalogQuery) (*tiering.Catalog, error)
}

// storeAPI serves the queries that travel in tagged.Store and tagged.Points.
type storeAPI struct {
	permissions
	failures
	store   Store         // nil without tiered storage
	points  RestorePoints // likewise
	ignored string        // why store is nil although the configuration asks for one
	nodeID  int32
}

// report answers a tiering.ReportQuery. The caller has checked the rights.
func (api *storeAPI) report(ctx context.Context, image *metadata.Image, text []byte) wire.Message {
	a := &wire.ListPartitionReassignmentsResponse{}
	var q tiering.ReportQuery
	if err := decodeStoreQuery(text, &q); err != nil {
		a.ErrorCode, a.ErrorMessage = api.failure(err)
		return a
	}

	report := &tiering.Report{Ignored: api.ignored}
	if api.store != nil {
		report = api.store.Report(ctx, q)
	}
	report.Unserved = api.unserved(image, q.Topics)
	if api.store != nil || api.ignored != "" || len(report.Unserved) > 0 {
		a.Tags = ownTag(tagged.Store, report)
	}
	return a
}

// catalog answers a tiering.CatalogQuery. It shows other clusters' topics, ACLs and offsets, so it needs the same right
// as a restore.
func (api *storeAPI) catalog(ctx context.Context, c *rpc.Call, text []byte, timeoutMs int32) wire.Message {
	a := &wire.AlterPartitionReassignmentsResponse{}
	if !api.allowed(c, auth.Alter, auth.Cluster, auth.ClusterName) {
		a.ErrorCode = int16(code.ClusterAuthorizationFailed)
		return a
	}

	catalog, err := api.readCatalog(ctx, text, min(time.Duration(timeoutMs)*time.Millisecond, maxCatalogTime))
	if err != nil {
		a.ErrorCode, a.ErrorMessage = api.failure(err)
		return a
	}
	a.Tags = ownTag(tagged.Store, catalog)
	return a
}

func (api *storeAPI) readCatalog(ctx context.Context, text []byte, timeout time.Duration) (*tiering.Catalog, error) {
	var q tiering.CatalogQuery
	if err := decodeStoreQuery(text, &q); err != nil {
		return nil, err
	}
	if api.store == nil {
		return nil, code.Errorf(code.InvalidConfig, "broker %d has no store", api.nodeID)
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	catalog, err := api.store.Catalog(ctx, q)
	switch {
	case err == nil:
		return catalog, nil
	case ctx.Err() != nil:
		return nil, code.Errorf(code.RequestTimedOut, "%v", err)
	}
	return nil, code.Errorf(code.KafkaStorageError, "%v", err)
}

func decodeStoreQuery(text []byte, q any) error {
	if json.Unmarshal(text, q) != nil {
		return code.Errorf(code.InvalidRequest, "a query about the store must be JSON")
	}
	return nil
}
