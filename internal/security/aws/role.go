package aws

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// defaultSession names a role's session in AWS's logs.
const defaultSession = "klamm"

// Role is a role whose temporary credentials come from the token service.
type Role struct {
	// ARN names the role, and SessionName appears in AWS's logs. Only ARN is required.
	ARN, SessionName, ExternalID string
}

// Assume returns the provider of a role's credentials. base has those that may assume it.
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
	settings, err := LoadSettings(c.Profile)
	if err != nil {
		return Credentials{}, err
	}
	library := &sdk{chain: c, settings: settings}
	tokens, err := library.tokenService()
	if err != nil {
		return Credentials{}, err
	}

	input := &sts.AssumeRoleInput{RoleArn: &role.ARN, RoleSessionName: new(cmp.Or(role.SessionName, defaultSession))}
	if role.ExternalID != "" {
		input.ExternalId = &role.ExternalID
	}
	output, err := tokens.AssumeRole(ctx, input, func(o *sts.Options) {
		o.Credentials = credentials.NewStaticCredentialsProvider(key.AccessKeyID, key.SecretAccessKey, key.SessionToken)
	})
	if err != nil {
		return Credentials{}, library.explain(err)
	}
	if output.Credentials == nil {
		return Credentials{}, errors.New("the token service has sent no credentials")
	}

	return Credentials{
		AccessKeyID:     awssdk.ToString(output.Credentials.AccessKeyId),
		SecretAccessKey: awssdk.ToString(output.Credentials.SecretAccessKey),
		SessionToken:    awssdk.ToString(output.Credentials.SessionToken),
		Expiration:      awssdk.ToTime(output.Credentials.Expiration),
	}, nil
}
