package objectstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/storage/disk"
)

// The pauses between attempts to lock an object. Its holder only reads and renames a small file.
const (
	firstLockPause = time.Millisecond
	maxLockPause   = 100 * time.Millisecond
)

// GetVersion implements [Store].
func (d *Directory) GetVersion(ctx context.Context, key string, limit int64) ([]byte, string, error) {
	data, err := d.Get(ctx, key, limit)
	if err != nil {
		return nil, "", err
	}
	return data, versionOf(data), nil
}

// Replace implements [Store]. The file system must have locks that all writers share.
func (d *Directory) Replace(ctx context.Context, key, version string, data []byte) error {
	if err := cmp.Or(ctx.Err(), checkKey(key)); err != nil {
		return d.fail(Write, key, err)
	}

	// A replacement that has already lost creates nothing.
	if err := d.requireVersion(ctx, key, version); err != nil {
		return d.fail(Write, key, err)
	}

	return d.write(ctx, key, bytes.NewReader(data), int64(len(data)), func(unfinished, name string) error {
		unlock, err := lockBeside(ctx, name)
		if err != nil {
			return err
		}
		defer unlock()

		if err := d.requireVersion(ctx, key, version); err != nil {
			return err
		}
		return os.Rename(unfinished, name)
	})
}

func (d *Directory) requireVersion(ctx context.Context, key, version string) error {
	_, current, err := d.GetVersion(ctx, key, math.MaxInt64)
	if err != nil && !errors.Is(err, ErrNotFound) {
		return errors.Unwrap(err) // the caller names the key
	}

	if current != version {
		return ErrConflict
	}
	return nil
}

// lockBeside locks an object. The lock is in the object's directory, so that stores with different roots share it.
func lockBeside(ctx context.Context, name string) (unlock func(), err error) {
	lock := filepath.Join(filepath.Dir(name), "."+filepath.Base(name)+".lock")

	for n := 1; ; n++ {
		unlock, err := disk.TryLockFile(lock)
		if unlock != nil || err != nil {
			return unlock, err
		}

		if !backoff.Sleep(ctx, backoff.Nth(n, firstLockPause, maxLockPause)) {
			return nil, fmt.Errorf("another writer holds %s: %w", lock, ctx.Err())
		}
	}
}

// versionOf returns the version of an object in a store that keeps none.
func versionOf(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}
