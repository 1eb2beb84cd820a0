package warehouse

import (
	"errors"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/storage/s3"
)

const (
	// Prefix comes before the name of each property in a connector's configuration.
	Prefix = "iceberg.catalog."
	// KeyWarehouse is the property that says where tables are.
	KeyWarehouse = "warehouse"
)

// The properties of Iceberg's FileIO. Those that end in a period are followed by a host or an account.
const (
	keyEndpoint       = "s3.endpoint"
	keyAccessKey      = "s3.access-key-id"
	keySecretKey      = "s3.secret-access-key"
	keySessionToken   = "s3.session-token"
	keyPathStyle      = "s3.path-style-access"
	keyEncryption     = "s3.sse.type"
	keyEncryptionKey  = "s3.sse.key"
	keyACL            = "s3.acl"
	keyStorageClass   = "s3.write.storage-class"
	keyRegion         = "client.region"
	keyFactory        = "client.factory"
	keyRole           = "client.assume-role.arn"
	keyRoleRegion     = "client.assume-role.region"
	keyRoleSession    = "client.assume-role.session-name"
	keyRoleExternalID = "client.assume-role.external-id"

	keyAzureSAS        = "adls.sas-token."
	keyAzureConnection = "adls.connection-string."
	keyAzureAccount    = "adls.auth.shared-key.account.name"
	keyAzureKey        = "adls.auth.shared-key.account.key"

	keyGoogleToken    = "gcs.oauth2.token"
	keyGoogleEndpoint = "gcs.service.host"
)

// Keys returns the connector's keys for the stores, with [Prefix]. None has a default, because a catalog may supply one.
func Keys() []connect.Key {
	const low, secret = connect.Low, connect.KeyPassword

	keys := []connect.Key{
		{Name: "io-impl", Type: connect.KeyClass, Importance: low, Validate: checkFileIO,
			Doc: "Not needed, because a location shows its kind of store."},

		{Name: keyEndpoint, Doc: "The URL of a store other than AWS that speaks S3."},
		{Name: keyRegion, Validate: s3.CheckHostPart, Doc: "The bucket's region. If not set, it is AWS_REGION or us-east-1."},
		{
			Name: keyAccessKey,
			Doc:  "The access key. Without it, the worker's environment, its AWS credentials and its role are tried.",
		},
		{Name: keySecretKey, Type: secret, Doc: "The secret key."},
		{Name: keySessionToken, Type: secret, Importance: low, Doc: "The session token of a temporary key."},
		{Name: keyPathStyle, Type: connect.KeyBoolean, Importance: low,
			Doc: "Whether the bucket is named in the path, and not in the host name. If not set, it is with an endpoint."},
		{
			Name:       keyEncryption,
			Values:     []string{"none", "s3", "kms", "dsse-kms"},
			Importance: low,
			Doc:        "How S3 encrypts new files.",
		},
		{Name: keyEncryptionKey, Type: secret, Importance: low, Doc: "The id, alias or ARN of the key for kms and dsse-kms."},
		{Name: keyACL, Importance: low, Doc: "The ACL of new files.", Values: []string{
			"private", "public-read", "public-read-write", "authenticated-read", "aws-exec-read", "bucket-owner-read",
			"bucket-owner-full-control",
		}},
		{Name: keyStorageClass, Importance: low, Validate: checkStorageClass, Doc: "The storage class of new files."},

		{Name: keyFactory, Type: connect.KeyClass, Importance: low, Validate: checkFactory,
			Doc: "Not needed, because " + Prefix + keyRole + " alone makes the sink assume a role."},
		{Name: keyRole, Importance: low, Doc: "The role to assume."},
		{Name: keyRoleRegion, Importance: low, Validate: s3.CheckHostPart,
			Doc: "The region, if " + Prefix + keyRegion + " is not set."},
		{Name: keyRoleSession, Importance: low, Doc: "The name of the role's session in AWS's logs."},
		{Name: keyRoleExternalID, Type: secret, Importance: low, Doc: "The external id that the role's trust policy asks for."},

		{Name: keyAzureSAS + "*", Type: secret, Doc: "A shared access signature for the Azure account or host that follows."},
		{Name: keyAzureConnection + "*", Type: secret, Importance: low,
			Doc: "A connection string, or the URL of the Blob service, for the Azure account or host that follows."},
		{Name: keyAzureAccount, Importance: low, Doc: "The Azure account that the shared key belongs to."},
		{Name: keyAzureKey, Type: secret,
			Doc: "A key of that account. Without a key or a SAS, the worker's workload identity is used."},

		{Name: keyGoogleToken, Type: secret, Importance: low,
			Doc: "An access token for Google Cloud Storage. Without it, the worker's default credentials are used."},
		{Name: keyGoogleEndpoint, Importance: low,
			Doc: "The URL of Google's store, unless it is https://storage.googleapis.com."},
	}

	keys = append(keys, connect.NoEffect(
		"s3.multipart.*", "s3.retry.*", "s3.checksum-enabled", "s3.delete.batch-size", "s3.delete.num-threads",
		"client.assume-role.timeout-sec", "adls.read.block-size-bytes", "adls.write.block-size-bytes",
		"gcs.project-id", "gcs.oauth2.token-expires-at", "gcs.channel.*",
	)...)

	for i := range keys {
		keys[i].Name = Prefix + keys[i].Name
	}
	return keys
}

