package objectstore

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/security/aws"
)

const (
	// connectTimeout limits each of connecting and the handshake of TLS.
	connectTimeout = 10 * time.Second
	// idleTimeout is below the 20 s after which AWS closes a connection.
	idleTimeout = 15 * time.Second
	// maxIdleConnections covers the uploads and reads that a broker runs at once.
	maxIdleConnections = 64
)

// Requests are the calls to a cloud's bucket. Keys are valid, and have the store's prefix. Each request is retried for a few
// seconds, and otherwise keeps the promises of the method of [Store] with its name.
type Requests interface {
	Put(ctx context.Context, key string, body io.ReaderAt, size int64) error
	// GetRange fails with [ErrTooShort] if the object ends earlier.
	GetRange(ctx context.Context, key string, offset int64, into []byte) error
	// GetStart returns an object, or its first limit bytes if it is longer.
	GetStart(ctx context.Context, key string, limit int64) ([]byte, error)
	// List stops when visit returns false.
	List(ctx context.Context, prefix string, visit func(Object) bool) error
	Delete(ctx context.Context, key string) error
	// GetVersion is like GetStart, and also returns the object's version.
	GetVersion(ctx context.Context, key string, limit int64) ([]byte, string, error)
	// Replace fails with [ErrConflict] if the condition does not hold.
	Replace(ctx context.Context, key, version string, data []byte) error
}

// Remote is a [Store] in a cloud. It has what all clouds share: the rules for keys, the prefix and the form of errors.
type Remote struct {
	// Name is for messages, and has no secret.
	Name string
	// Prefix is put before every key.
	Prefix   string
	Requests Requests
	// Explain returns which of this package's reasons an error of Requests has, and a remedy. Either may be missing.
	Explain func(Operation, error) (remedy string, reason error)
}

// NewHTTPClient returns a client for a store's requests, which follows no redirect. nil stands for the system's roots.
func NewHTTPClient(o Options, roots *x509.CertPool) *http.Client {
	if o.HTTP != nil {
		return o.HTTP
	}

	return NewHTTPClientWith(&tls.Config{RootCAs: roots, InsecureSkipVerify: o.SkipCertificateCheck})
}

// NewHTTPClientWith returns a client for [Options.HTTP].
func NewHTTPClientWith(config *tls.Config) *http.Client {
	return aws.NewHTTPClient(&http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         (&net.Dialer{Timeout: connectTimeout}).DialContext,
		TLSClientConfig:     config,
		TLSHandshakeTimeout: connectTimeout,
		IdleConnTimeout:     idleTimeout,
		MaxIdleConnsPerHost: maxIdleConnections,
		DisableCompression:  true,
	})
}

// String names the store.
func (r *Remote) String() string { return r.Name }

// Put implements Store.
func (r *Remote) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	if err := checkKey(key); err != nil {
		return r.fail(ctx, Write, key, err)
	}

	return r.fail(ctx, Write, key, r.Requests.Put(ctx, r.Prefix+key, body, size))
}

// GetRange implements Store.
func (r *Remote) GetRange(ctx context.Context, key string, offset int64, into []byte) error {
	if err := checkRange(key, offset); err != nil || len(into) == 0 {
		return r.fail(ctx, Read, key, err)
	}

	err := r.Requests.GetRange(ctx, r.Prefix+key, offset, into)
	if errors.Is(err, ErrTooShort) {
		err = tooShort(offset, len(into))
	}
	return r.fail(ctx, Read, key, err)
}

// Get implements Store.
func (r *Remote) Get(ctx context.Context, key string, limit int64) ([]byte, error) {
	if err := checkKey(key); err != nil {
		return nil, r.fail(ctx, Read, key, err)
	}

	data, err := r.Requests.GetStart(ctx, r.Prefix+key, min(limit, math.MaxInt64-1)+1)
	if int64(len(data)) > limit {
		return nil, r.fail(ctx, Read, key, tooLarge(limit))
	}
	return data, r.fail(ctx, Read, key, err)
}

// List implements Store.
func (r *Remote) List(ctx context.Context, prefix string, visit func(Object) error) error {
	if err := checkPrefix(prefix); err != nil {
		return r.fail(ctx, List, prefix, err)
	}

	var stopped error
	err := r.Requests.List(ctx, r.Prefix+prefix, func(o Object) bool {
		o.Key = strings.TrimPrefix(o.Key, r.Prefix)
		if checkKey(o.Key) == nil { // some stores and tools add entries for folders
			stopped = visit(o)
		}
		return stopped == nil
	})
	return cmp.Or(stopped, r.fail(ctx, List, prefix, err))
}

// Delete implements Store.
func (r *Remote) Delete(ctx context.Context, key string) error {
	if err := checkKey(key); err != nil {
		return r.fail(ctx, Delete, key, err)
	}

	return r.fail(ctx, Delete, key, r.Requests.Delete(ctx, r.Prefix+key))
}

// GetVersion implements Store.
func (r *Remote) GetVersion(ctx context.Context, key string, limit int64) ([]byte, string, error) {
	if err := checkKey(key); err != nil {
		return nil, "", r.fail(ctx, Read, key, err)
	}

	data, version, err := r.Requests.GetVersion(ctx, r.Prefix+key, min(limit, math.MaxInt64-1)+1)
	if int64(len(data)) > limit {
		return nil, "", r.fail(ctx, Read, key, tooLarge(limit))
	}
	return data, version, r.fail(ctx, Read, key, err)
}

// Replace implements Store.
func (r *Remote) Replace(ctx context.Context, key, version string, data []byte) error {
	if err := checkKey(key); err != nil {
		return r.fail(ctx, Write, key, err)
	}

	err := r.Requests.Replace(ctx, r.Prefix+key, version, data)
	if errors.Is(err, ErrConflict) {
		return &Error{Store: r.Name, Operation: Write, Key: key, Reason: err}
	}
	return r.fail(ctx, Write, key, err)
}

// fail explains an error, and returns nil for none.
func (r *Remote) fail(ctx context.Context, op Operation, key string, err error) error {
	if err == nil {
		return nil
	}

	remedy, reason := r.Explain(op, err)
	switch {
	case errors.Is(reason, ErrNotFound), errors.Is(reason, ErrNoBucket):
		err = reason
	case errors.Is(reason, ErrThrottled) && ctx.Err() != nil:
		err = fmt.Errorf("%w (%w)", reason, ctx.Err())
	case reason != nil:
		err = fmt.Errorf("%w (%w)", reason, err)
	case errors.Is(ctx.Err(), context.Canceled):
		remedy, err = "", ctx.Err()
	case ctx.Err() != nil:
		remedy, err = "check the store, and the network to it", fmt.Errorf("the store did not answer in time: %w", ctx.Err())
	}
	return &Error{Store: r.Name, Operation: op, Key: key, Reason: err, Remedy: cmp.Or(remedy, objectRemedy(err))}
}
