package warehouse

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/storage/objectstore"
	"github.com/klamm/klamm/internal/storage/s3"
)

// azureDomains are the domains of storage accounts in Azure's clouds.
var azureDomains = []string{"core.windows.net", "core.usgovcloudapi.net", "core.chinacloudapi.cn"}

// encryptions has S3's names for the values of s3.sse.type.
var encryptions = map[string]string{"": "", "none": "", "s3": "AES256", "kms": "aws:kms", "dsse-kms": "aws:kms:dsse"}

// Region returns the region of AWS that properties or the worker's environment name.
func Region(properties map[string]string) string {
	// Catalogs send s3.region for the clients in other languages than Java.
	configured := cmp.Or(properties[keyRegion], properties["s3.region"], properties[keyRoleRegion])
	return cmp.Or(configured, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), "us-east-1")
}

// AWSCredentials returns key if it is set, and otherwise the worker's credentials. If properties name a role, it uses
// those credentials to assume the role.
func AWSCredentials(key aws.Credentials, properties map[string]string) (aws.Provider, error) {
	settings, err := aws.LoadSettings("")
	if err != nil {
		return nil, err
	}

	chain := aws.NewChain(cmp.Or(properties[keyRoleRegion], Region(properties)), settings.Roots())
	chain.Delegated = true

	own := chain.Credentials
	if key.AccessKeyID != "" {
		own = aws.Static(key)
	}
	if properties[keyRole] == "" {
		return own, nil
	}

	role := aws.Role{ARN: properties[keyRole], SessionName: properties[keyRoleSession], ExternalID: properties[keyRoleExternalID]}
	return chain.Assume(role, own), nil
}

// openBucket checks the properties again, because a catalog may have set them.
func openBucket(a address, properties map[string]string, web *http.Client) (objectstore.Store, error) {
	o := objectstore.Options{Bucket: a.bucket, HTTP: web, AnyOrder: true}

	var err error
	switch a.kind {
	case onAzure:
		err = configureAzure(&o, a.host, properties)
	case onGoogle:
		err = configureGoogle(&o, properties)
	default:
		err = configureS3(&o, properties)
	}
	if err != nil {
		return nil, err
	}

	return objectstore.Open(o)
}

func configureS3(o *objectstore.Options, properties map[string]string) (err error) {
	o.Endpoint = properties[keyEndpoint]
	o.Region = Region(properties)
	if err := s3.CheckHostPart(o.Region); err != nil {
		return fmt.Errorf("%s: %w", Prefix+keyRegion, err)
	}

	o.PathStyle = strings.EqualFold(properties[keyPathStyle], "true")
	o.HostStyle = strings.EqualFold(properties[keyPathStyle], "false")
	if properties[keyPathStyle] == "" { // AWS's certificate does not cover a name with a period
		o.PathStyle = strings.Contains(o.Bucket, ".")
	}

	encryption, known := encryptions[strings.ToLower(properties[keyEncryption])]
	if !known {
		return fmt.Errorf("%s is %.20q, which is not supported; use s3, kms or dsse-kms",
			keyEncryption, properties[keyEncryption])
	}
	o.Encryption = encryption
	if strings.HasPrefix(encryption, "aws:kms") {
		o.KMSKeyID = properties[keyEncryptionKey]
	}

	o.ACL = properties[keyACL]
	o.StorageClass = properties[keyStorageClass]

	key := aws.Credentials{
		AccessKeyID:     properties[keyAccessKey],
		SecretAccessKey: properties[keySecretKey],
		SessionToken:    properties[keySessionToken],
	}
	o.Provider, err = AWSCredentials(key, properties)
	return err
}

// configureAzure sends requests to the endpoint that the properties have for a host, or else to Azure itself. Anyone
// who can write a table's metadata can choose host.
func configureAzure(o *objectstore.Options, host string, properties map[string]string) error {
	account, service, _ := strings.Cut(host, ".")
	service, domain, _ := strings.Cut(service, ".")
	isAzure := (service == "dfs" || service == "blob") && slices.Contains(azureDomains, domain)

	forAccount := func(prefix string) string {
		if isAzure {
			return cmp.Or(properties[prefix+host], properties[prefix+account])
		}
		return properties[prefix+host]
	}

	o.Cloud = objectstore.Azure
	o.Azure = objectstore.AzureLogin{Account: account, SAS: forAccount(keyAzureSAS)}
	if o.Azure.SAS == "" && properties[keyAzureAccount] == account {
		o.Azure.Key = properties[keyAzureKey]
	}

	// Despite the key's name, Java's FileIO takes only a URL.
	connection := forAccount(keyAzureConnection)
	endpoint, err := url.Parse(connection)
	isURL := err == nil && (endpoint.Scheme == "https" || endpoint.Scheme == "http")

	switch {
	case connection == "" && !isAzure:
		return fmt.Errorf("%s is no storage account of Azure; if you trust it, set %s to its URL",
			host, Prefix+keyAzureConnection+host)
	case connection == "":
		o.Endpoint = "https://" + account + ".blob." + domain
	case !isURL:
		o.Azure = objectstore.AzureLogin{ConnectionString: connection}
	case o.Azure.SAS == "" && o.Azure.Key == "":
		return errors.New("the worker's identity is only for Azure's own hosts; set " + Prefix + keyAzureSAS + host)
	default:
		o.Endpoint = connection
	}
	return nil
}

func configureGoogle(o *objectstore.Options, properties map[string]string) error {
	o.Cloud = objectstore.Google
	o.Endpoint = properties[keyGoogleEndpoint]
	o.Google.Token = properties[keyGoogleToken]

	// Anyone who receives the worker's token can use it on all its buckets.
	endpoint, _ := aws.ParseEndpoint(o.Endpoint)
	isGoogle := o.Endpoint == "" || endpoint.Scheme == "https" && strings.HasSuffix(endpoint.Host, ".googleapis.com")
	if !isGoogle && o.Google.Token == "" {
		return errors.New("the worker's identity is only for Google's own hosts; set " + Prefix + keyGoogleToken)
	}
	return nil
}
