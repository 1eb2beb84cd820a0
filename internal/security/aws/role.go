package aws

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/minio/minio-go/v7/pkg/signer"
)

const formType = "application/x-www-form-urlencoded"

// Role is a role whose temporary credentials come from the token service.
type Role struct {
	// ARN names the role, and SessionName appears in AWS's logs. Only ARN is required.
	ARN, SessionName, ExternalID string
}

// Assume returns the provider of a role's credentials. base has those that may assume it. The provider of minio-go is
// not used, because it takes no context, and cannot start from credentials that change.
func (c *Chain) Assume(role Role, base Provider) Provider {
	var assumed cache
	lookUp := func(ctx context.Context) (Credentials, error) { return c.assume(ctx, role, base) }

	return func(ctx context.Context) (Credentials, error) {
		found, err := assumed.get(ctx, lookUp)
		if err != nil {
			return found, fmt.Errorf("%w %s: %w", ErrRole, role.ARN, err)
		}
		return found, nil
	}
}

func (c *Chain) assume(ctx context.Context, role Role, base Provider) (Credentials, error) {
	key, err := base(ctx)
	if err != nil {
		return Credentials{}, err
	}
	address, region, err := c.tokenService()
	if err != nil {
		return Credentials{}, err
	}

	form := role.form("AssumeRole")
	if role.ExternalID != "" {
		form.Set("ExternalId", role.ExternalID)
	}
	body := form.Encode()
	q, err := http.NewRequest(http.MethodPost, strings.TrimSuffix(address, "/")+"/", nil)
	if err != nil {
		return Credentials{}, err
	}

	q.Header.Set("Content-Type", formType)
	q.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256([]byte(body))))
	if key.SessionToken != "" {
		q.Header.Set("X-Amz-Security-Token", key.SessionToken)
	}
	q = signer.SignV4STS(*q, key.AccessKeyID, key.SecretAccessKey, region)
	answer, err := fetch(ctx, c.Remote, q.Method, q.URL.String(), q.Header, body)
	if err != nil {
		return Credentials{}, err
	}

	var response struct {
		Credentials Credentials `xml:"AssumeRoleResult>Credentials"`
	}
	err = xml.Unmarshal(answer, &response)
	return response.Credentials, err
}

func (c *Chain) fromWebIdentity(ctx context.Context, role Role, file string) (Credentials, error) {
	token, err := os.ReadFile(file)
	if err != nil {
		return Credentials{}, err
	}
	address, _, err := c.tokenService()
	if err != nil {
		return Credentials{}, err
	}

	form := role.form("AssumeRoleWithWebIdentity")
	form.Set("WebIdentityToken", strings.TrimSpace(string(token)))
	answer, err := fetch(ctx, c.Remote, http.MethodPost, address, http.Header{"Content-Type": {formType}}, form.Encode())
	if err != nil {
		return Credentials{}, err
	}

	var response struct {
		Credentials Credentials `xml:"AssumeRoleWithWebIdentityResult>Credentials"`
	}
	err = xml.Unmarshal(answer, &response)
	return response.Credentials, err
}

// tokenService returns the URL of the token service, and its region.
func (c *Chain) tokenService() (address, region string, err error) {
	region = cmp.Or(c.Getenv("AWS_REGION"), c.Region)
	if c.TokenService != "" {
		return c.TokenService, region, nil
	}

	address, _, err = c.Getenv.endpoint("sts")
	return cmp.Or(address, awsEndpoint("sts", region)), region, err
}

func (r Role) form(action string) url.Values {
	return url.Values{
		"Action":          {action},
		"Version":         {"2011-06-15"},
		"RoleArn":         {r.ARN},
		"RoleSessionName": {cmp.Or(r.SessionName, "klamm")},
	}
}
