package objectstore

import (
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/storage/s3"
)

const (
	// DefaultCacheBytes is the size of a broker's cache if the configuration gives none that applies.
	DefaultCacheBytes = 128 << 20
	// maxPrefixBytes and maxKeyBytes add up to S3's limit.
	maxPrefixBytes = 256
)

// Options describes a store: a directory if Root is set, and otherwise a bucket.
type Options struct {
	// Prefix is put before every key as it is. It usually ends with a slash.
	Prefix string
	// CacheBytes is for the store's readers: how much they may keep in memory.
	CacheBytes int64
	// Root is the directory.
	Root string

	// HTTP sends a bucket's requests, unless it is nil. It must follow no redirect.
	HTTP *http.Client
	// AnyOrder says that the caller needs no sorted lists, which an account of Azure with a hierarchical namespace lacks.
	AnyOrder bool

	// Cloud is empty for S3. Of the fields below its logins, a cloud has only Bucket and Endpoint.
	Cloud  Cloud
	Azure  AzureLogin
	Google GoogleLogin

	// Bucket and Region are required for S3.
	Bucket, Region string
	// Endpoint is the URL of a store other than AWS. If it is empty, the environment may name one.
	Endpoint string
	// PathStyle names the bucket in the path, and HostStyle in the host. Without either, only AWS has it in the host.
	PathStyle, HostStyle bool
	// Encryption asks the store to encrypt new objects, with the key KMSKeyID if that is set.
	Encryption, KMSKeyID string
	// StorageClass is the class of new objects; empty means the bucket's.
	StorageClass string
	// ACL is the canned ACL of new objects. It may be empty.
	ACL string
	// OnlyMD5 keeps uploads from trying CRC32C.
	OnlyMD5 bool
	// SkipCertificateCheck accepts any certificate.
	SkipCertificateCheck bool
	// Credentials sign requests. If they are empty, the process's own are looked up.
	Credentials aws.Credentials
	// CredentialSource limits that lookup to one source, unless it is empty.
	CredentialSource aws.Source
	// Role is assumed with those credentials, unless it is empty.
	Role aws.Role
	// TokenService is the URL of a token service other than AWS's or the environment's.
	TokenService string
	// Provider replaces the four fields above, unless it is nil.
	Provider aws.Provider
}

// Open returns the store that o describes. It reads AWS's settings, and does not contact the store.
func Open(o Options) (Store, error) {
	if o.Root != "" {
		return NewDirectory(o.Root, o.Prefix), nil
	}

	open := drivers[o.Cloud]
	if o.Cloud == "" {
		open = openBucket
	}
	if open == nil {
		return nil, errors.New("this program lacks " + string(o.Cloud))
	}

	remote, err := open(o)
	if err != nil {
		return nil, err
	}
	return remote, nil
}

// Objection says what is wrong with the value of a key.
type Objection struct {
	// Key is the key's name.
	Key string
	// Reason and Remedy are lower-case phrases.
	Reason, Remedy string
	// Severity says what follows.
	Severity Severity
}

// Severity says what follows from an [Objection].
type Severity int

// The severities.
const (
	Invalid Severity = iota // the configuration is refused
	NoStore                 // the keys describe no store that Klamm supports
	Warning                 // the store works
)

// ReadOptions returns the options in a configuration, or nil if tiered storage is off or an objection is more than a
// warning. value returns the value of a key, or its default.
func ReadOptions(value func(key string) string) (*Options, []Objection) {
	r := optionReader{value: value}
	if !r.isTrue(KeyEnable) {
		return nil, nil
	}

	o := &Options{Prefix: value(keyPrefix), CacheBytes: r.cacheBytes()}
	r.checkObjects(o.Prefix)
	switch backend := r.backend(); backend {
	case "FileSystemStorage":
		o.Root = r.required(KeyRoot, "name a directory")
		r.refuse("it needs "+keyBucket+" instead of a directory", keySSE, keyKMSKey, keyRole)
	case "S3Storage":
		r.readBucket(o)
		r.readCredentials(o)
		r.readRole(o)
		r.readEncryption(o)
	case string(Azure), string(Google):
		r.readCloud(Cloud(backend), o)
	case "":
		r.object(NoStore, KeyEnable, "no store is configured", "set "+keyBucket+" or "+KeyRoot)
	default:
		r.object(NoStore, keyBackend, backend+" is not supported", "use S3Storage, AzureBlobStorage, GcsStorage or a directory")
	}

	for _, objection := range r.objections {
		if objection.Severity != Warning {
			return nil, r.objections
		}
	}
	return o, r.objections
}

type optionReader struct {
	value      func(string) string
	objections []Objection
}

func (r *optionReader) object(severity Severity, key, reason, remedy string) {
	r.objections = append(r.objections, Objection{Key: key, Reason: reason, Remedy: remedy, Severity: severity})
}

func (r *optionReader) isTrue(key string) bool { return strings.EqualFold(r.value(key), "true") }

func (r *optionReader) required(key, remedy string) string {
	if r.value(key) == "" {
		r.object(Invalid, key, "the store needs it", remedy)
	}
	return r.value(key)
}

// backend returns the name of Aiven's class for the store, without its package, or "" if there is none.
func (r *optionReader) backend() string {
	class := r.value(keyBackend)
	switch {
	case class != "":
		return class[strings.LastIndexByte(class, '.')+1:]
	case r.value(keyBucket) != "" && r.value(KeyRoot) != "":
		r.object(Invalid, KeyRoot, keyBucket+" is set too", "remove one of the two")
		return "S3Storage"
	case r.value(KeyRoot) != "":
		return "FileSystemStorage"
	case r.value(keyBucket) != "":
		return "S3Storage"
	}

	clouds := map[string]Cloud{KeyAzureContainer: Azure, KeyGoogleBucket: Google}
	return string(clouds[r.atMostOne(KeyAzureContainer, KeyGoogleBucket)])
}

