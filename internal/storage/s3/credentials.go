package s3

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	containerEndpoint = "http://169.254.170.2"
	instanceEndpoint  = "http://169.254.169.254"
)

// ErrNoCredentials marks the errors of a [Chain].
var ErrNoCredentials = errors.New("find the AWS credentials of this process")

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

// Chain finds the credentials of the process where AWS's SDK for Java does, in this order: variables, a web identity, the file of
// credentials, the container's role and the instance's role.
//
// The providers of minio-go are not used: they run a profile's credential_process, ignore AWS_EC2_METADATA_DISABLED, and fall
// back to version 1 of the instance metadata service.
type Chain struct {
	// Getenv reads a variable of the environment.
	Getenv func(string) string
	// Remote sends requests to AWS, and Local to this machine's services, which no proxy can reach.
	Remote, Local *http.Client
	// Region chooses the token service, unless the environment does.
	Region string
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

// NewChain returns a chain of all sources, which keeps no connection open.
func NewChain(getenv func(string) string, region string) *Chain {
	return &Chain{
		Getenv: getenv,
		Remote: NewHTTPClient(&http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}),
		Local:  NewHTTPClient(&http.Transport{DisableKeepAlives: true}),
		Region: region,
	}
}

// Credentials returns current credentials. It may be called concurrently.
func (c *Chain) Credentials(ctx context.Context) (Credentials, error) {
	found, err := c.cache.get(ctx, c.lookUp)
	if err != nil {
		return found, fmt.Errorf("%w: %w", ErrNoCredentials, err)
	}
	return found, nil
}

func (c *Chain) lookUp(ctx context.Context) (Credentials, error) {
	uses := func(s Source) bool { return c.Only == "" || c.Only == s }

	if id := c.Getenv("AWS_ACCESS_KEY_ID"); id != "" && uses(Variables) {
		return Credentials{AccessKeyID: id, SecretAccessKey: c.Getenv("AWS_SECRET_ACCESS_KEY"), SessionToken: c.Getenv("AWS_SESSION_TOKEN")}, nil
	}
	if file := c.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE"); file != "" && uses(WebIdentity) {
		return c.fromWebIdentity(ctx, file)
	}
	if uses(Profile) {
		if found, err := c.fromProfile(); err != nil || found.AccessKeyID != "" {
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
		return Credentials{}, fmt.Errorf("there are none from %s", c.Only)
	}
	if strings.EqualFold(c.Getenv("AWS_EC2_METADATA_DISABLED"), "true") {
		return Credentials{}, errors.New("there are none")
	}
	return c.fromInstance(ctx)
}

// TokenService returns the URL of AWS's token service, and its region.
func (c *Chain) TokenService() (address, region string) {
	region = cmp.Or(c.Getenv("AWS_REGION"), c.Region)
	return cmp.Or(c.Getenv("AWS_ENDPOINT_URL_STS"), Endpoint("sts", region)), region
}

func (c *Chain) fromWebIdentity(ctx context.Context, file string) (Credentials, error) {
	token, err := os.ReadFile(file)
	if err != nil {
		return Credentials{}, err
	}
	form := url.Values{
		"Action":           {"AssumeRoleWithWebIdentity"},
		"Version":          {"2011-06-15"},
		"RoleArn":          {c.Getenv("AWS_ROLE_ARN")},
		"RoleSessionName":  {cmp.Or(c.Getenv("AWS_ROLE_SESSION_NAME"), "klamm")},
		"WebIdentityToken": {strings.TrimSpace(string(token))},
	}
	address, _ := c.TokenService()
	header := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}
	body, err := fetch(ctx, c.Remote, http.MethodPost, address, header, form.Encode())
	if err != nil {
		return Credentials{}, err
	}
	var response struct {
		Credentials Credentials `xml:"AssumeRoleWithWebIdentityResult>Credentials"`
	}
	err = xml.Unmarshal(body, &response)
	return response.Credentials, err
}

// fromProfile returns no credentials if the default profile has none.
func (c *Chain) fromProfile() (Credentials, error) {
	home := cmp.Or(c.Getenv("HOME"), c.Getenv("USERPROFILE"), "/")
	file := cmp.Or(c.Getenv("AWS_SHARED_CREDENTIALS_FILE"), filepath.Join(home, ".aws", "credentials"))
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Credentials{}, err
	}
	named := c.Getenv("AWS_PROFILE")
	keys := readProfile(string(text), cmp.Or(named, "default"))
	if named != "" && keys["aws_access_key_id"] == "" {
		return Credentials{}, fmt.Errorf("profile %s has no aws_access_key_id in %s, and other kinds of profiles are not supported", named, file)
	}
	return Credentials{
		AccessKeyID:     keys["aws_access_key_id"],
		SecretAccessKey: keys["aws_secret_access_key"],
		SessionToken:    keys["aws_session_token"],
	}, nil
}

// readProfile returns the keys in one section of an INI file. No value that matters has a space, so a comment may follow it.
func readProfile(text, profile string) map[string]string {
	keys, inProfile := map[string]string{}, false
	for line := range strings.Lines(strings.TrimPrefix(text, "\uFEFF")) {
		if header, ok := strings.CutPrefix(strings.TrimSpace(line), "["); ok {
			name, _, _ := strings.Cut(header, "]")
			inProfile = strings.TrimSpace(name) == profile
		} else if key, value, _ := strings.Cut(line, "="); inProfile && strings.TrimSpace(value) != "" {
			keys[strings.ToLower(strings.TrimSpace(key))] = strings.Fields(value)[0]
		}
	}
	return keys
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

func fetch(ctx context.Context, client *http.Client, method, address string, header http.Header, body string) ([]byte, error) {
	q, err := http.NewRequestWithContext(ctx, method, address, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	q.Header = header
	return send(client, q)
}

func send(client *http.Client, q *http.Request) ([]byte, error) {
	response, err := client.Do(q)
	if err != nil {
		return nil, outage{err}
	}
	defer response.Body.Close()
	data, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
	if err != nil {
		return nil, outage{err}
	}

	if response.StatusCode == http.StatusOK {
		return data, nil
	}
	refusal := struct{ Error Error }{Error{Status: response.StatusCode}}
	_ = xml.Unmarshal(data, &refusal) // only the token service gives a reason
	return nil, outage{fmt.Errorf("ask %s: %v", q.Host, &refusal.Error)}
}
