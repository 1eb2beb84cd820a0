package nodeconfig

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// pluginFile configures a node as the users of Aiven's plugin do.
const pluginFile = `
node.id=1
process.roles=broker,controller
listeners=PLAINTEXT://127.0.0.1:0
remote.log.storage.system.enable=true
remote.log.storage.manager.class.name=io.aiven.kafka.tieredstorage.RemoteStorageManager
rlmm.config.remote.log.metadata.topic.replication.factor=1
rsm.config.chunk.size=4194304
rsm.config.key.prefix=prod/
rsm.config.fetch.chunk.cache.size=1073741824
rsm.config.storage.backend.class=io.aiven.kafka.tieredstorage.storage.s3.S3Storage
rsm.config.storage.s3.endpoint.url=http://127.0.0.1:9000
rsm.config.storage.s3.bucket.name=tiers
rsm.config.storage.s3.region=us-east-1
rsm.config.storage.aws.access.key.id=id
rsm.config.storage.aws.secret.access.key=hunter2
`

func TestAFileForAivensPluginDescribesTheStore(t *testing.T) {
	cfg, err := Read(Source{File: "f", Data: []byte(pluginFile), Strict: true})
	if err != nil {
		t.Fatal(err)
	}

	want := objectstore.Options{
		Prefix:      "prod/",
		CacheBytes:  1 << 30,
		Bucket:      "tiers",
		Region:      "us-east-1",
		Endpoint:    "http://127.0.0.1:9000",
		PathStyle:   true,
		Credentials: aws.Credentials{AccessKeyID: "id", SecretAccessKey: "hunter2"},
	}
	if !reflect.DeepEqual(*cfg.Store, want) || len(cfg.Warnings) > 0 || !slices.Contains(cfg.NoEffect, "rsm.config.chunk.size") {
		t.Errorf("got %+v with warnings %q", *cfg.Store, cfg.Warnings)
	}
}

func TestUnusableStoresAreRefusedOnlyIfTieredStorageIsOn(t *testing.T) {
	for override, want := range map[string]string{
		"encryption.enabled=true":                       "does not encrypt",
		"segment.format=iceberg":                        "record batches only",
		"key.prefix=/prod":                              "klamm/prod/",
		"storage.s3.region=":                            "us-east-1",
		"storage.s3.bucket.name=s3://tiers":             "the name alone",
		"storage.s3.endpoint.url=127.0.0.1:9000":        "https://HOST:PORT",
		"storage.s3.storage.class=GLACIER":              "could not read",
		"storage.aws.access.key.id=":                    "[hidden]: it belongs with",
		"storage.aws.credentials.file=/run/aws":         "config provider",
		"storage.aws.credentials.provider.class=my.Own": "not supported",
		"storage.backend.class=a.FileSystemStorage":     "name a directory",
		"storage.backend.class=a.GcsStorage":            "GcsStorage is not supported",
	} {
		source := Source{File: "f", Data: []byte(pluginFile), Strict: true,
			Overrides: []string{"rsm.config." + override}}
		_, err := Read(source)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q", override, err, want)
		}

		source.Overrides = append(source.Overrides, objectstore.KeyEnable+"=false")
		if cfg, err := Read(source); err != nil || cfg.Store != nil {
			t.Errorf("%s without tiered storage: %v", override, err)
		}
	}
}

func TestANodeStartsWithoutAStoreThatKlammLacks(t *testing.T) {
	overrides := []string{"rsm.config.storage.backend.class=a.AzureBlobStorage"}
	cfg, err := Read(Source{File: "f", Data: []byte(pluginFile), Overrides: overrides})
	if err != nil || cfg.Store != nil || !strings.Contains(strings.Join(cfg.Warnings, ""), "has no tiered storage") {
		t.Errorf("got warnings %q, %v", cfg.Warnings, err)
	}
}

func TestAWarningAboutAStoreHidesItsSecrets(t *testing.T) {
	overrides := []string{
		"rsm.config.storage.backend.class=a.AzureBlobStorage",
		objectstore.KeyAzureContainer + "=tiers",
		objectstore.KeyAzureEndpoint + "=https://shop.example?sig=hunter2",
		objectstore.KeyAzureKey + "=hunter2",
		objectstore.KeyAzureSAS + "=sig=hunter2",
	}
	objectstore.Register(objectstore.Azure, func(objectstore.Options) (*objectstore.Remote, error) { return nil, nil })
	defer objectstore.Register(objectstore.Azure, nil)

	cfg, err := Read(Source{File: "f", Data: []byte(pluginFile), Overrides: overrides})
	if text := strings.Join(cfg.Warnings, ""); err != nil || strings.Count(text, "[hidden]") != 2 || strings.Contains(text, "hunter2") {
		t.Errorf("got warnings %q, %v", cfg.Warnings, err)
	}
}

func TestACacheOnDiskDoesNotBecomeOneInMemory(t *testing.T) {
	overrides := []string{"rsm.config.fetch.chunk.cache.class=io.aiven.kafka.tieredstorage.fetch.cache.DiskChunkCache"}
	cfg, err := Read(Source{File: "f", Data: []byte(pluginFile), Overrides: overrides})
	if err != nil || cfg.Store.CacheBytes != objectstore.DefaultCacheBytes || len(cfg.Warnings) != 1 {
		t.Errorf("got warnings %q, %v", cfg.Warnings, err)
	}
}
