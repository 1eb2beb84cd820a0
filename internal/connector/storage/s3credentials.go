package storage

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/storage/s3"
)

const (
	keyAccessKey = "aws.access.key.id"
	keySecretKey = "aws.secret.access.key"
	keyProvider  = "s3.credentials.provider.class"
	keyRole      = "s3.credentials.provider.sts.role.arn"
	keySession   = "s3.credentials.provider.sts.role.session.name"
	keyExternal  = "s3.credentials.provider.sts.role.external.id"

	roleProvider = "AwsAssumeRoleCredentialsProvider"
)

func credentialKeys() []connect.Key {
	return []connect.Key{
		{Name: keyAccessKey, Importance: connect.High,
			Doc: "The access key. Without it, the worker's environment, its AWS credentials file and its role are tried."},
		{Name: keySecretKey, Type: connect.KeyPassword, Importance: connect.High, Doc: "The secret key."},
		{Name: keyProvider, Type: connect.KeyClass, Importance: connect.Low, Validate: checkProvider,
			Doc: roleProvider + ", or a provider of AWS's SDK that needs no settings."},
		{Name: keyRole, Doc: "The role to assume, with " + roleProvider + "."},
		{Name: keySession, Default: "klamm", Doc: "The name of the role's session in AWS's logs."},
		{Name: keyExternal, Type: connect.KeyPassword, Doc: "The external id that the role's trust policy asks for."},
	}
}

func providerName(class string) string { return class[strings.LastIndexByte(class, '.')+1:] }

func checkProvider(class string) error {
	if _, known := s3.SourceOf(class); !known && providerName(class) != roleProvider {
		return errors.New("not supported: use " + roleProvider + ", set " + keyAccessKey + ", or give the worker credentials")
	}
	return nil
}

func validateCredentials(config connect.Config) error {
	if (config.String(keyAccessKey) == "") != (config.String(keySecretKey) == "") {
		return &connect.KeyError{Key: keySecretKey, Reason: "set it together with " + keyAccessKey}
	}
	if (config.String(keyRole) != "") != (providerName(config.String(keyProvider)) == roleProvider) {
		return &connect.KeyError{Key: keyRole, Reason: "set it together with " + keyProvider + "=" + roleProvider}
	}

	for key, value := range config.Prefixed("") {
		if value != "" && key != keyAccessKey && strings.EqualFold(key, keyAccessKey) {
			return &connect.KeyError{Key: key, Reason: "write it in lower case, or the sink would use the worker's own credentials"}
		}
	}
	return nil
}

// s3Credentials returns the source of a sink's credentials. The store's client also asks for a role, so that its trust store
// applies.
func s3Credentials(
	config connect.Config, getenv func(string) string, client *http.Client,
) func(context.Context) (s3.Credentials, error) {
	chain := s3.NewChain(getenv, config.String("s3.region"))
	chain.Only, _ = s3.SourceOf(config.String(keyProvider))

	base := chain.Credentials
	static := s3.Credentials{AccessKeyID: config.String(keyAccessKey), SecretAccessKey: config.String(keySecretKey)}
	if static.AccessKeyID != "" {
		base = func(context.Context) (s3.Credentials, error) { return static, nil }
	}
	if config.String(keyRole) == "" {
		return base
	}

	role := &s3.Role{
		ARN:         config.String(keyRole),
		SessionName: cmp.Or(config.String(keySession), "klamm"),
		ExternalID:  config.String(keyExternal),
		HTTP:        client,
		Base:        base,
	}
	role.Address, role.Region = chain.TokenService()
	return role.Credentials
}
