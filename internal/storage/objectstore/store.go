// Package objectstore keeps the objects of tiered storage and of tables: in a bucket of S3, in a directory, or in memory.
// The packages below it add Azure's and Google's stores to the programs that import them.
//
// A bucket retries each request for a few seconds. Callers give each call a deadline, and decide whether to try again
// later.
package objectstore

import (
	"context"
	"io"
	"time"
)

// Store is a set of objects, each with a key. Its methods may run concurrently, and fail with an [*Error].
//
// A key is a path with slashes, such as a/b/c. No element is empty or begins with a period.
type Store interface {
	// Put writes an object whole or not at all, and replaces one with the same key. The object is durable when Put
	// returns nil. After an error it may exist or not, and may even appear later. Put may read body more than once,
	// but not after it has returned.
	Put(ctx context.Context, key string, body io.ReaderAt, size int64) error
	// GetRange fills into with the object's bytes from offset on. It fails with [ErrNotFound], or with [ErrTooShort]
	// if the object ends earlier.
	GetRange(ctx context.Context, key string, offset int64, into []byte) error
	// Get returns a whole object. It fails with [ErrNotFound], or with [ErrTooLarge] if the object has more than limit
	// bytes.
	Get(ctx context.Context, key string, limit int64) ([]byte, error)
	// List visits all objects whose keys begin with prefix, sorted by key. It stops at the first error of visit, and
	// returns it unchanged. visit may call the store.
	List(ctx context.Context, prefix string, visit func(Object) error) error
	// Delete removes an object. A missing object is no error.
	Delete(ctx context.Context, key string) error

	// GetVersion is like Get, and also returns the object's version, which is never empty. Objects with different
	// content have different versions.
	GetVersion(ctx context.Context, key string, limit int64) (data []byte, version string, err error)
	// Replace is like Put, but writes only if the object has the version, or does not exist and the version is empty. Otherwise
	// it fails with [ErrConflict]. So it does if it has repeated a request that had succeeded unnoticed.
	//
	// Some stores that speak S3 ignore the condition; see [CheckConditions].
	Replace(ctx context.Context, key, version string, data []byte) error
}

// Object describes an object in a list.
type Object struct {
	// Key is the object's key.
	Key string
	// Size is its size in bytes.
	Size int64
	// Modified is when it was written, by the store's clock.
	Modified time.Time
	// Archived says that a lifecycle rule has moved it to an archive. Reads then fail with [ErrArchived], except while
	// somebody has restored a temporary copy.
	Archived bool
}
