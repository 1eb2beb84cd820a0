package warehouse

import (
	"context"
	"strings"

	"github.com/klamm/klamm/internal/storage/objectstore"
)

// Over returns files that are all in one store, for tests.
// The key of s3://bucket/a is bucket/a, and the key of /tables/a is tables/a.
func Over(store objectstore.Store) *Files { return &Files{stores: oneStore{store}} }

type oneStore struct{ store objectstore.Store }

func (s oneStore) use(_ context.Context, location string, _ objectstore.Operation, op operation) error {
	if _, rest, hasScheme := strings.Cut(location, ":/"); hasScheme {
		location = rest
	}

	return op(objectstore.Timely{Store: s.store}, strings.TrimLeft(location, "/"))
}

func (oneStore) readerProperties() map[string]string { return map[string]string{} }

func (oneStore) close() {}