func (r *optionReader) cacheBytes() int64 {
	size, err := strconv.ParseInt(r.value(keyCacheSize), 10, 64)
	switch {
	case err != nil: // the key's type refuses it
	case strings.HasSuffix(r.value(keyCacheClass), "DiskChunkCache"):
		r.object(Warning, keyCacheClass, "the cache is in memory, so it has 128 MiB whatever "+keyCacheSize+" says",
			"remove this key to choose its size")
	case size <= 0:
		r.object(Warning, keyCacheSize, "the cache needs a limit, so it has 128 MiB", "write a number of bytes")
	default:
		return size
	}
	return DefaultCacheBytes
}

// checkObjects checks the keys that say how objects are named and written.
func (r *optionReader) checkObjects(prefix string) {
	if r.isTrue(keyEncryption) {
		r.object(Invalid, keyEncryption, "Klamm does not encrypt objects",
			"have the store encrypt them with "+keySSE+", and remove this key")
	}
	if !strings.EqualFold(r.value(keyFormat), "kafka") {
		r.object(Invalid, keyFormat, "objects hold record batches only", "remove this key")
	}

	err := checkPrefix(prefix)
	if len(prefix) > maxPrefixBytes {
		err = errors.New("it is longer than 256 bytes")
	}
	if err != nil {
		r.object(Invalid, keyPrefix, err.Error(), "write a path such as klamm/prod/")
	}
}

func (r *optionReader) readBucket(o *Options) {
	o.Bucket = r.required(keyBucket, "name the bucket")
	o.Region = r.required(keyRegion, "name the bucket's region, or us-east-1 for a store without regions")
	r.checkNames(keyBucket, keyRegion)

	o.Endpoint = r.endpoint(keyEndpoint)
	o.PathStyle = r.isTrue(keyPathStyle)
	o.HostStyle = !o.PathStyle && r.value(keyPathStyle) != ""
	if r.value(keyPathStyle) == "" { // AWS's certificate does not cover a name with a period
		o.PathStyle = o.Endpoint != "" || strings.Contains(o.Bucket, ".")
	}

	o.StorageClass = r.value(keyStorageClass)
	if s3.IsArchive(o.StorageClass) {
		r.object(Invalid, keyStorageClass, "consumers could not read such objects", "use STANDARD_IA or GLACIER_IR")
	}
	o.OnlyMD5 = r.isTrue(keyOnlyMD5)
	o.SkipCertificateCheck = !r.isTrue(keyCertificate)
	if o.SkipCertificateCheck {
		r.object(Warning, keyCertificate, "anyone on the network can pose as the store",
			"name its authority's certificate in the variable AWS_CA_BUNDLE instead")
	}
}

func (r *optionReader) readCredentials(o *Options) {
	o.Credentials = aws.Credentials{
		AccessKeyID:     r.value(keyAccessKey),
		SecretAccessKey: r.value(keySecretKey),
		SessionToken:    r.value(keySessionToken),
	}
	if (o.Credentials.AccessKeyID == "") != (o.Credentials.SecretAccessKey == "") {
		r.object(Invalid, keySecretKey, "it belongs with "+keyAccessKey, "set both or neither")
	}
	if r.value(keyFile) != "" {
		r.object(Invalid, keyFile, "it is not supported",
			"set "+keyAccessKey+" and "+keySecretKey+" with a config provider, or give the server a role")
	}

	class := r.value(keyProvider)
	source, known := aws.SourceOf(class)
	if class != "" && !known {
		r.object(Invalid, keyProvider, "this provider is not supported",
			"set "+keyAccessKey+" and "+keySecretKey+", or give the server a role")
	}
	o.CredentialSource = source
}

// endpoint returns the value of a key that may have the URL of a host.
func (r *optionReader) endpoint(key string) string {
	if _, ok := aws.ParseEndpoint(r.value(key)); !ok && r.value(key) != "" {
		r.object(Invalid, key, "it is not the URL of a host", "write https://HOST:PORT, and nothing else")
	}
	return r.value(key)
}

func (r *optionReader) readRole(o *Options) {
	o.Role = aws.Role{ARN: r.value(keyRole), SessionName: r.value(keySession), ExternalID: r.value(keyExternalID)}
	o.TokenService = r.endpoint(keyTokenService)
	if o.Role.ARN == "" {
		r.refuse("it needs "+keyRole, keySession, keyExternalID)
	}
}

func (r *optionReader) readEncryption(o *Options) {
	o.Encryption, o.KMSKeyID = r.value(keySSE), r.value(keyKMSKey)
	switch o.Encryption {
	case "aws:kms", "aws:kms:dsse":
	case "", "AES256":
		r.refuse("it needs "+keySSE+"=aws:kms", keyKMSKey)
	default:
		r.object(Invalid, keySSE, "S3 has no such encryption", "write AES256, aws:kms or aws:kms:dsse")
	}
}

// refuse objects to each of the keys that is set.
func (r *optionReader) refuse(reason string, keys ...string) {
	for _, key := range keys {
		if r.value(key) != "" {
			r.object(Invalid, key, reason, "set that, or remove this key")
		}
	}
}
