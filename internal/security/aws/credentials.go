package aws

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
)

// ErrNoCredentials marks the errors of a [Chain].
var ErrNoCredentials = errors.New("find the AWS credentials of this process")

// ErrRole marks the errors of [Chain.Assume].
var ErrRole = errors.New("assume the role")

// ErrTokenService is added to either if the token service has an outage, so that the credentials may well be right.
var ErrTokenService = errors.New("AWS's token service is not available")

// Credentials sign requests.
type Credentials struct {
	// AccessKeyID names the key.
	AccessKeyID string
	// SecretAccessKey is the key.
	SecretAccessKey string
	// SessionToken and Expiration are set if the key is temporary.
	SessionToken string
	Expiration   time.Time
}

// Provider returns current credentials. It may be called concurrently.
type Provider func(context.Context) (Credentials, error)

// Static returns the provider of credentials that never change.
func Static(c Credentials) Provider {
	return func(context.Context) (Credentials, error) { return c, nil }
}

// Chain finds the credentials of the process with AWS's SDK, in this order: variables, a web identity, the profile, the
// container's role and the instance's role.
type Chain struct {
	// Remote sends requests to AWS, and Local to this machine's services, which no proxy can reach.
	Remote, Local *http.Client
	// Region chooses the token service.
	Region string
	// TokenService is the URL of the token service. If it is empty, the environment's or AWS's applies.
	TokenService string
	// Only leaves out the other sources, unless it is empty.
	Only Source
	// Profile names the profile. If it is empty, the environment does.
	Profile string
	// Delegated says that somebody other than the owner of the process has asked for the credentials, as in a connector or a
	// mirror. They must not run the owner's credential_process, or act as the person who has signed in on this machine.
	Delegated bool

	cache cache
}

// Source is a place in which a Chain looks.
type Source string

// The sources, in order.
const (
	Variables   Source = "the environment's variables"
	WebIdentity Source = "a web identity"
	Profile     Source = "the file of credentials"
	Container   Source = "the container's role"
	Instance    Source = "the instance's role"
)

// SourceOf returns the only source that a provider of AWS's SDK for Java reads, or "" if it reads all. The name of the
// class may have its package.
func SourceOf(class string) (only Source, known bool) {
	switch class[strings.LastIndexByte(class, '.')+1:] {
	case "DefaultAWSCredentialsProviderChain", "DefaultCredentialsProvider":
		return "", true
	case "EnvironmentVariableCredentialsProvider":
		return Variables, true
	case "WebIdentityTokenCredentialsProvider", "WebIdentityTokenFileCredentialsProvider":
		return WebIdentity, true
	case "ProfileCredentialsProvider":
		return Profile, true
	case "ContainerCredentialsProvider":
		return Container, true
	case "InstanceProfileCredentialsProvider":
		return Instance, true
	}
	return "", false
}

// NewChain returns a chain of all sources, which keeps no connection open. region applies unless AWS_REGION is set. roots
// are the authorities to trust, or nil for the system's.
func NewChain(region string, roots *x509.CertPool) *Chain {
	local := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	remote := local.Clone()
	remote.Proxy = http.ProxyFromEnvironment
	return &Chain{Remote: NewHTTPClient(remote), Local: NewHTTPClient(local), Region: cmp.Or(os.Getenv("AWS_REGION"), region)}
}

// Credentials returns current credentials. It may be called concurrently.
func (c *Chain) Credentials(ctx context.Context) (Credentials, error) {
	found, err := c.cache.get(ctx, c.lookUp)
	if err != nil {
		return found, fmt.Errorf("%w: %w", ErrNoCredentials, err)
	}
	return found, nil
}

// lookUp begins anew each time, so that it sees changed files, and none of the SDK's caches.
func (c *Chain) lookUp(ctx context.Context) (Credentials, error) {
	settings, err := LoadSettings(c.Profile)
	if err != nil {
		return Credentials{}, err
	}
	source, err := c.choose(settings)
	if err != nil {
		return Credentials{}, err
	}
	library := &sdk{chain: c, settings: settings}
	provider, err := library.provider(ctx, source)
	if err != nil {
		return Credentials{}, err
	}

	found, err := provider.Retrieve(ctx)
	return Credentials{
		AccessKeyID:     found.AccessKeyID,
		SecretAccessKey: found.SecretAccessKey,
		SessionToken:    found.SessionToken,
		Expiration:      found.Expires,
	}, library.explain(err)
}

// choose returns the first source that is set up, even if it is incomplete. The SDK's own chain cannot be limited to one
// source, and goes on from an incomplete one to the next, which is another identity.
func (c *Chain) choose(s *Settings) (Source, error) {
	uses := func(source Source) bool { return c.Only == "" || c.Only == source }
	isNamed := c.Profile != "" || s.env.SharedConfigProfile != ""

	switch {
	case uses(Variables) && os.Getenv("AWS_ACCESS_KEY_ID") != "":
		return Variables, nil
	case uses(WebIdentity) && s.env.WebIdentityTokenFilePath != "":
		return WebIdentity, nil
	case uses(Profile):
		if found, err := c.checkProfile(s); found || err != nil {
			return Profile, err
		}
		if isNamed {
			return "", s.refuse("has no credentials")
		}
	}

	switch {
	case uses(Container) && s.env.ContainerCredentialsRelativePath+s.env.ContainerCredentialsEndpoint != "":
		return Container, nil
	case !uses(Instance):
		return "", fmt.Errorf("there are none from %s", c.Only)
	case s.env.EC2IMDSClientEnableState == imds.ClientDisabled:
		return "", errors.New("there are none")
	}
	return Instance, nil
}

// checkProfile reports whether the profile leads to credentials. Its cases are in the order in which the SDK tries them.
func (c *Chain) checkProfile(s *Settings) (found bool, err error) {
	if err := checkReadable(s.credentialsFile); err != nil {
		return false, err
	}

	p := &s.profile
	for p.Source != nil {
		p = p.Source
	}

	switch {
	case p.Credentials.HasKeys() && p.RoleARN == "", p.CredentialSource != "", p.WebIdentityTokenFile != "":
		return true, nil
	case p.SSOSessionName+p.SSOStartURL+p.SSOAccountID+p.LoginSession+p.CredentialProcess != "":
		if c.Delegated {
			return false, s.refuse("needs credential_process or single sign-on, which connectors and mirrors may not use")
		}
		return true, nil
	case p.RoleARN != "":
		return false, s.refuse("has role_arn, but no source_profile, web_identity_token_file or credential_source")
	}
	return false, nil
}
