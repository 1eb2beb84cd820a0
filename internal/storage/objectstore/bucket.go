package objectstore

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/storage/s3"
)

// S3 is the [Requests] of a bucket that speaks the protocol of S3.
type S3 struct{ *s3.Client }

// GetRange implements Requests.
func (b S3) GetRange(ctx context.Context, key string, offset int64, into []byte) error {
	err := b.Client.GetRange(ctx, key, offset, into)
	if errors.Is(err, s3.ErrShortObject) {
		return ErrTooShort
	}

	return err
}

// List implements Requests.
func (b S3) List(ctx context.Context, prefix string, visit func(Object) bool) error {
	return b.Client.List(ctx, prefix, func(o s3.Listed) bool { return visit(Object(o)) })
}

// Replace implements Requests.
func (b S3) Replace(ctx context.Context, key, version string, data []byte) error {
	_, err := b.Client.Replace(ctx, key, version, data)
	if aws.HasCode(err, "PreconditionFailed", "NoSuchKey") {
		return ErrConflict
	}

	return err
}

func openBucket(o Options) (*Remote, error) {
	settings, err := aws.LoadSettings("")
	if err != nil {
		return nil, err
	}
	endpoint, custom, err := settings.StoreEndpoint(o.Endpoint, o.Region)
	if err != nil {
		return nil, err
	}

	roots := settings.Roots()
	client, err := s3.New(s3.Options{
		Endpoint:     endpoint,
		Bucket:       o.Bucket,
		Region:       o.Region,
		VirtualHost:  o.HostStyle || !o.PathStyle && !custom,
		HTTP:         NewHTTPClient(o, roots),
		Credentials:  credentials(o, aws.NewChain(o.Region, roots)),
		ACL:          o.ACL,
		Encryption:   o.Encryption,
		KMSKeyID:     o.KMSKeyID,
		StorageClass: o.StorageClass,
		OnlyMD5:      o.OnlyMD5,
	})
	if err != nil {
		return nil, err
	}
	name := fmt.Sprintf("s3://%s/%s at %s", o.Bucket, o.Prefix, endpoint.Host)
	return &Remote{Name: name, Prefix: o.Prefix, Requests: S3{client}, Explain: explainS3}, nil
}

func credentials(o Options, chain *aws.Chain) aws.Provider {
	if o.Provider != nil {
		return o.Provider
	}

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

func explainS3(op Operation, err error) (remedy string, reason error) {
	response, _ := errors.AsType[*aws.Error](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)

	switch {
	case aws.HasCode(err, "NoSuchKey"): // a bare 404 may be a proxy's
		return "", ErrNotFound
	case aws.HasCode(err, "NoSuchBucket"):
		return "create it, or correct " + keyBucket, ErrNoBucket
	case errors.Is(err, aws.ErrTokenService) && !untrusted:
		return "check the network to the token service, and its URL", nil
	case errors.Is(err, aws.ErrNoCredentials):
		return "set " + keyAccessKey + " and " + keySecretKey + ", or give the server a role", ErrCredentials
	case errors.Is(err, aws.ErrRole):
		return "check " + keyRole + ", and that the role's trust policy allows sts:AssumeRole", ErrCredentials
	case untrusted:
		return "if a private authority has signed the certificate, name its file in the variable AWS_CA_BUNDLE", nil
	case response != nil && strings.HasPrefix(response.Code, "KMS.") && !aws.IsTransient(err):
		return "check " + keyKMSKey + ", and that the server may use that key", nil
	case aws.HasCode(err, "InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidToken", "ExpiredToken"):
		return "check " + keyAccessKey + " and " + keySecretKey, ErrCredentials
	case aws.HasCode(err, "RequestTimeTooSkewed"):
		return "set this machine's clock", nil
	case aws.HasCode(err, "AuthorizationHeaderMalformed", "PermanentRedirect", "IllegalLocationConstraintException"):
		return "set " + keyRegion + " to " + cmp.Or(response.Region, "the bucket's region"), nil
	case aws.HasCode(err, "InvalidObjectState"):
		return RemedyArchived, ErrArchived
	case response != nil && response.Status == http.StatusForbidden:
		return "allow " + rightFor(op) + " for the server's credentials", ErrDenied
	case aws.IsThrottling(err):
		return RemedyThrottled, ErrThrottled
	case aws.IsTransient(err), errors.Is(err, s3.ErrNotS3), response != nil && response.Code == "":
		return "check that the store runs, and " + keyEndpoint, nil
	}
	return "", nil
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
