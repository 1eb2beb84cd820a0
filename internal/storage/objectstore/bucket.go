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
	"github.com/klamm/klamm/internal/storage/s3"
)

const (
	// connectTimeout limits each of connecting and the handshake of TLS.
	connectTimeout = 10 * time.Second
	// idleTimeout is below the 20 s after which AWS closes a connection.
	idleTimeout = 15 * time.Second
	// maxIdleConnections covers the uploads and reads that a broker runs at once.
	maxIdleConnections = 64
)

// bucket is a [Store] in S3.
type bucket struct {
	client *s3.Client
	name   string // for messages
	prefix string
}

func openBucket(o Options, env aws.Environment) (*bucket, error) {
	endpoint, custom, err := env.StoreEndpoint(o.Endpoint, o.Region)
	if err != nil {
		return nil, err
	}
	roots, err := env.Roots()
	if err != nil {
		return nil, err
	}

	client, err := s3.New(s3.Options{
		Endpoint:     endpoint,
		Bucket:       o.Bucket,
		Region:       o.Region,
		VirtualHost:  o.HostStyle || !o.PathStyle && !custom,
		HTTP:         aws.NewHTTPClient(newTransport(o, roots)),
		Credentials:  credentials(o, aws.NewChain(env, o.Region, roots)),
		Encryption:   o.Encryption,
		KMSKeyID:     o.KMSKeyID,
		StorageClass: o.StorageClass,
		OnlyMD5:      o.OnlyMD5,
	})
	if err != nil {
		return nil, err
	}
	name := fmt.Sprintf("s3://%s/%s at %s", o.Bucket, o.Prefix, endpoint.Host)
	return &bucket{client: client, name: name, prefix: o.Prefix}, nil
}

func newTransport(o Options, roots *x509.CertPool) *http.Transport {
	return &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         (&net.Dialer{Timeout: connectTimeout}).DialContext,
		TLSClientConfig:     &tls.Config{RootCAs: roots, InsecureSkipVerify: o.SkipCertificateCheck},
		TLSHandshakeTimeout: connectTimeout,
		IdleConnTimeout:     idleTimeout,
		MaxIdleConnsPerHost: maxIdleConnections,
		DisableCompression:  true,
	}
}

func credentials(o Options, chain *aws.Chain) aws.Provider {
	chain.Only = o.CredentialSource
	chain.TokenService = o.TokenService

	own := chain.Credentials
	if o.Credentials.AccessKeyID != "" {
		own = aws.Static(o.Credentials)
	}
	if o.Role.ARN == "" {
		return own
	}
	return chain.Assume(o.Role, own)
}

// String names the store.
func (b *bucket) String() string { return b.name }

func (b *bucket) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	if err := checkKey(key); err != nil {
		return b.fail(ctx, Write, key, err)
	}
	return b.fail(ctx, Write, key, b.client.Put(ctx, b.prefix+key, body, size))
}

func (b *bucket) GetRange(ctx context.Context, key string, offset int64, into []byte) error {
	if err := checkRange(key, offset); err != nil {
		return b.fail(ctx, Read, key, err)
	}
	err := b.client.GetRange(ctx, b.prefix+key, offset, into)
	if errors.Is(err, s3.ErrShortObject) {
		err = tooShort(offset, len(into))
	}
	return b.fail(ctx, Read, key, err)
}

func (b *bucket) Get(ctx context.Context, key string, limit int64) ([]byte, error) {
	if err := checkKey(key); err != nil {
		return nil, b.fail(ctx, Read, key, err)
	}
	data, err := b.client.GetStart(ctx, b.prefix+key, min(limit, math.MaxInt64-1)+1)
	if int64(len(data)) > limit {
		return nil, b.fail(ctx, Read, key, tooLarge(limit))
	}
	return data, b.fail(ctx, Read, key, err)
}

