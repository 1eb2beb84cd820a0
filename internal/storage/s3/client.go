// Package s3 works on one bucket through minio-go. It sends requests only to the configured endpoint, and retries each
// for a few seconds. After that, callers decide with [aws.IsTransient] whether to try again later.
//
// A retry may follow an attempt that has succeeded unnoticed. [Client.Replace] then fails its condition, and
// [Client.CompleteUpload] may find no upload.
package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/klamm/klamm/internal/security/aws"
)

// Options says which bucket a client uses, and how. The fields from ACL on are optional.
type Options struct {
	// Endpoint has the scheme and the host of the store.
	Endpoint url.URL
	// Bucket is the bucket's name.
	Bucket string
	// Region is part of each signature.
	Region string
	// VirtualHost puts the bucket's name in the host, and not in the path.
	VirtualHost bool
	// HTTP sends the requests. It must follow no redirect.
	HTTP *http.Client
	// Credentials is called for each request.
	Credentials aws.Provider
	// Token replaces Credentials with an OAuth token for each request, as Google's store takes it.
	Token func(context.Context) (string, error)
	// ACL is the canned ACL of new objects.
	ACL string
	// Encryption is AES256 or aws:kms, and KMSKeyID the key for the latter.
	Encryption, KMSKeyID string
	// StorageClass is the storage class of new objects, such as STANDARD_IA.
	StorageClass string
	// OnlyMD5 keeps [Client.Put] from trying a cheaper checksum.
	OnlyMD5 bool
	// Generations makes [Client.GetVersion] and [Client.Replace] use Google's generations, because its store ignores ETags in
	// the conditions of a write.
	Generations bool
}

// CheckHostPart checks a name that may become part of a host name.
func CheckHostPart(name string) error {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"
	if strings.Trim(name, allowed) != "" || strings.HasPrefix(name, ".") {
		return errors.New("expected only letters, digits, dots, hyphens and underscores")
	}
	return nil
}

// Client works on one bucket. Its methods may run concurrently. ETags have their quotes, as in HTTP.
type Client struct {
	core          *minio.Core
	bucket        string
	objectHeaders map[string]string
	generations   bool
	onlyMD5       atomic.Bool // the store refuses or ignores CRC32C
}

// New returns a client. It sends no request.
func New(o Options) (*Client, error) {
	if err := s3utils.CheckValidBucketName(o.Bucket); err != nil {
		return nil, fmt.Errorf("bucket %q: %w", o.Bucket, err)
	}
	if o.Region == "" { // minio-go would ask the store for it
		return nil, errors.New("the region is missing")
	}

	lookup := minio.BucketLookupPath
	if o.VirtualHost {
		lookup = minio.BucketLookupDNS
	}
	core, err := minio.NewCore(o.Endpoint.Host, &minio.Options{
		Creds:        credentials.NewStatic("", "", "", credentials.SignatureAnonymous), // the transport signs
		Secure:       o.Endpoint.Scheme == "https",
		Transport:    newTransport(o),
		Region:       o.Region,
		BucketLookup: lookup,
		MaxRetries:   1, // counts the first attempt; retry.go has the policy
	})
	if err != nil {
		return nil, err
	}

	headers := map[string]string{
		"X-Amz-Acl":                    o.ACL,
		"X-Amz-Server-Side-Encryption": o.Encryption,
		"X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id": o.KMSKeyID,
		"X-Amz-Storage-Class":                         o.StorageClass,
	}
	maps.DeleteFunc(headers, func(_, value string) bool { return value == "" })
	c := &Client{core: core, bucket: o.Bucket, objectHeaders: headers, generations: o.Generations}
	c.onlyMD5.Store(o.OnlyMD5)
	return c, nil
}

// Get returns an object and its ETag.
func (c *Client) Get(ctx context.Context, key string) (data []byte, etag string, err error) {
	if err := checkKey(key); err != nil {
		return nil, "", err
	}
	etag, err = aws.Retry(ctx, func(ctx context.Context) (string, error) {
		body, info, _, err := c.core.GetObject(ctx, c.bucket, key, minio.GetObjectOptions{})
		if err != nil {
			return "", translate(err)
		}
		defer body.Close()

		data, err = io.ReadAll(body)
		return quoteETag(info.ETag, err)
	})
	return data, etag, err
}

