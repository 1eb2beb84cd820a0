package catalog_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
)

// parse checks keys, which get their prefix unless they are Klamm's own.
func parse(line string) error {
	properties := map[string]string{}
	for key, value := range propertiesOf(strings.Fields(line)...) {
		if !strings.HasPrefix(key, "klamm.") {
			key = "iceberg.catalog." + key
		}
		properties[key] = value
	}

	_, err := connect.Definition{Keys: catalog.Keys(), Validate: catalog.Validate}.Parse(properties)
	return err
}

func TestUsualConfigurationsAreAccepted(t *testing.T) {
	for _, line := range []string{
		"warehouse=/srv/tables cache-enabled=false",
		"type=klamm warehouse=s3a://lake/a io-impl=org.apache.iceberg.aws.s3.S3FileIO s3.sse.type=kms s3.sse.key=k",
		"warehouse=abfss://lake@me.dfs.core.windows.net adls.sas-token.me.dfs.core.windows.net=sig=x",
		"warehouse=gs://lake klamm.ssl.truststore.certificates=x",
		"type=rest uri=https://catalog/api credential=a:b scope=PRINCIPAL_ROLE:ALL warehouse=name header.Polaris-Realm=r",
		"type=rest uri=https://glue/iceberg rest.auth.type=sigv4 rest.signing-name=glue rest.signing-region=eu-west-1",
	} {
		if err := parse(line); err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestAKeyThatWouldBeIgnoredOrIsWrongIsRefused(t *testing.T) {
	const inS3, rest = "warehouse=s3://lake ", "type=rest uri=http://catalog "

	for line, want := range map[string]string{
		"":                                   "warehouse",
		"warehouse=tables":                   "warehouse",
		"warehouse=/a/../b":                  "warehouse",
		"warehouse=hdfs://node/a":            "warehouse",
		"warehouse=s3://id:" + secret + "@b": "warehouse",
		inS3 + "uri=http://catalog":          "uri",
		inS3 + "s3.acces-key-id=a":           "s3.acces-key-id",
		inS3 + "s3.access-key-id=a":          "s3.access-key-id",
		inS3 + "s3.sse.type=custom":          "s3.sse.type",
		inS3 + "s3.sse.key=" + secret:        "s3.sse.key",
		inS3 + "io-impl=com.example.MyIO":    "io-impl",
		"type=rest":                          "uri",
		rest + "rest.auth.type=oauth2":       "credential",
		rest + "header.a:b=c":                "header.a:b",

		"type=rest uri=https://me:" + secret + "@catalog":                 "uri",
		inS3 + "s3.endpoint=https://me:" + secret + "@store":              "s3.endpoint",
		rest + "s3.remote-signing-enabled=true":                           "s3.remote-signing-enabled",
		rest + "rest.sigv4-enabled=true token=" + secret:                  "token",
		rest + "klamm.ssl.truststore.certificates=x":                      "klamm.ssl.truststore.certificates",
		inS3 + "s3.endpoint=http://store klamm.ssl.keystore.location=/ks": "klamm.ssl.keystore.location",
	} {
		refusal, ok := errors.AsType[*connect.KeyError](parse(line))
		if !ok || strings.TrimPrefix(refusal.Key, "iceberg.catalog.") != want || strings.Contains(refusal.Error(), secret) {
			t.Errorf("%s: got %v", line, parse(line))
		}
	}
}
