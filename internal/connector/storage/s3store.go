package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttls"
	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/storage/s3"
)

// maxParts is S3's limit on the parts of an upload.
const maxParts = 10_000

func s3Keys() []connect.Key {
	return slices.Concat([]connect.Key{
		{Name: "s3.bucket.name", Required: true, Importance: connect.High, Validate: s3.CheckHostPart, Doc: "The bucket."},
		{Name: "s3.region", Default: "us-west-2", Required: true, Importance: connect.High, Validate: s3.CheckHostPart,
			Doc: "The bucket's region."},
		{Name: keyStoreURL, Importance: connect.High, Validate: checkEndpoint, Doc: "The URL of a store other than AWS."},
		formatKey(""),
		{Name: "s3.part.size", Type: connect.KeyInt, Default: "26214400", Validate: connect.AtLeast(5 << 20),
			Doc: "The bytes in each request of an upload."},
		{Name: keyCompression, Default: "none", Values: []string{"none", "gzip"}, Doc: "How JSON and bytes are compressed."},
		{Name: "s3.compression.level", Type: connect.KeyInt, Default: "-1", Validate: between(-1, 9), Doc: "The level of gzip."},
		{Name: "s3.path.style.access.enabled", Type: connect.KeyBoolean, Default: "true",
			Doc: "Whether the bucket is named in the path, and not in the host name."},
		{Name: "s3.ssea.name", Values: []string{"AES256", "aws:kms"}, Doc: "How the store encrypts objects."},
		{Name: "s3.sse.kms.key.id", Doc: "The key for aws:kms."},
		{Name: "s3.acl.canned", Doc: "The ACL of objects.", Values: []string{
			"private", "public-read", "public-read-write", "authenticated-read", "aws-exec-read", "bucket-owner-read", "bucket-owner-full-control",
		}},
		{Name: "s3.sse.customer.key", Type: connect.KeyPassword, Unsupported: "use s3.ssea.name"},
		{Name: "s3.object.tagging", Default: "false", Unsupported: "objects get no tags"},
		{Name: "s3.schema.partition.affix.type", Default: "NONE", Unsupported: "route records by topic or by field instead"},
		{Name: "store.kafka.keys", Default: "false", Unsupported: "only values are written"},
		{Name: "store.kafka.headers", Default: "false", Unsupported: "only values are written"},
	}, credentialKeys(), proxyKeys(), tlsNames().Keys(), connect.NoEffect(
		"s3.part.retries", "s3.retry.backoff.ms", "s3.wan.mode", "s3.http.send.expect.continue",
		"s3.elastic.buffer.enable", "s3.elastic.buffer.init.capacity",
	))
}

func checkEndpoint(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || strings.Trim(u.Path, "/") != "" {
		return errors.New("expected http://HOST:PORT or https://HOST:PORT")
	}
	return connecttls.RefuseQuery(u.RawQuery)
}

func validateS3(config connect.Config) error {
	if err := validateCredentials(config); err != nil {
		return err
	}
	proxy, err := proxyOf(config)
	if err != nil {
		return err
	}
	if config.String("s3.sse.kms.key.id") != "" && config.String("s3.ssea.name") != "aws:kms" {
		return &connect.KeyError{Key: "s3.sse.kms.key.id", Reason: "it needs s3.ssea.name=aws:kms"}
	}

	secureProxy := proxy != nil && proxy.Scheme == "https"
	if strings.HasPrefix(strings.ToLower(config.String(keyStoreURL)), "http:") && !secureProxy {
		return tlsNames().Unused(config, "begin store.url with https://")
	}
	return nil
}

// s3Store stages a file as a multipart upload, and publishes it by completing the upload. A state is one object, which is replaced
// on the condition of its ETag.
type s3Store struct {
	client   *s3.Client
	bucket   string
	partSize int
}

// newS3Transport trusts AWS_CA_BUNDLE, unless the connector has a trust store of its own.
func newS3Transport(env connect.Env) (http.RoundTripper, error) {
	tlsConfig, err := tlsNames().Config(env)
	if err == nil && tlsConfig.RootCAs == nil {
		var settings *aws.Settings
		if settings, err = aws.LoadSettings(""); err == nil {
			tlsConfig.RootCAs = settings.Roots()
		}
	}

	transport := transportWith(tlsConfig)
	proxy, proxyErr := proxyOf(env.Config)
	if proxy != nil {
		transport.Proxy = http.ProxyURL(proxy)
	}
	return transport, errors.Join(err, proxyErr)
}

