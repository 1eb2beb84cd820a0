package objectstore

import (
	"net/url"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/storage/s3"
)

// Cloud is a kind of store that needs its vendor's library, by the name of Aiven's class for it.
type Cloud string

// The clouds.
const (
	Azure  Cloud = "AzureBlobStorage"
	Google Cloud = "GcsStorage"
)

// The keys of the clouds, as Aiven's plugin has them.
const (
	KeyAzureContainer  = "rsm.config.storage.azure.container.name"
	KeyAzureAccount    = "rsm.config.storage.azure.account.name"
	KeyAzureKey        = "rsm.config.storage.azure.account.key"
	KeyAzureSAS        = "rsm.config.storage.azure.sas.token"
	KeyAzureConnection = "rsm.config.storage.azure.connection.string"
	KeyAzureEndpoint   = "rsm.config.storage.azure.endpoint.url"

	KeyGoogleBucket   = "rsm.config.storage.gcs.bucket.name"
	KeyGoogleJSON     = "rsm.config.storage.gcs.credentials.json"
	KeyGooglePath     = "rsm.config.storage.gcs.credentials.path"
	KeyGoogleEndpoint = "rsm.config.storage.gcs.endpoint.url"
	keyGoogleDefault  = "rsm.config.storage.gcs.credentials.default"
)

// AzureLogin has at most one of Key, SAS and ConnectionString. Without any, a broker uses its workload identity.
type AzureLogin struct {
	Account, Key, SAS, ConnectionString string
}

// GoogleLogin has at most one of its fields. Without any, a broker uses the application's default credentials.
type GoogleLogin struct {
	// JSON is a file of credentials, and Path the name of one.
	JSON, Path string
	// Token is an access token, which is used as it is.
	Token string
}

var drivers = map[Cloud]func(Options) (*Remote, error){}

// Register makes a cloud available. Its package calls Register from an initializer, so that only the programs which import
// that package link the vendor's library. open must not contact the store, and must leave wrong credentials to its requests.
func Register(cloud Cloud, open func(Options) (*Remote, error)) { drivers[cloud] = open }

func cloudKeys() []config.Key {
	key := func(name string, kind config.Kind, doc string) config.Key {
		return config.Key{Name: name, Scope: config.Broker, Kind: kind, Null: true, Since: "0.7", Doc: doc}
	}

	return []config.Key{
		key(KeyAzureContainer, config.String, "The container of tiered storage in Azure Blob Storage. It must exist."),
		key(KeyAzureAccount, config.String, "The storage account that has the container."),
		key(KeyAzureKey, config.Password,
			"A key of that account. Without it, a SAS or a connection string, the broker uses its workload identity."),
		key(KeyAzureSAS, config.Password, "A shared access signature that allows reading, writing, listing and deleting."),
		key(KeyAzureConnection, config.Password, "A connection string, instead of the account, its URL and its key or SAS."),
		key(KeyAzureEndpoint, config.String, "The account's URL, unless it is https://ACCOUNT.blob.core.windows.net."),

		key(KeyGoogleBucket, config.String, "The bucket of tiered storage in Google Cloud Storage. It must exist."),
		key(KeyGoogleJSON, config.Password, "The key of a service account, or the configuration of a federated identity."),
		key(KeyGooglePath, config.String, "A file with that content. It is read again for each new token."),
		key(keyGoogleDefault, config.String,
			"Not needed: without the two other keys, the broker uses the default credentials, such as its workload identity."),
		key(KeyGoogleEndpoint, config.String, "The store's URL, unless it is https://storage.googleapis.com."),
	}
}

// readCloud reads the keys of a cloud. A node with wrong ones starts without a store, as it did when Klamm lacked the cloud.
func (r *optionReader) readCloud(cloud Cloud, o *Options) {
	if drivers[cloud] == nil {
		r.object(NoStore, keyBackend, string(cloud)+" is not supported in this program",
			"run klamm server, or use a store that speaks S3 or a directory")
		return
	}

	known := len(r.objections)
	o.Cloud = cloud
	if cloud == Azure {
		r.readAzure(o)
	} else {
		r.readGoogle(o)
	}
	r.refuse("it needs "+keyBucket+" instead of "+string(cloud), keySSE, keyKMSKey, keyRole)

	for i := known; i < len(r.objections); i++ {
		r.objections[i].Severity = NoStore
	}
}

func (r *optionReader) readAzure(o *Options) {
	o.Bucket = r.required(KeyAzureContainer, "name the container")
	o.Endpoint = r.value(KeyAzureEndpoint)
	o.Azure = AzureLogin{
		Account:          r.value(KeyAzureAccount),
		Key:              r.value(KeyAzureKey),
		SAS:              r.value(KeyAzureSAS),
		ConnectionString: r.value(KeyAzureConnection),
	}

	r.checkNames(KeyAzureContainer, KeyAzureAccount)
	r.atMostOne(KeyAzureKey, KeyAzureSAS, KeyAzureConnection)
	r.atMostOne(KeyAzureConnection, KeyAzureEndpoint)
	if o.Azure.ConnectionString == "" && (o.Endpoint == "" || o.Azure.Key != "") {
		r.required(KeyAzureAccount, "name the storage account")
	}

	u, err := url.Parse(o.Endpoint)
	isWeb := err == nil && u.Host != "" && (u.Scheme == "https" || u.Scheme == "http")
	if o.Endpoint != "" && (!isWeb || u.User != nil || u.RawQuery != "") {
		r.object(Invalid, KeyAzureEndpoint, "it is not the URL of an account", "write https://HOST, and a SAS in "+KeyAzureSAS)
	}
}

func (r *optionReader) readGoogle(o *Options) {
	o.Bucket = r.required(KeyGoogleBucket, "name the bucket")
	o.Endpoint = r.endpoint(KeyGoogleEndpoint)
	o.Google = GoogleLogin{JSON: r.value(KeyGoogleJSON), Path: r.value(KeyGooglePath)}

	r.checkNames(KeyGoogleBucket)
	r.atMostOne(KeyGoogleJSON, KeyGooglePath)
}

// checkNames checks the keys whose values become a part of a host name or a path.
func (r *optionReader) checkNames(keys ...string) {
	for _, key := range keys {
		if err := s3.CheckHostPart(r.value(key)); err != nil {
			r.object(Invalid, key, err.Error(), "write the name alone")
		}
	}
}

// atMostOne returns the first of the keys that is set, and objects to each further one.
func (r *optionReader) atMostOne(keys ...string) (first string) {
	for _, key := range keys {
		switch {
		case r.value(key) == "":
		case first == "":
			first = key
		default:
			r.object(Invalid, key, first+" is set too", "remove one of the two")
		}
	}

	return first
}
