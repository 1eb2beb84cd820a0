package s3

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/klamm/klamm/internal/security/aws"
)

// hashBufferBytes is small enough to stay in the processor's cache.
const hashBufferBytes = 128 << 10

// ErrShortObject means that an object ends before the range that was asked for.
var ErrShortObject = errors.New("the object ends before the range does")

// Put writes an object with one request, and has the store verify its checksum. It reads body at least twice, but not
// after it has returned.
//
// MD5 takes about as much processor time as a broker needs for everything else, so Put prefers CRC32C. The first time
// that the store refuses or ignores it, Put sends the object again with MD5, and keeps to that.
func (c *Client) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	if err := checkKey(key); err != nil {
		return err
	}
	if !c.onlyMD5.Load() {
		verified, err := c.putWithCRC(ctx, key, body, size)
		if verified || err != nil && !mayRefuseCRC(err) {
			return err
		}

		// A refusal may have another cause, so it counts only once MD5 has worked.
		if err == nil {
			c.onlyMD5.Store(true)
		}
	}

	sum, err := digest(md5.New(), body, size)
	if err != nil {
		return err
	}
	if _, err := c.put(ctx, key, body, size, sum, c.objectHeaders); err != nil {
		return err
	}
	c.onlyMD5.Store(true)
	return nil
}

// GetRange fills into with an object's bytes from offset on.
func (c *Client) GetRange(ctx context.Context, key string, offset int64, into []byte) error {
	if err := checkKey(key); err != nil || len(into) == 0 {
		return err
	}
	return aws.RetryCall(ctx, func(ctx context.Context) error { return c.getRange(ctx, key, offset, into) })
}

func (c *Client) getRange(ctx context.Context, key string, offset int64, into []byte) error {
	var options minio.GetObjectOptions
	options.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+int64(len(into))-1))

	body, info, header, err := c.core.GetObject(ctx, c.bucket, key, options)
	if minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable {
		return ErrShortObject
	}
	if err != nil {
		return translate(err)
	}
	defer body.Close()

	if info.Size >= 0 && info.Size < int64(len(into)) {
		return ErrShortObject
	}
	// A proxy that ignores the range sends the object from its beginning.
	if offset > 0 && !strings.HasPrefix(header.Get("Content-Range"), fmt.Sprintf("bytes %d-", offset)) {
		return fmt.Errorf("%w: it ignores the range", ErrNotS3)
	}
	if _, err := io.ReadFull(body, into); err != nil {
		return aws.Outage{Err: err}
	}
	return nil
}

// GetStart returns an object, or its first limit bytes if it is longer.
func (c *Client) GetStart(ctx context.Context, key string, limit int64) ([]byte, error) {
	data, _, err := c.getStart(ctx, key, limit)
	return data, err
}

// GetVersion is like GetStart, and also returns the condition for [Client.Replace].
func (c *Client) GetVersion(ctx context.Context, key string, limit int64) (data []byte, version string, err error) {
	data, header, err := c.getStart(ctx, key, limit)
	if err != nil {
		return nil, "", err
	}

	version = header.Get("ETag")
	if c.generations {
		version = header.Get("X-Goog-Generation")
	}
	if version == "" {
		return nil, "", fmt.Errorf("%w: it lacks the object's version", ErrNotS3)
	}
	return data, version, nil
}

func (c *Client) getStart(ctx context.Context, key string, limit int64) (data []byte, header http.Header, err error) {
	if err := checkKey(key); err != nil {
		return nil, nil, err
	}

	err = aws.RetryCall(ctx, func(ctx context.Context) (err error) {
		data, header, err = c.download(ctx, key, limit)
		return err
	})
	return data, header, err
}

func (c *Client) download(ctx context.Context, key string, limit int64) ([]byte, http.Header, error) {
	body, info, header, err := c.core.GetObject(ctx, c.bucket, key, minio.GetObjectOptions{})
	if err != nil {
		return nil, nil, translate(err)
	}
	defer body.Close()

	data, err := io.ReadAll(io.LimitReader(body, limit))
	if err != nil {
		return nil, nil, aws.Outage{Err: err}
	}
	if int64(len(data)) < min(info.Size, limit) {
		return nil, nil, fmt.Errorf("it has %d bytes, and a response may have %d", info.Size, aws.MaxResponseBytes)
	}
	return data, header, nil
}

