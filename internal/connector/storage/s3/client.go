// Package s3 is a client for the few operations of S3's REST API that the sink needs. It never retries, and marks outages as
// retriable.
package s3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
)

// maxResponseBytes limits an object that is read.
const maxResponseBytes = 256 << 20

var errNotS3 = errors.New("the response is not S3's; check store.url")

// Client works on one bucket. Its methods may run concurrently.
type Client struct {
	// HTTP sends the requests. It must follow no redirect.
	HTTP *http.Client
	// Bucket is the bucket's URL, with its name in the host or in the path.
	Bucket url.URL
	// Region is part of each signature.
	Region string
	// Credentials is called for each request.
	Credentials func(context.Context) (Credentials, error)
	// ObjectHeaders are sent with each new object.
	ObjectHeaders http.Header
}

type request struct {
	method, key string
	query       url.Values
	header      http.Header
	body        []byte
}

// Get returns an object and its ETag.
func (c *Client) Get(ctx context.Context, key string) (data []byte, etag string, err error) {
	header, data, err := c.send(ctx, request{method: http.MethodGet, key: key})
	etag, err = entityTag(header, err)
	return data, etag, err
}

// Size returns the size of an object, or -1 if it does not exist.
func (c *Client) Size(ctx context.Context, key string) (int64, error) {
	header, _, err := c.send(ctx, request{method: http.MethodHead, key: key})
	if e, ok := errors.AsType[*Error](err); ok && e.Status == http.StatusNotFound {
		return -1, nil
	} else if err != nil {
		return 0, err
	}
	return strconv.ParseInt(header.Get("Content-Length"), 10, 64)
}

// Replace writes an object if it has the ETag, or if it does not exist and the ETag is empty. It returns the new ETag.
func (c *Client) Replace(ctx context.Context, key, etag string, data []byte) (string, error) {
	header := http.Header{"If-None-Match": {"*"}}
	if etag != "" {
		header = http.Header{"If-Match": {etag}}
	}
	maps.Copy(header, c.ObjectHeaders)
	header, _, err := c.send(ctx, request{method: http.MethodPut, key: key, header: header, body: data})
	return entityTag(header, err)
}

// CreateUpload begins a multipart upload, and returns its id.
func (c *Client) CreateUpload(ctx context.Context, key string) (string, error) {
	var result struct {
		XMLName xml.Name `xml:"InitiateMultipartUploadResult"`
		ID      string   `xml:"UploadId"`
	}
	err := c.call(ctx, request{method: http.MethodPost, key: key, query: url.Values{"uploads": {""}}, header: c.ObjectHeaders}, &result)
	return result.ID, err
}

// UploadPart stores a part, whose numbers begin at 1, and returns its ETag.
func (c *Client) UploadPart(ctx context.Context, key, upload string, number int, data []byte) (string, error) {
	query := url.Values{"uploadId": {upload}, "partNumber": {strconv.Itoa(number)}}
	header, _, err := c.send(ctx, request{method: http.MethodPut, key: key, query: query, body: data})
	return entityTag(header, err)
}

// CompleteUpload turns the parts with these ETags into the object.
func (c *Client) CompleteUpload(ctx context.Context, key, upload string, etags []string) error {
	type part struct {
		PartNumber int
		ETag       string
	}
	var completion struct {
		XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ CompleteMultipartUpload"`
		Part    []part
	}
	for i, etag := range etags {
		completion.Part = append(completion.Part, part{i + 1, etag})
	}
	body, err := xml.Marshal(completion)
	if err != nil {
		return err
	}
	var result struct {
		XMLName xml.Name `xml:"CompleteMultipartUploadResult"`
	}
	return c.call(ctx, request{method: http.MethodPost, key: key, query: url.Values{"uploadId": {upload}}, body: body}, &result)
}

// AbortUpload removes an upload and its parts.
func (c *Client) AbortUpload(ctx context.Context, key, upload string) error {
	_, _, err := c.send(ctx, request{method: http.MethodDelete, key: key, query: url.Values{"uploadId": {upload}}})
	return err
}

// Uploads returns the ids of the first thousand unfinished uploads of an object.
func (c *Client) Uploads(ctx context.Context, key string) (ids []string, err error) {
	var result struct {
		Upload []struct {
			Key string
			ID  string `xml:"UploadId"`
		}
	}
	err = c.call(ctx, request{method: http.MethodGet, query: url.Values{"uploads": {""}, "prefix": {key}}}, &result)
	for _, upload := range result.Upload {
		if upload.Key == key {
			ids = append(ids, upload.ID)
		}
	}
	return ids, err
}

// call reads an XML response. S3 may send the status 200 before it has done the work, and then an error or nothing.
func (c *Client) call(ctx context.Context, r request, result any) error {
	header, body, err := c.send(ctx, r)
	if err != nil || xml.Unmarshal(body, result) == nil {
		return err
	}
	return responseError(http.StatusOK, header, body)
}

func (c *Client) send(ctx context.Context, r request) (http.Header, []byte, error) {
	credentials, err := c.Credentials(ctx)
	if err != nil {
		return nil, nil, err
	}
	query := strings.ReplaceAll(r.query.Encode(), "+", "%20")
	address := c.Bucket.String() + "/" + escapeKey(r.key) + strings.TrimSuffix("?"+query, "?")
	q, err := http.NewRequestWithContext(ctx, r.method, address, bytes.NewReader(r.body))
	if err != nil {
		return nil, nil, err
	}
	maps.Copy(q.Header, r.header)
	if len(r.body) > 0 {
		sum := md5.Sum(r.body) // the signature covers it, and buckets with Object Lock require it
		q.Header.Set("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
	}
	sign(q, credentials, c.Region, time.Now())
	response, body, err := exchange(c.HTTP, q)
	if err != nil {
		return nil, nil, err
	}
	if response.StatusCode >= 300 {
		return nil, nil, responseError(response.StatusCode, response.Header, body)
	}
	return response.Header, body, nil
}

// exchange sends a request and reads its response.
func exchange(client *http.Client, q *http.Request) (*http.Response, []byte, error) {
	response, err := client.Do(q)
	if err != nil {
		return nil, nil, connect.Retriable(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
	return response, body, connect.Retriable(err)
}

func entityTag(header http.Header, err error) (string, error) {
	if etag := header.Get("ETag"); etag != "" {
		return etag, err
	}
	return "", cmp.Or(err, errNotS3)
}

// escapeKey encodes a key in the one form that signatures allow.
func escapeKey(key string) string {
	var out []byte
	for _, c := range []byte(key) {
		if c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || strings.IndexByte("-._~/", c) >= 0 {
			out = append(out, c)
		} else {
			out = fmt.Appendf(out, "%%%02X", c)
		}
	}
	return string(out)
}
