package objectstore

import "github.com/klamm/klamm/internal/foundation/config"

// The keys that other packages name. Those under rsm.config are the keys of Aiven's plugin for Kafka.
const (
	// KeyEnable turns tiered storage on for a node.
	KeyEnable = "remote.log.storage.system.enable"
	// KeyRoot is the directory of a store in a file system.
	KeyRoot = "rsm.config.storage.root"
)

const (
	keyPrefix       = "rsm.config.key.prefix"
	keyEncryption   = "rsm.config.encryption.enabled"
	keyFormat       = "rsm.config.segment.format"
	keyCacheSize    = "rsm.config.fetch.chunk.cache.size"
	keyCacheClass   = "rsm.config.fetch.chunk.cache.class"
	keyBackend      = "rsm.config.storage.backend.class"
	keyBucket       = "rsm.config.storage.s3.bucket.name"
	keyRegion       = "rsm.config.storage.s3.region"
	keyEndpoint     = "rsm.config.storage.s3.endpoint.url"
	keyPathStyle    = "rsm.config.storage.s3.path.style.access.enabled"
	keyStorageClass = "rsm.config.storage.s3.storage.class"
	keyOnlyMD5      = "rsm.config.storage.s3.legacy.md5.plugin.enabled"
	keyAccessKey    = "rsm.config.storage.aws.access.key.id"
	keySecretKey    = "rsm.config.storage.aws.secret.access.key"
	keySessionToken = "rsm.config.storage.aws.session.token"
	keyProvider     = "rsm.config.storage.aws.credentials.provider.class"
	keyFile         = "rsm.config.storage.aws.credentials.file"
	keyCertificate  = "rsm.config.storage.aws.certificate.check.enabled"
)

// The keys for what Aiven's plugin lacks.
const (
	keyRole         = "klamm.remote.s3.role.arn"
	keySession      = "klamm.remote.s3.role.session.name"
	keyExternalID   = "klamm.remote.s3.role.external.id"
	keyTokenService = "klamm.remote.s3.sts.endpoint.url"
	keySSE          = "klamm.remote.s3.sse"
	keyKMSKey       = "klamm.remote.s3.sse.kms.key.id"
)

// ConfigKeys returns the broker keys that describe the store. [ReadOptions] checks their values, so that they are free
// while tiered storage is off.
func ConfigKeys() []config.Key {
	optional := func(name string, kind config.Kind, doc string) config.Key {
		return config.Key{Name: name, Scope: config.Broker, Kind: kind, Null: true, Since: "0.5", Doc: doc}
	}
	preset := func(name string, kind config.Kind, value, doc string) config.Key {
		return config.Key{Name: name, Scope: config.Broker, Kind: kind, Default: value, Since: "0.5", Doc: doc}
	}
	own := func(name string, kind config.Kind, doc string) config.Key {
		key := optional(name, kind, doc)
		key.Since = "0.6"
		return key
	}

	return append([]config.Key{
		preset(KeyEnable, config.Boolean, "false",
			"Whether topics may use tiered storage. All brokers need it, and the same store."),
		optional(KeyRoot, config.String,
			"The directory that tiered storage uses instead of a bucket. It must exist, "+
				"and all brokers must share it."),
		preset(keyPrefix, config.String, "", "What the keys of all objects in the store begin with, such as klamm/."),
		preset(keyEncryption, config.Boolean, "false",
			"Must be false, as Klamm does not encrypt objects. With "+keySSE+", the store does."),
		preset(keyFormat, config.String, "kafka", "Must be kafka: objects hold record batches."),
		preset(keyCacheSize, config.Long, "134217728",
			"How much memory a broker uses at most for records that it reads from the store, in bytes."),
		optional(keyCacheClass, config.Class,
			"The cache is always in memory. If this names DiskChunkCache, "+keyCacheSize+" is ignored."),
		optional(keyBackend, config.Class,
			"The kind of store: S3Storage, AzureBlobStorage, GcsStorage or FileSystemStorage. "+
				"It is not needed, as the other keys show it."),
		optional(keyBucket, config.String, "The bucket of tiered storage. It must exist."),
		optional(keyRegion, config.String, "The bucket's region. Stores without regions usually expect us-east-1."),
		optional(keyEndpoint, config.String, "The URL of a store other than AWS, such as https://minio.example:9000."),
		optional(keyPathStyle, config.Boolean,
			"Whether the bucket is named in the path, and not in the host name. "+
				"If not set, it is with an endpoint's URL, or if the name has a period."),
		optional(keyStorageClass, config.String,
			"The storage class of new objects, such as STANDARD_IA. It must allow immediate reads."),
		preset(keyOnlyMD5, config.Boolean, "false",
			"Whether uploads always carry MD5. Otherwise they carry CRC32C, which is cheaper, "+
				"if the store verifies it."),
		optional(keyAccessKey, config.Password,
			"The access key. Without it, the server's environment, its AWS credentials file and its role are tried."),
		optional(keySecretKey, config.Password, "The secret key that belongs to the access key."),
		optional(keySessionToken, config.Password, "The session token of a temporary key."),
		optional(keyProvider, config.Class,
			"A credentials provider of AWS's SDK that needs no settings. Only its source is tried."),
		optional(keyFile, config.String, "Not supported: refer to the file with a config provider, or use a role."),
		preset(keyCertificate, config.Boolean, "true",
			"Whether the store's certificate is verified. For a private authority, set AWS_CA_BUNDLE instead."),
		own(keyRole, config.String, "The role that a broker assumes for tiered storage, with its own credentials."),
		own(keySession, config.String, "The name of the role's session in AWS's logs. If not set, it is klamm."),
		own(keyExternalID, config.Password, "The external id that the role's trust policy asks for."),
		own(keyTokenService, config.String, "The URL of a token service other than AWS's, for roles and web identities."),
		own(keySSE, config.String,
			"How the store encrypts new objects: AES256, aws:kms or aws:kms:dsse. If not set, the bucket decides."),
		own(keyKMSKey, config.String, "The id, alias or ARN of the key for aws:kms and aws:kms:dsse."),
	}, cloudKeys()...)
}