// Size returns the size of an object, or -1 if it does not exist.
func (c *Client) Size(ctx context.Context, key string) (int64, error) {
	if err := checkKey(key); err != nil {
		return 0, err
	}
	return aws.Retry(ctx, func(ctx context.Context) (int64, error) {
		info, err := c.core.StatObject(ctx, c.bucket, key, minio.StatObjectOptions{})
		if minio.ToErrorResponse(err).StatusCode == http.StatusNotFound {
			return -1, nil
		}
		if err == nil && info.Size < 0 {
			return 0, ErrNotS3
		}
		return info.Size, translate(err)
	})
}

// Replace writes an object if it has the ETag, or if it does not exist and the ETag is empty. It returns the new ETag.
func (c *Client) Replace(ctx context.Context, key, etag string, data []byte) (string, error) {
	if err := checkKey(key); err != nil {
		return "", err
	}
	options := minio.PutObjectOptions{UserMetadata: c.objectHeaders}
	if etag == "" {
		options.SetMatchETagExcept("*")
	} else {
		options.SetMatchETag(strings.Trim(etag, `"`))
	}

	return aws.Retry(ctx, func(ctx context.Context) (string, error) {
		info, err := c.core.PutObject(ctx, c.bucket, key, bytes.NewReader(data), int64(len(data)), checksum(data), "", options)
		return quoteETag(info.ETag, err)
	})
}

// CreateUpload begins a multipart upload, and returns its id.
func (c *Client) CreateUpload(ctx context.Context, key string) (string, error) {
	if err := checkKey(key); err != nil {
		return "", err
	}
	return aws.Retry(ctx, func(ctx context.Context) (string, error) {
		id, err := c.core.NewMultipartUpload(ctx, c.bucket, key, minio.PutObjectOptions{UserMetadata: c.objectHeaders})
		if err == nil && id == "" {
			return "", &aws.Error{Status: http.StatusOK}
		}
		return id, translate(err)
	})
}

// UploadPart stores a part, whose numbers begin at 1, and returns its ETag.
func (c *Client) UploadPart(ctx context.Context, key, upload string, number int, data []byte) (string, error) {
	if err := checkKey(key); err != nil {
		return "", err
	}
	options := minio.PutObjectPartOptions{Md5Base64: checksum(data)}
	return aws.Retry(ctx, func(ctx context.Context) (string, error) {
		part, err := c.core.PutObjectPart(ctx, c.bucket, key, upload, number, bytes.NewReader(data), int64(len(data)), options)
		return quoteETag(part.ETag, err)
	})
}

// CompleteUpload turns the parts with these ETags into the object.
func (c *Client) CompleteUpload(ctx context.Context, key, upload string, etags []string) error {
	parts := make([]minio.CompletePart, len(etags))
	for i, etag := range etags {
		parts[i] = minio.CompletePart{PartNumber: i + 1, ETag: etag}
	}
	return aws.RetryCall(ctx, func(ctx context.Context) error {
		_, err := c.core.CompleteMultipartUpload(ctx, c.bucket, key, upload, parts, minio.PutObjectOptions{})
		return translate(err)
	})
}

// AbortUpload removes an upload and its parts.
func (c *Client) AbortUpload(ctx context.Context, key, upload string) error {
	return aws.RetryCall(ctx, func(ctx context.Context) error {
		return translate(c.core.AbortMultipartUpload(ctx, c.bucket, key, upload))
	})
}

// Uploads returns the ids of the first thousand unfinished uploads of an object.
func (c *Client) Uploads(ctx context.Context, key string) ([]string, error) {
	return aws.Retry(ctx, func(ctx context.Context) ([]string, error) {
		result, err := c.core.ListMultipartUploads(ctx, c.bucket, key, "", "", "", 0)

		var ids []string
		for _, upload := range result.Uploads {
			if upload.Key == key {
				ids = append(ids, upload.UploadID)
			}
		}
		return ids, translate(err)
	})
}

// checkKey refuses what minio-go refuses, whose error would look like an outage.
func checkKey(key string) error {
	if err := s3utils.CheckValidObjectName(key); err != nil {
		return fmt.Errorf("object %.100q: %w", key, err)
	}
	return nil
}

// checksum returns the value of Content-MD5, which buckets with Object Lock require.
func checksum(data []byte) string {
	sum := md5.Sum(data)
	return base64.StdEncoding.EncodeToString(sum[:])
}

// quoteETag returns the result of a request that must yield an ETag.
func quoteETag(etag string, err error) (string, error) {
	if err != nil {
		return "", translate(err)
	}
	if etag == "" {
		return "", ErrNotS3
	}
	return `"` + etag + `"`, nil
}
