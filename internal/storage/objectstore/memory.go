package objectstore

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"
)

// Memory is a [Store] in memory, for tests. It starts no goroutine, so it may be used in a synctest bubble.
type Memory struct {
	mu      sync.Mutex // guards objects; their data never changes
	objects map[string]memoryObject
}

type memoryObject struct {
	data     []byte
	modified time.Time
}

// NewMemory returns an empty store.
func NewMemory() *Memory {
	return &Memory{objects: map[string]memoryObject{}}
}

// String names the store.
func (m *Memory) String() string { return "the store in memory" }

// Put implements [Store].
func (m *Memory) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	if err := cmp.Or(ctx.Err(), checkKey(key)); err != nil {
		return m.fail(Write, key, err)
	}
	data := make([]byte, size)
	if _, err := io.ReadFull(io.NewSectionReader(body, 0, size), data); err != nil {
		return m.fail(Write, key, fmt.Errorf("read its content: %w", err))
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.objects[key] = memoryObject{data: data, modified: time.Now()}
	return nil
}

// GetRange implements [Store].
func (m *Memory) GetRange(ctx context.Context, key string, offset int64, into []byte) error {
	if err := checkRange(key, offset); err != nil {
		return m.fail(Read, key, err)
	}
	data, err := m.find(ctx, key)
	if err != nil {
		return err
	}

	if int64(len(into)) > int64(len(data))-offset {
		return m.fail(Read, key, tooShort(offset, len(into)))
	}
	copy(into, data[offset:])
	return nil
}

// Get implements [Store].
func (m *Memory) Get(ctx context.Context, key string, limit int64) ([]byte, error) {
	data, err := m.find(ctx, key)
	if err != nil {
		return nil, err
	}
	if int64(len(data)) > limit {
		return nil, m.fail(Read, key, tooLarge(limit))
	}
	return bytes.Clone(data), nil
}

// List implements [Store].
func (m *Memory) List(ctx context.Context, prefix string, visit func(Object) error) error {
	if err := cmp.Or(ctx.Err(), checkPrefix(prefix)); err != nil {
		return m.fail(List, prefix, err)
	}

	var found []Object
	m.mu.Lock()
	for key, o := range m.objects {
		if strings.HasPrefix(key, prefix) {
			found = append(found, Object{Key: key, Size: int64(len(o.data)), Modified: o.modified})
		}
	}
	m.mu.Unlock()

	slices.SortFunc(found, func(a, b Object) int { return strings.Compare(a.Key, b.Key) })
	for _, o := range found {
		if err := visit(o); err != nil {
			return err
		}
	}
	return nil
}

// Delete implements [Store].
func (m *Memory) Delete(ctx context.Context, key string) error {
	if err := cmp.Or(ctx.Err(), checkKey(key)); err != nil {
		return m.fail(Delete, key, err)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.objects, key)
	return nil
}

// GetVersion implements [Store].
func (m *Memory) GetVersion(ctx context.Context, key string, limit int64) ([]byte, string, error) {
	data, err := m.Get(ctx, key, limit)
	if err != nil {
		return nil, "", err
	}
	return data, versionOf(data), nil
}

// Replace implements [Store].
func (m *Memory) Replace(ctx context.Context, key, version string, data []byte) error {
	if err := cmp.Or(ctx.Err(), checkKey(key)); err != nil {
		return m.fail(Write, key, err)
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	current := ""
	if o, ok := m.objects[key]; ok {
		current = versionOf(o.data)
	}
	if current != version {
		return m.fail(Write, key, ErrConflict)
	}

	m.objects[key] = memoryObject{data: bytes.Clone(data), modified: time.Now()}
	return nil
}

func (m *Memory) find(ctx context.Context, key string) ([]byte, error) {
	if err := cmp.Or(ctx.Err(), checkKey(key)); err != nil {
		return nil, m.fail(Read, key, err)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	o, ok := m.objects[key]
	if !ok {
		return nil, m.fail(Read, key, ErrNotFound)
	}
	return o.data, nil
}

func (m *Memory) fail(op Operation, key string, reason error) error {
	return &Error{Store: m.String(), Operation: op, Key: key, Reason: reason, Remedy: objectRemedy(reason)}
}
