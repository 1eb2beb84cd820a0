package aws

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"
)

const (
	containerEndpoint = "http://169.254.170.2"
	instanceEndpoint  = "http://169.254.169.254"
)

// ErrNoCredentials marks the errors of a [Chain].
var ErrNoCredentials = errors.New("find the AWS credentials of this process")

// ErrRole marks the errors of [Chain.Assume].
var ErrRole = errors.New("assume the role")

// Credentials sign requests.
type Credentials struct {
	// AccessKeyID names the key.
	AccessKeyID string `xml:"AccessKeyId"`
	// SecretAccessKey is the key.
	SecretAccessKey string
	// SessionToken and Expiration are set if the key is temporary.
	SessionToken string `json:"Token"`
	Expiration   time.Time
}

// Provider returns current credentials. It may be called concurrently.
type Provider func(context.Context) (Credentials, error)

// Static returns the provider of credentials that never change.
func Static(c Credentials) Provider {
	return func(context.Context) (Credentials, error) { return c, nil }
}

// Chain finds the credentials of the process where AWS's SDK for Java does, in this order: variables, a web identity, the
// profile, the container's role and the instance's role.
//
// The providers of minio-go are not used: they run a profile's credential_process, ignore AWS_EC2_METADATA_DISABLED, and fall
// back to version 1 of the instance metadata service.
type Chain struct {
	// Getenv reads a variable of the environment.
	Getenv Environment
	// Remote sends requests to AWS, and Local to this machine's services, which no proxy can reach.
	Remote, Local *http.Client
	// Region chooses the token service, unless the environment does.
	Region string
	// TokenService is the URL of the token service. If it is empty, the environment's or AWS's applies.
	TokenService string
	// Only leaves out the other sources, unless it is empty.
	Only Source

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

// NewChain returns a chain of all sources, which keeps no connection open. roots are the authorities to trust, or nil
// for the system's.
func NewChain(env Environment, region string, roots *x509.CertPool) *Chain {
	local := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	remote := local.Clone()
	remote.Proxy = http.ProxyFromEnvironment
	return &Chain{Getenv: env, Remote: NewHTTPClient(remote), Local: NewHTTPClient(local), Region: region}
}

// Credentials returns current credentials. It may be called concurrently.
func (c *Chain) Credentials(ctx context.Context) (Credentials, error) {
	found, err := c.cache.get(ctx, func(ctx context.Context) (Credentials, error) { return c.lookUp(ctx, c.Only) })
	if err != nil {
		return found, fmt.Errorf("%w: %w", ErrNoCredentials, err)
	}
	return found, nil
}

func (c *Chain) lookUp(ctx context.Context, only Source) (Credentials, error) {
	uses := func(s Source) bool { return only == "" || only == s }

	if id := c.Getenv("AWS_ACCESS_KEY_ID"); id != "" && uses(Variables) {
		return Credentials{AccessKeyID: id, SecretAccessKey: c.Getenv("AWS_SECRET_ACCESS_KEY"), SessionToken: c.Getenv("AWS_SESSION_TOKEN")}, nil
	}
	if file := c.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE"); file != "" && uses(WebIdentity) {
		role := Role{ARN: c.Getenv("AWS_ROLE_ARN"), SessionName: c.Getenv("AWS_ROLE_SESSION_NAME")}
		return c.fromWebIdentity(ctx, role, file)
	}
	if uses(Profile) {
		if found, err := c.fromProfile(ctx); err != nil || found.AccessKeyID != "" {
			return found, err
		}
	}
	if path := c.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"); path != "" && uses(Container) {
		return c.fromContainer(ctx, containerEndpoint+path)
	}
	if address := c.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI"); address != "" && uses(Container) {
		return c.fromContainer(ctx, address)
	}

	if !uses(Instance) {
		return Credentials{}, fmt.Errorf("there are none from %s", only)
	}
	if strings.EqualFold(c.Getenv("AWS_EC2_METADATA_DISABLED"), "true") {
		return Credentials{}, errors.New("there are none")
	}
	return c.fromInstance(ctx)
}

func (c *Chain) fromContainer(ctx context.Context, address string) (Credentials, error) {
	token, header := c.Getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN"), http.Header{}
	if file := c.Getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"); file != "" {
		text, err := os.ReadFile(file)
		if err != nil {
			return Credentials{}, err
		}
		token = strings.TrimSpace(string(text))
	}
	if token != "" {
		header.Set("Authorization", token)
	}
	return c.fetchRole(ctx, address, header)
}

// fromInstance uses version 2 of the instance metadata service.
func (c *Chain) fromInstance(ctx context.Context) (Credentials, error) {
	service := strings.TrimSuffix(cmp.Or(c.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), instanceEndpoint), "/")
	lifetime := http.Header{"X-Aws-Ec2-Metadata-Token-Ttl-Seconds": {"60"}}
	token, err := fetch(ctx, c.Local, http.MethodPut, service+"/latest/api/token", lifetime, "")
	if err != nil {
		return Credentials{}, err
	}
	roles, header := service+"/latest/meta-data/iam/security-credentials/", http.Header{"X-Aws-Ec2-Metadata-Token": {string(token)}}
	role, err := fetch(ctx, c.Local, http.MethodGet, roles, header, "")
	if err != nil {
		return Credentials{}, err
	}
	return c.fetchRole(ctx, roles+url.PathEscape(strings.TrimSpace(string(role))), header)
}

func (c *Chain) fetchRole(ctx context.Context, address string, header http.Header) (found Credentials, err error) {
	body, err := fetch(ctx, c.Local, http.MethodGet, address, header, "")
	if err == nil {
		err = json.Unmarshal(body, &found)
	}
	return found, err
}

// fetch asks a service for credentials. Even a refusal is an outage, because policies and tokens change without a
// restart.
func fetch(
	ctx context.Context, client *http.Client, method, address string, header http.Header, body string,
) ([]byte, error) {
	service, err := url.Parse(address)
	if err != nil {
		return nil, err
	}

	data, err := Retry(ctx, func(ctx context.Context) ([]byte, error) {
		q, err := http.NewRequestWithContext(ctx, method, address, strings.NewReader(body))
		if err != nil {
			return nil, err
		}
		q.Header = header
		return send(client, q)
	})
	if refusal, ok := errors.AsType[*Error](err); ok { // not wrapped, or it would pass for the store's
		return nil, Outage{Err: fmt.Errorf("ask %s: %v", service.Host, refusal)}
	}
	return data, err
}

func send(client *http.Client, q *http.Request) ([]byte, error) {
	response, err := client.Do(q)
	if err != nil {
		return nil, Outage{Err: err}
	}
	return ReadResponse(response)
}