// Listed is an object in a list.
type Listed struct {
	Key      string
	Size     int64
	Modified time.Time
	// Archived says that its storage class is an archive.
	Archived bool
}

// IsArchive reports whether the objects of a storage class have to be restored before anybody can read them.
func IsArchive(class string) bool { return class == "GLACIER" || class == "DEEP_ARCHIVE" }

// List visits the objects whose keys begin with prefix, page by page, until visit returns false.
func (c *Client) List(ctx context.Context, prefix string, visit func(Listed) bool) error {
	options := minio.ListObjectsOptions{Prefix: prefix, Recursive: true, FetchOwner: new(false)}
	for o := range c.core.ListObjectsIter(ctx, c.bucket, options) {
		if o.Err != nil {
			return translate(o.Err)
		}
		if !visit(Listed{Key: o.Key, Size: o.Size, Modified: o.LastModified, Archived: IsArchive(o.StorageClass)}) {
			return nil
		}
	}
	return ctx.Err() // minio-go ends the list silently
}

// Delete removes an object, if it exists.
func (c *Client) Delete(ctx context.Context, key string) error {
	if err := checkKey(key); err != nil {
		return err
	}
	err := aws.RetryCall(ctx, func(ctx context.Context) error {
		return translate(c.core.RemoveObject(ctx, c.bucket, key, minio.RemoveObjectOptions{}))
	})
	if aws.HasCode(err, "NoSuchKey") { // Google's answer
		return nil
	}
	return err
}

// putWithCRC reports whether the store has verified the checksum, which it shows by repeating it.
func (c *Client) putWithCRC(ctx context.Context, key string, body io.ReaderAt, size int64) (verified bool, err error) {
	sum, err := digest(crc32.New(crc32.MakeTable(crc32.Castagnoli)), body, size)
	if err != nil {
		return false, err
	}

	headers := maps.Clone(c.objectHeaders)
	headers["X-Amz-Checksum-Crc32c"] = sum
	info, err := c.put(ctx, key, body, size, "", headers)
	return err == nil && info.ChecksumCRC32C == sum, err
}

func (c *Client) put(
	ctx context.Context, key string, body io.ReaderAt, size int64, md5Sum string, headers map[string]string,
) (minio.UploadInfo, error) {
	return aws.Retry(ctx, func(ctx context.Context) (minio.UploadInfo, error) {
		content := &requestBody{reader: io.NewSectionReader(body, 0, size)}
		options := minio.PutObjectOptions{UserMetadata: headers}
		info, err := c.core.PutObject(ctx, c.bucket, key, content, size, md5Sum, "", options)
		if err := content.end(); err != nil {
			return info, fmt.Errorf("read its content: %w", err)
		}

		_, err = quoteETag(info.ETag, err)
		return info, err
	})
}

// mayRefuseCRC reports whether an error is one with which some store refuses a checksum that it does not know.
func mayRefuseCRC(err error) bool {
	e, ok := errors.AsType[*aws.Error](err)
	if !ok {
		return false
	}
	refused := e.Status == http.StatusBadRequest && !aws.IsTransient(e)
	return refused || e.Status == http.StatusNotImplemented || e.Code == "SignatureDoesNotMatch"
}

// digest returns the checksum of body in base 64.
func digest(h hash.Hash, body io.ReaderAt, size int64) (string, error) {
	n, err := io.CopyBuffer(h, io.NewSectionReader(body, 0, size), make([]byte, min(size+1, hashBufferBytes)))
	if err == nil && n < size {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return "", fmt.Errorf("read its content: %w", err)
	}
	return base64.StdEncoding.EncodeToString(h.Sum(nil)), nil
}

// requestBody keeps net/http from reading a body after the call has returned, as it does after an early response.
type requestBody struct {
	mu     sync.Mutex // guards all fields, and is held while reading
	reader io.Reader  // nil after end
	err    error
}

func (b *requestBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.reader == nil {
		return 0, io.ErrClosedPipe
	}

	n, err := b.reader.Read(p)
	if err != nil && err != io.EOF {
		b.err = err
	}
	return n, err
}

// end waits for a read that is under way, and returns the error of a read that failed.
func (b *requestBody) end() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reader = nil
	return b.err
}
