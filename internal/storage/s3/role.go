package s3

import (
	"context"
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7/pkg/signer"
)

// Role gets the temporary credentials of a role from AWS's token service. The provider of minio-go is not used, because it takes
// no context, and cannot start from credentials that change.
type Role struct {
	// ARN names the role, and SessionName appears in AWS's logs. ExternalID may be empty.
	ARN, SessionName, ExternalID string
	// Address and Region are the token service's, and HTTP sends the requests to it.
	Address, Region string
	HTTP            *http.Client
	// Base returns the credentials that may assume the role.
	Base func(context.Context) (Credentials, error)

	cache cache
}

// Credentials returns current credentials. It may be called concurrently.
func (r *Role) Credentials(ctx context.Context) (Credentials, error) {
	found, err := r.cache.get(ctx, r.assume)
	if err != nil {
		return found, fmt.Errorf("assume the role %s: %w", r.ARN, err)
	}
	return found, nil
}

func (r *Role) assume(ctx context.Context) (Credentials, error) {
	base, err := r.Base(ctx)
	if err != nil {
		return Credentials{}, err
	}

	form := url.Values{"Action": {"AssumeRole"}, "Version": {"2011-06-15"}, "RoleArn": {r.ARN}, "RoleSessionName": {r.SessionName}}
	if r.ExternalID != "" {
		form.Set("ExternalId", r.ExternalID)
	}
	body := form.Encode()
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(r.Address, "/")+"/", strings.NewReader(body))
	if err != nil {
		return Credentials{}, err
	}

	q.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	q.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256([]byte(body))))
	if base.SessionToken != "" {
		q.Header.Set("X-Amz-Security-Token", base.SessionToken)
	}
	answer, err := send(r.HTTP, signer.SignV4STS(*q, base.AccessKeyID, base.SecretAccessKey, r.Region))
	if err != nil {
		return Credentials{}, err
	}

	var response struct {
		Credentials Credentials `xml:"AssumeRoleResult>Credentials"`
	}
	err = xml.Unmarshal(answer, &response)
	return response.Credentials, err
}