// Validate checks the rules that involve several of [Keys].
func Validate(config connect.Config) error {
	var problems []error
	need := func(key, other string) {
		if config.String(Prefix+key) != "" && config.String(Prefix+other) == "" {
			problems = append(problems, &connect.KeyError{Key: Prefix + key, Reason: "set it together with " + Prefix + other})
		}
	}

	need(keyAccessKey, keySecretKey)
	need(keySecretKey, keyAccessKey)
	need(keySessionToken, keyAccessKey)
	need(keyFactory, keyRole)
	need(keyRoleSession, keyRole)
	need(keyRoleExternalID, keyRole)
	need(keyAzureAccount, keyAzureKey)
	need(keyAzureKey, keyAzureAccount)

	// The check of a single key would quote the URL, with any password in it.
	for _, key := range []string{Prefix + keyEndpoint, Prefix + keyGoogleEndpoint} {
		if _, ok := aws.ParseEndpoint(config.String(key)); !ok && config.String(key) != "" {
			reason := "expected http://HOST:PORT or https://HOST:PORT, and nothing else"
			problems = append(problems, &connect.KeyError{Key: key, Reason: reason})
		}
	}

	if config.String(Prefix+keyEncryptionKey) != "" && !strings.HasSuffix(config.String(Prefix+keyEncryption), "kms") {
		reason := "it needs " + Prefix + keyEncryption + "=kms"
		problems = append(problems, &connect.KeyError{Key: Prefix + keyEncryptionKey, Reason: reason})
	}
	return errors.Join(problems...)
}

// UsesTLS reports whether the store of the configured warehouse is reached with TLS.
func UsesTLS(config connect.Config) bool {
	a, _ := parseAddress(config.String(Prefix + KeyWarehouse))

	switch a.kind {
	case onS3:
		return !strings.HasPrefix(strings.ToLower(config.String(Prefix+keyEndpoint)), "http:")
	case onGoogle:
		return !strings.HasPrefix(strings.ToLower(config.String(Prefix+keyGoogleEndpoint)), "http:")
	}
	return a.kind == onAzure
}

func checkStorageClass(class string) error {
	if s3.IsArchive(class) {
		return errors.New("expected a class that can be read at once, such as STANDARD_IA")
	}
	return nil
}

func checkFileIO(class string) error {
	switch strings.TrimPrefix(class, "org.apache.iceberg.") {
	case "aws.s3.S3FileIO", "azure.adlsv2.ADLSFileIO", "gcp.gcs.GCSFileIO", "io.ResolvingFileIO", "hadoop.HadoopFileIO":
		return nil
	}

	return errors.New("expected Iceberg's S3FileIO, ADLSFileIO, GCSFileIO, ResolvingFileIO or HadoopFileIO")
}

func checkFactory(class string) error {
	if class != "org.apache.iceberg.aws.AssumeRoleAwsClientFactory" {
		return errors.New("expected org.apache.iceberg.aws.AssumeRoleAwsClientFactory")
	}
	return nil
}
