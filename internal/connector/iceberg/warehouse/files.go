// Package warehouse reads and writes the files of Iceberg tables by their locations: in a directory, or in a bucket of S3, Azure
// or Google. It is configured with the properties of Iceberg's FileIO.
//
// A location may come from a table's metadata, which others write. So every local path passes the worker's check, and a location
// never chooses the host that gets a credential.
package warehouse

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/storage/objectstore"
)

const (
	// MaxGetBytes limits a file that is read whole.
	MaxGetBytes = 256 << 20
	// smallBytes is how much of a file arrives within the deadline of any request. It is also what [Files.GetVersion] reads.
	smallBytes = 8 << 20
	// rangeBytes limits one request for a range, because a response of S3 is limited.
	rangeBytes = 64 << 20
)

// Files reads and writes files. Its methods may run concurrently, and give up on a store that hangs. An
// outage is [connect.Retriable].
type Files struct {
	stores resolver
}

// resolver finds the store of a location.
type resolver interface {
	// use calls an operation with the store and the key of a location. It calls it again if the store has refused credentials
	// that could be renewed.
	use(ctx context.Context, location string, purpose objectstore.Operation, op operation) error
	readerProperties() map[string]string
	close()
}

type operation func(store objectstore.Timely, key string) error

// Object describes a file in a list.
type Object struct {
	Location string
	// Size is in bytes.
	Size int64
	// Modified is when it was written, by the store's clock.
	Modified time.Time
}

// Put writes a file whole or not at all. It is durable when Put returns nil. After an error it may exist, or appear later.
func (f *Files) Put(ctx context.Context, location string, body io.ReaderAt, size int64) error {
	return f.do(ctx, location, objectstore.Write, func(store objectstore.Timely, key string) error {
		return store.Put(ctx, key, body, size)
	})
}

// Get returns a file of at most [MaxGetBytes]. It fails with [ErrNotFound].
func (f *Files) Get(ctx context.Context, location string) (data []byte, err error) {
	err = f.do(ctx, location, objectstore.Read, func(store objectstore.Timely, key string) (err error) {
		// Most files are small, and a store that hangs should not get the minutes that a large one may need.
		data, err = store.Get(ctx, key, smallBytes)
		if errors.Is(err, objectstore.ErrTooLarge) {
			data, err = store.GetLarge(ctx, key, MaxGetBytes)
		}
		return err
	})
	return data, err
}

// GetRange fills into with a file's bytes from offset on. It fails with [ErrNotFound], or if the file ends earlier.
func (f *Files) GetRange(ctx context.Context, location string, offset int64, into []byte) error {
	for part := range slices.Chunk(into, rangeBytes) {
		err := f.do(ctx, location, objectstore.Read, func(store objectstore.Timely, key string) error {
			return store.GetRange(ctx, key, offset, part)
		})
		if err != nil {
			return err
		}

		offset += int64(len(part))
	}
	return nil
}

// List visits the files in a directory and below it, in no particular order. Their locations begin with directory as it is
// spelled. List stops at the first error of visit, and returns it unchanged. visit may call f.
func (f *Files) List(ctx context.Context, directory string, visit func(Object) error) error {
	directory = strings.TrimRight(directory, "/")

	var stopped, interrupted error
	err := f.do(ctx, directory, objectstore.List, func(store objectstore.Timely, key string) error {
		if interrupted != nil { // a second attempt would visit files twice
			return renewedError{interrupted}
		}

		prefix := strings.TrimPrefix(key+"/", "/")
		hasVisited := false
		err := store.List(ctx, prefix, func(o objectstore.Object) error {
			hasVisited = true
			stopped = visit(Object{Location: directory + "/" + o.Key[len(prefix):], Size: o.Size, Modified: o.Modified})
			return stopped
		})

		if stopped != nil {
			return nil
		}
		if hasVisited {
			interrupted = err
		}
		return err
	})

	if stopped != nil {
		return stopped
	}
	return err
}

// Delete removes a file. A missing one is no error.
func (f *Files) Delete(ctx context.Context, location string) error {
	return f.do(ctx, location, objectstore.Delete, func(store objectstore.Timely, key string) error {
		return store.Delete(ctx, key)
	})
}

// GetVersion returns a small file and its version. It fails with [ErrNotFound].
func (f *Files) GetVersion(ctx context.Context, location string) (data []byte, version string, err error) {
	err = f.do(ctx, location, objectstore.Read, func(store objectstore.Timely, key string) (err error) {
		data, version, err = store.GetVersion(ctx, key, smallBytes)
		return err
	})
	return data, version, err
}

// Replace writes a small file if it has the version, or if it does not exist and the version is empty. Otherwise it fails with
// [ErrConflict]. So it does if it has repeated a request that had succeeded unnoticed.
func (f *Files) Replace(ctx context.Context, location, version string, data []byte) error {
	return f.do(ctx, location, objectstore.Write, func(store objectstore.Timely, key string) error {
		return store.Replace(ctx, key, version, data)
	})
}

// CheckConditions returns an error if the store ignores the condition of [Files.Replace]. It writes and deletes a file
// at scratch, which nobody else may use.
func (f *Files) CheckConditions(ctx context.Context, scratch string) error {
	return f.do(ctx, scratch, objectstore.Write, func(store objectstore.Timely, key string) error {
		return objectstore.CheckConditions(ctx, store, key)
	})
}

// ReaderProperties returns how other programs reach the store, under Iceberg's keys. It has no secret.
func (f *Files) ReaderProperties() map[string]string { return f.stores.readerProperties() }

// Close closes the idle connections.
func (f *Files) Close() { f.stores.close() }

func (f *Files) do(ctx context.Context, location string, purpose objectstore.Operation, op operation) error {
	return explain(f.stores.use(ctx, location, purpose, op))
}
