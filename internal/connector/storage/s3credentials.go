package storage

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/security/aws"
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
	if _, known := aws.SourceOf(class); !known && providerName(class) != roleProvider {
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
func s3Credentials(config connect.Config, roots *x509.CertPool, client *http.Client) aws.Provider {
	base := ownCredentials(config, roots)
	if config.String(keyRole) == "" {
		return base
	}

	role := aws.Role{
		ARN:         config.String(keyRole),
		SessionName: config.String(keySession),
		ExternalID:  config.String(keyExternal),
	}
	viaStoreClient := aws.NewChain(config.String("s3.region"), roots)
	viaStoreClient.Remote = client
	return viaStoreClient.Assume(role, base)
}

// ownCredentials returns the connector's key, or else the worker's credentials.
func ownCredentials(config connect.Config, roots *x509.CertPool) aws.Provider {
	if id := config.String(keyAccessKey); id != "" {
		return aws.Static(aws.Credentials{AccessKeyID: id, SecretAccessKey: config.String(keySecretKey)})
	}

	chain := aws.NewChain(config.String("s3.region"), roots)
	chain.Delegated = true
	if proxy, _ := proxyOf(config); proxy != nil { // validateS3 has checked it
		chain.Remote = aws.NewHTTPClient(&http.Transport{
			Proxy:             http.ProxyURL(proxy),
			TLSClientConfig:   &tls.Config{RootCAs: roots},
			DisableKeepAlives: true,
		})
	}

	chain.Only, _ = aws.SourceOf(config.String(keyProvider))
	return chain.Credentials
}
