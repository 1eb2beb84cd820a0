package warehouse

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

var (
	// ErrNotFound means that the store answered, and has no such file. It matches fs.ErrNotExist.
	ErrNotFound = fmt.Errorf("the %w", fs.ErrNotExist)
	// ErrConflict means that a file does not have the version that a replacement requires.
	ErrConflict = objectstore.ErrConflict
)

// ownKeys replaces the keys of tiered storage in a store's remedies.
var ownKeys = strings.NewReplacer(
	objectstore.KeyRoot, Prefix+KeyWarehouse,
	"rsm.config.storage.s3.bucket.name", Prefix+KeyWarehouse,
	"rsm.config.storage.s3.region", Prefix+keyRegion,
	"rsm.config.storage.s3.endpoint.url", Prefix+keyEndpoint,
	"rsm.config.storage.aws.access.key.id", Prefix+keyAccessKey,
	"rsm.config.storage.aws.secret.access.key", Prefix+keySecretKey,
	"klamm.remote.s3.role.arn", Prefix+keyRole,
	"klamm.remote.s3.sse.kms.key.id", Prefix+keyEncryptionKey,
	objectstore.KeyAzureContainer, Prefix+KeyWarehouse,
	objectstore.KeyAzureAccount, "the storage account",
	objectstore.KeyAzureEndpoint, Prefix+keyAzureConnection+"*",
	objectstore.KeyGoogleBucket, Prefix+KeyWarehouse,
	objectstore.KeyGoogleEndpoint, Prefix+keyGoogleEndpoint,
	objectstore.KeyGooglePath, "GOOGLE_APPLICATION_CREDENTIALS",
	objectstore.KeyGoogleJSON, Prefix+keyGoogleToken,

	// Without the right to list, S3 refuses to say that a new table's files do not exist.
	"s3:GetObject for", "s3:GetObject and s3:ListBucket for",
)

// renewedError is a refusal of credentials that have since been renewed.
type renewedError struct{ error }

func (e renewedError) Unwrap() error { return e.error }

// explain turns the error of a store into one for a connector. It returns nil for nil.
func explain(err error) error {
	if failure, ok := errors.AsType[*objectstore.Error](err); ok {
		failure.Remedy = ownKeys.Replace(failure.Remedy)

		if errors.Is(failure.Reason, objectstore.ErrNotFound) {
			failure.Reason = ErrNotFound
		}
	}

	if isOutage(err) {
		return connect.Retriable(err)
	}
	return err
}

func isOutage(err error) bool {
	if _, ok := errors.AsType[renewedError](err); ok {
		return true
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok || isRefusal(err) {
		return false
	}

	return aws.IsTransient(err) ||
		errors.Is(err, aws.ErrTokenService) ||
		errors.Is(err, objectstore.ErrThrottled) ||
		errors.Is(err, context.DeadlineExceeded) ||
		errors.Is(err, context.Canceled) ||
		errors.Is(err, syscall.ENOSPC)
}

// isRefusal reports whether other credentials might succeed.
func isRefusal(err error) bool {
	return errors.Is(err, objectstore.ErrCredentials) || errors.Is(err, objectstore.ErrDenied)
}
