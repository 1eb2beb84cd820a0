package azure

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/streaming"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blockblob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

var (
	errUnsorted = errors.New("the list is not sorted by key")
	errNotAzure = errors.New("the response is not Azure's")
)

// blobs implements objectstore.Requests.
type blobs struct {
	client   *container.Client
	unusable error // why there is no client
	anyOrder bool
}

// Put writes a block blob with one request, and has the store verify its checksum.
func (b blobs) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	return b.put(ctx, key, body, size, nil)
}

// Replace takes an ETag as the version.
func (b blobs) Replace(ctx context.Context, key, version string, data []byte) error {
	condition := &blob.ModifiedAccessConditions{IfMatch: new(azcore.ETag(version))}
	if version == "" {
		condition = &blob.ModifiedAccessConditions{IfNoneMatch: new(azcore.ETagAny)}
	}

	err := b.put(ctx, key, bytes.NewReader(data), int64(len(data)), &blob.AccessConditions{ModifiedAccessConditions: condition})
	if hasCode(err, bloberror.ConditionNotMet) || hasCode(err, bloberror.BlobAlreadyExists) ||
		hasCode(err, bloberror.BlobNotFound) {
		return objectstore.ErrConflict
	}
	return err
}

func (b blobs) put(ctx context.Context, key string, body io.ReaderAt, size int64, conditions *blob.AccessConditions) error {
	if b.unusable != nil {
		return b.unusable
	}

	sum := md5.New()
	if _, err := io.CopyN(sum, io.NewSectionReader(body, 0, size), size); err != nil {
		return fmt.Errorf("read its content: %w", err)
	}

	content := &revocable{reader: body}
	defer content.revoke()

	request := streaming.NopCloser(io.NewSectionReader(content, 0, size))
	options := &blockblob.UploadOptions{
		TransactionalValidation: blob.TransferValidationTypeMD5(sum.Sum(nil)),
		AccessConditions:        conditions,
	}
	response, err := b.client.NewBlockBlobClient(key).Upload(ctx, request, options)
	if err == nil && response.ETag == nil {
		return errNotAzure
	}
	return translate(err)
}

// GetRange starts again if the download breaks off, because the SDK's retries end once the headers have arrived.
func (b blobs) GetRange(ctx context.Context, key string, offset int64, into []byte) error {
	return aws.RetryCall(ctx, func(ctx context.Context) error { return b.getRange(ctx, key, offset, into) })
}

func (b blobs) getRange(ctx context.Context, key string, offset int64, into []byte) error {
	response, err := b.download(ctx, key, blob.HTTPRange{Offset: offset, Count: int64(len(into))})
	if hasCode(err, bloberror.InvalidRange) {
		return objectstore.ErrTooShort
	}
	if err != nil {
		return err
	}
	defer response.Body.Close()

	// A proxy that ignores the range sends the object from its beginning.
	if offset > 0 && !strings.HasPrefix(valueOf(response.ContentRange), fmt.Sprintf("bytes %d-", offset)) {
		return fmt.Errorf("%w: it ignores the range", errNotAzure)
	}
	if response.ContentLength != nil && *response.ContentLength < int64(len(into)) {
		return objectstore.ErrTooShort
	}

	if _, err := io.ReadFull(response.Body, into); err != nil {
		return aws.Outage{Err: translate(err)}
	}
	return nil
}

func (b blobs) GetStart(ctx context.Context, key string, limit int64) ([]byte, error) {
	data, _, err := b.GetVersion(ctx, key, limit)
	return data, err
}

// GetVersion starts again as GetRange does.
func (b blobs) GetVersion(ctx context.Context, key string, limit int64) (data []byte, version string, err error) {
	err = aws.RetryCall(ctx, func(ctx context.Context) (err error) {
		data, version, err = b.getVersion(ctx, key, limit)
		return err
	})
	return data, version, err
}

func (b blobs) getVersion(ctx context.Context, key string, limit int64) ([]byte, string, error) {
	response, err := b.download(ctx, key, blob.HTTPRange{})
	if err != nil {
		return nil, "", err
	}
	defer response.Body.Close()

	data, err := io.ReadAll(io.LimitReader(response.Body, limit))
	if err != nil {
		return nil, "", aws.Outage{Err: translate(err)}
	}
	return data, string(*response.ETag), nil
}

func (b blobs) download(ctx context.Context, key string, part blob.HTTPRange) (blob.DownloadResponse, error) {
	if b.unusable != nil {
		return blob.DownloadResponse{}, b.unusable
	}

	response, err := b.client.NewBlobClient(key).DownloadStream(ctx, &blob.DownloadStreamOptions{Range: part})
	if err == nil && response.ETag == nil {
		_ = response.Body.Close()
		err = errNotAzure
	}
	return response.DownloadResponse, translate(err)
}

func (b blobs) List(ctx context.Context, prefix string, visit func(objectstore.Object) bool) error {
	if b.unusable != nil {
		return b.unusable
	}

	var last string
	options := &container.ListBlobsFlatOptions{Prefix: &prefix, Include: container.ListBlobsInclude{Metadata: true}}
	for pages := b.client.NewListBlobsFlatPager(options); pages.More(); {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return translate(err)
		}
		if page.Segment == nil { // which must not pass for an empty container
			return errNotAzure
		}

		for _, item := range page.Segment.BlobItems {
			if item.Name == nil || item.Properties == nil {
				return errNotAzure
			}
			if valueOf(item.Metadata["hdi_isfolder"]) == "true" {
				continue
			}

			// An account with a hierarchical namespace sorts the slash first, and callers rely on the order.
			if *item.Name < last && !b.anyOrder {
				return errUnsorted
			}
			last = *item.Name

			if !visit(objectOf(item)) {
				return nil
			}
		}
	}
	return nil
}

func objectOf(item *container.BlobItem) objectstore.Object {
	return objectstore.Object{
		Key:      *item.Name,
		Size:     valueOf(item.Properties.ContentLength),
		Modified: valueOf(item.Properties.LastModified),
		Archived: valueOf(item.Properties.AccessTier) == blob.AccessTierArchive,
	}
}

// Delete fails for a blob with snapshots, which somebody else has taken in order to keep it.
func (b blobs) Delete(ctx context.Context, key string) error {
	if b.unusable != nil {
		return b.unusable
	}

	_, err := b.client.NewBlobClient(key).Delete(ctx, nil)
	if err = translate(err); hasCode(err, bloberror.BlobNotFound) {
		return nil
	}
	return err
}

func valueOf[T any](pointer *T) (value T) {
	if pointer != nil {
		value = *pointer
	}

	return value
}

// revocable keeps net/http from reading a body after the call has returned, as it does after an early response.
type revocable struct {
	mu     sync.Mutex  // is held while reading
	reader io.ReaderAt // nil once revoked
}

func (r *revocable) ReadAt(into []byte, offset int64) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.reader == nil {
		return 0, io.ErrClosedPipe
	}
	return r.reader.ReadAt(into, offset)
}

func (r *revocable) revoke() {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.reader = nil
}