func openS3(env connect.Env, httpClient *http.Client) (store, error) {
	config := env.Config
	bucket, region := config.String("s3.bucket.name"), config.String("s3.region")
	configured, _, _ := strings.Cut(config.String(keyStoreURL), "?") // checkEndpoint allows a query without effect
	settings, err := aws.LoadSettings("")
	if err != nil {
		return nil, err
	}
	endpoint, _, err := settings.StoreEndpoint(configured, region)
	if err != nil {
		return nil, err
	}

	client, err := s3.New(s3.Options{
		Endpoint:    endpoint,
		Bucket:      bucket,
		Region:      region,
		VirtualHost: !config.Bool("s3.path.style.access.enabled"),
		HTTP:        httpClient,
		Credentials: s3Credentials(config, settings.Roots(), httpClient),
		ACL:         config.String("s3.acl.canned"),
		Encryption:  config.String("s3.ssea.name"),
		KMSKeyID:    config.String("s3.sse.kms.key.id"),
	})
	if err != nil {
		return nil, fmt.Errorf("%w; check s3.bucket.name and %s", err, keyStoreURL)
	}
	return s3Store{client: client, bucket: bucket, partSize: int(config.Int("s3.part.size"))}, nil
}

// check sends a part for an upload that does not exist. The store checks the right to write first, and then stores nothing.
func (s s3Store) check(ctx context.Context, directory, home string) error {
	if _, _, err := s.load(ctx, home); err != nil {
		return fmt.Errorf("read from bucket %s: %w", s.bucket, err)
	}
	for _, key := range []string{path.Join(directory, "check"), home} {
		_, err := s.client.UploadPart(ctx, key, "bm8tc3VjaC11cGxvYWQ", 1, []byte("check"))
		if err != nil && !aws.HasCode(err, "NoSuchUpload", "InvalidArgument") {
			return fmt.Errorf("write to bucket %s under %s: %w", s.bucket, key, explainS3(err))
		}
	}
	return nil
}

func (s s3Store) load(ctx context.Context, home string) ([]byte, string, error) {
	data, etag, err := s.client.Get(ctx, home)
	if aws.HasCode(err, "NoSuchKey") {
		return nil, "", nil
	}
	return data, etag, explainS3(err)
}

func (s s3Store) save(ctx context.Context, home string, _ int64, version string, data []byte) (string, error) {
	etag, err := s.client.Replace(ctx, home, version, data)
	if aws.HasCode(err, "PreconditionFailed", "NoSuchKey") {
		return "", errConflict
	}
	return etag, explainS3(err)
}

func (s s3Store) stage(ctx context.Context, _ string, _ int64, path string, data []byte) (f stagedFile, err error) {
	f = stagedFile{Path: path, Size: int64(len(data))}
	if f.ID, err = s.client.CreateUpload(ctx, path); err != nil {
		return f, explainS3(err)
	}
	for part := range slices.Chunk(data, max(s.partSize, len(data)/maxParts+1)) {
		etag, err := s.client.UploadPart(ctx, path, f.ID, len(f.Parts)+1, part)
		if err != nil {
			_ = s.client.AbortUpload(ctx, path, f.ID) // otherwise the bucket's lifecycle rule removes it
			return f, explainS3(err)
		}
		f.Parts = append(f.Parts, etag)
	}
	return f, nil
}

func (s s3Store) publish(ctx context.Context, _ string, f stagedFile) error {
	err := s.client.CompleteUpload(ctx, f.Path, f.ID, f.Parts)
	if aws.HasCode(err, "NoSuchUpload", "InvalidPart") {
		return errNotStaged
	}
	return explainS3(err)
}

func (s s3Store) exists(ctx context.Context, f stagedFile) (bool, error) {
	size, err := s.client.Size(ctx, f.Path)
	return err == nil && size == f.Size, explainS3(err)
}

// sweep ignores errors, because the rights that it needs are optional.
func (s s3Store) sweep(ctx context.Context, path string) {
	uploads, _ := s.client.Uploads(ctx, path)
	for _, upload := range uploads {
		_ = s.client.AbortUpload(ctx, path, upload)
	}
}

// explainS3 marks an outage as retriable, and adds a remedy to a refusal.
func explainS3(err error) error {
	if errors.Is(err, aws.ErrNoCredentials) && !errors.Is(err, aws.ErrTokenService) {
		err = fmt.Errorf("%w; set %s and %s, or give the worker a role", err, keyAccessKey, keySecretKey)
	}
	if isProxyRefusal(err) {
		err = fmt.Errorf("%w; check %s and %s", err, keyProxyUser, keyProxyPassword)
	}
	if aws.IsTransient(err) {
		return connect.Retriable(err)
	}
	if errors.Is(err, s3.ErrNotS3) {
		return fmt.Errorf("%w; check %s", err, keyStoreURL)
	}

	switch refusal, ok := errors.AsType[*aws.Error](err); {
	case !ok:
		return err
	case refusal.Status == http.StatusNotImplemented:
		return fmt.Errorf("%w; the store must support multipart uploads, conditional writes and the configured encryption", err)
	case refusal.Status == http.StatusMovedPermanently || refusal.Code == "AuthorizationHeaderMalformed":
		return fmt.Errorf("%w; set s3.region to %s", err, cmp.Or(refusal.Region, "the bucket's region"))
	case refusal.Code == "NoSuchBucket":
		return fmt.Errorf("%w; create it, or correct s3.bucket.name", err)
	case refusal.Status == http.StatusForbidden:
		return fmt.Errorf("%w; check the credentials, which need s3:GetObject, s3:PutObject and s3:ListBucket", err)
	}
	return err
}
