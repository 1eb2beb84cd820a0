package objectstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
)

// Check writes, reads, lists and deletes an object, and returns what failed: one error for each missing right, or a
// single one if the store cannot be used at all. No other check may use the same key at the same time.
func Check(ctx context.Context, store Store, key string) (failures []error) {
	c := check{store: store, key: key, content: []byte("Klamm wrote this object to check its rights.\n")}
	for _, step := range []func(context.Context) error{c.write, c.read, c.list, c.delete} {
		err := step(ctx)
		if err != nil {
			failures = append(failures, err)
		}
		if err != nil && !errors.Is(err, ErrDenied) {
			break
		}
	}
	return failures
}

// Name returns a store's name for messages, such as s3://bucket/prefix at host.
func Name(store Store) string {
	if named, ok := store.(fmt.Stringer); ok {
		return named.String()
	}
	return "the store"
}

type check struct {
	store   Store
	key     string
	content []byte
	written bool
}

func (c *check) write(ctx context.Context) error {
	err := c.store.Put(ctx, c.key, bytes.NewReader(c.content), int64(len(c.content)))
	c.written = err == nil
	return err
}

func (c *check) read(ctx context.Context) error {
	const offset = 6
	got := make([]byte, len(c.content)-offset)
	err := c.store.GetRange(ctx, c.key, offset, got)
	if errors.Is(err, ErrNotFound) && !c.written {
		return nil
	}
	if err == nil && !bytes.Equal(got, c.content[offset:]) {
		return c.unfit(Read, "it differs from what was just written")
	}
	return err
}

func (c *check) list(ctx context.Context) error {
	listed := false
	err := c.store.List(ctx, c.key, func(o Object) error {
		listed = listed || o.Key == c.key
		return nil
	})
	if err == nil && c.written && !listed {
		return c.unfit(List, "the object that was just written is missing")
	}
	return err
}

func (c *check) delete(ctx context.Context) error { return c.store.Delete(ctx, c.key) }

func (c *check) unfit(op Operation, reason string) error {
	return &Error{
		Store:     Name(c.store),
		Operation: op,
		Key:       c.key,
		Reason:    errors.New(reason),
		Remedy:    "use a store that is strongly consistent, without a cache before it",
	}
}