func (b *bucket) List(ctx context.Context, prefix string, visit func(Object) error) error {
	if err := checkPrefix(prefix); err != nil {
		return b.fail(ctx, List, prefix, err)
	}

	var stopped error
	err := b.client.List(ctx, b.prefix+prefix, func(o s3.Listed) bool {
		key := strings.TrimPrefix(o.Key, b.prefix)
		if checkKey(key) == nil { // some stores and tools add entries for folders
			stopped = visit(Object{Key: key, Size: o.Size, Modified: o.Modified, Archived: o.Archived})
		}
		return stopped == nil
	})
	return cmp.Or(stopped, b.fail(ctx, List, prefix, err))
}

func (b *bucket) Delete(ctx context.Context, key string) error {
	if err := checkKey(key); err != nil {
		return b.fail(ctx, Delete, key, err)
	}
	return b.fail(ctx, Delete, key, b.client.Delete(ctx, b.prefix+key))
}

// fail explains an error, and returns nil for none.
func (b *bucket) fail(ctx context.Context, op Operation, key string, err error) error {
	if err == nil {
		return nil
	}
	e := &Error{Store: b.name, Operation: op, Key: key, Reason: err, Remedy: objectRemedy(err)}
	because := func(reason error, remedy string) {
		e.Reason = fmt.Errorf("%w (%w)", reason, err)
		e.Remedy = remedy
	}

	response, _ := errors.AsType[*aws.Error](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case aws.HasCode(err, "NoSuchKey"): // a bare 404 may be a proxy's
		e.Reason = ErrNotFound
		e.Remedy = objectRemedy(ErrNotFound)
	case aws.HasCode(err, "NoSuchBucket"):
		e.Reason = ErrNoBucket
		e.Remedy = "create it, or correct " + keyBucket
	case errors.Is(err, aws.ErrNoCredentials):
		because(ErrCredentials, "set "+keyAccessKey+" and "+keySecretKey+", or give the server a role")
	case errors.Is(err, aws.ErrRole):
		because(ErrCredentials, "check "+keyRole+", and that the role's trust policy allows sts:AssumeRole")
	case untrusted:
		e.Remedy = "if a private authority has signed the certificate, name its file in the variable AWS_CA_BUNDLE"
	case response != nil && strings.HasPrefix(response.Code, "KMS.") && !aws.IsTransient(err):
		e.Remedy = "check " + keyKMSKey + ", and that the server may use that key"
	case aws.HasCode(err, "InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidToken", "ExpiredToken"):
		because(ErrCredentials, "check "+keyAccessKey+" and "+keySecretKey)
	case aws.HasCode(err, "RequestTimeTooSkewed"):
		e.Remedy = "set this machine's clock"
	case aws.HasCode(err, "AuthorizationHeaderMalformed", "PermanentRedirect", "IllegalLocationConstraintException"):
		e.Remedy = "set " + keyRegion + " to " + cmp.Or(response.Region, "the bucket's region")
	case aws.HasCode(err, "InvalidObjectState"):
		because(ErrArchived, "restore the object from the archive, and keep the bucket's lifecycle rules away from these objects")
	case response != nil && response.Status == http.StatusForbidden:
		because(ErrDenied, "allow "+rightFor(op)+" for the server's credentials")
	case errors.Is(ctx.Err(), context.Canceled):
		e.Reason = ctx.Err()
	case ctx.Err() != nil:
		e.Reason = fmt.Errorf("the store did not answer in time: %w", ctx.Err())
		e.Remedy = "check the store, and the network to it"
	case aws.IsTransient(err), errors.Is(err, s3.ErrNotS3), response != nil && response.Code == "":
		e.Remedy = "check that the store runs, and " + keyEndpoint
	}
	return e
}

// rightFor returns the action that a policy has to allow for an operation.
func rightFor(op Operation) string {
	switch op {
	case Write:
		return "s3:PutObject"
	case List:
		return "s3:ListBucket"
	case Delete:
		return "s3:DeleteObject"
	}
	return "s3:GetObject"
}
