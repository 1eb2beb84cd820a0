package aws

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"sync/atomic"
	"time"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go/logging"
	"github.com/aws/smithy-go/middleware"
)

const containerEndpoint = "http://169.254.170.2"

// sdk sets up the SDK's providers for one lookup, so that they send through a chain's clients and leave retries to [sender].
type sdk struct {
	chain    *Chain
	settings *Settings
	// tokenServiceDown is what the SDK's errors do not tell, because its cache returns only the end of the context.
	tokenServiceDown atomic.Bool
}

// explain is like the function, and marks an outage of the token service.
func (s *sdk) explain(err error) error {
	err = explain(err)
	if err != nil && s.tokenServiceDown.Load() {
		return fmt.Errorf("%w: %w", ErrTokenService, err)
	}
	return err
}

func (s *sdk) provider(ctx context.Context, source Source) (awssdk.CredentialsProvider, error) {
	env := s.settings.env
	switch source {
	case Variables:
		if !env.Credentials.HasKeys() {
			return nil, errors.New("the secret key is missing; set AWS_SECRET_ACCESS_KEY")
		}
		return credentials.StaticCredentialsProvider{Value: env.Credentials}, nil
	case Container:
		address := env.ContainerCredentialsEndpoint
		if env.ContainerCredentialsRelativePath != "" {
			address = containerEndpoint + env.ContainerCredentialsRelativePath
		}
		return endpointcreds.New(address, s.container), nil
	case Instance:
		return ec2rolecreds.New(s.instance), nil
	}

	tokens, err := s.tokenService()
	if err != nil {
		return nil, err
	}
	if source == Profile {
		return s.profile(ctx, tokens)
	}
	return stscreds.NewWebIdentityRoleProvider(tokens, env.RoleARN, tokenFile(env.WebIdentityTokenFilePath),
		func(o *stscreds.WebIdentityRoleOptions) {
			o.RoleSessionName = cmp.Or(env.RoleSessionName, defaultSession)
		}), nil
}

func (s *sdk) profile(ctx context.Context, tokens *sts.Client) (awssdk.CredentialsProvider, error) {
	// With a bundle of authorities, the SDK accepts only its own type of HTTP client. So it gets one that cannot connect, and
	// a last step in each request sends it through the chain's.
	unused := awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
		t.Proxy = func(*http.Request) (*url.URL, error) {
			return nil, errors.New("the SDK has bypassed Klamm's HTTP client")
		}
	})

	options := []func(*config.LoadOptions) error{
		config.WithHTTPClient(unused),
		config.WithAPIOptions([]func(*middleware.Stack) error{sender{client: s.chain.Remote}.install}),
		config.WithSharedConfigProfile(s.settings.profileName),
		config.WithSharedConfigFiles([]string{s.settings.configFile}),
		config.WithSharedCredentialsFiles([]string{s.settings.credentialsFile}),
		config.WithRegion(tokens.Options().Region),
		config.WithDefaultsMode(awssdk.DefaultsModeLegacy), // auto would ask the instance metadata service, past s.chain.Local
		config.WithRetryer(func() awssdk.Retryer { return awssdk.NopRetryer{} }),
		config.WithLogger(logging.Nop{}),
		config.WithEndpointCredentialOptions(s.container),
		config.WithEC2RoleCredentialOptions(s.instance),
		config.WithProcessCredentialOptions(func(o *processcreds.Options) { o.Timeout = lookupTimeout }),
		config.WithAssumeRoleCredentialOptions(func(o *stscreds.AssumeRoleOptions) {
			o.RoleSessionName = cmp.Or(o.RoleSessionName, defaultSession)
			o.Duration = cmp.Or(o.Duration, time.Hour) // the service's default
			if own, ok := o.Client.(*sts.Client); ok { // which ignores AWS_ENDPOINT_URL
				o.Client = sts.New(tokens.Options(), func(o *sts.Options) { o.Credentials = own.Options().Credentials })
			}
		}),
		config.WithWebIdentityRoleCredentialOptions(func(o *stscreds.WebIdentityRoleOptions) {
			o.RoleSessionName = cmp.Or(o.RoleSessionName, defaultSession)
			o.Client = tokens
			if file, ok := o.TokenRetriever.(stscreds.IdentityTokenFile); ok {
				o.TokenRetriever = tokenFile(file)
			}
		}),
	}
	if s.settings.bundle != nil {
		options = append(options, config.WithCustomCABundle(bytes.NewReader(s.settings.bundle)))
	}

	loaded, err := config.LoadDefaultConfig(ctx, options...)
	if err != nil {
		return nil, s.settings.refuse("is invalid: " + err.Error())
	}
	return loaded.Credentials, nil
}

func (s *sdk) container(o *endpointcreds.Options) {
	o.APIOptions = nil // they would send through s.chain.Remote
	o.HTTPClient = sender{client: s.chain.Local}
	o.Retryer = awssdk.NopRetryer{}
	o.AuthorizationToken = s.settings.env.ContainerAuthorizationToken

	if file := os.Getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"); file != "" {
		o.AuthorizationTokenProvider = endpointcreds.TokenProviderFunc(func() (string, error) {
			token, err := tokenFile(file).GetIdentityToken()
			return string(token), err
		})
	}
}

func (s *sdk) instance(o *ec2rolecreds.Options) {
	o.Client = imds.NewFromConfig(awssdk.Config{ConfigSources: []any{s.settings.env, s.settings.profile}}, func(o *imds.Options) {
		o.HTTPClient = sender{client: s.chain.Local}
		o.Retryer = awssdk.NopRetryer{}
		o.EnableFallback = awssdk.FalseTernary // to version 1, which has no tokens
	})
}

func (s *sdk) tokenService() (client *sts.Client, err error) {
	address := s.chain.TokenService
	if address == "" {
		address, _, err = s.settings.endpoint("STS")
	}

	options := sts.Options{
		Region:     cmp.Or(s.chain.Region, s.settings.env.Region, "us-east-1"),
		HTTPClient: sender{client: s.chain.Remote, unanswered: &s.tokenServiceDown},
		Retryer:    awssdk.NopRetryer{},
	}
	if address != "" {
		options.BaseEndpoint = &address
	}
	return sts.New(options), err
}

// tokenFile is the path of a token. Unlike the SDK's, it may end with a newline.
type tokenFile string

// GetIdentityToken implements stscreds.IdentityTokenRetriever.
func (f tokenFile) GetIdentityToken() ([]byte, error) {
	token, err := os.ReadFile(expandHome(string(f)))
	return bytes.TrimSpace(token), err
}
