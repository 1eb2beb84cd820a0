package catalog

import (
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/httpclient"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
	"github.com/klamm/klamm/internal/storage/s3"
)

// The kinds of catalogs.
const (
	keyType     = "type"
	keyClass    = "catalog-impl"
	typeDefault = "klamm"
	typeREST    = "rest"
)

// The properties of Iceberg's REST client.
const (
	keyURI           = "uri"
	keyPrefix        = "prefix"
	keyHeader        = "header."
	keyTimeout       = "rest.client.socket-timeout-ms"
	keyAuthType      = "rest.auth.type"
	keyToken         = "token"
	keyCredential    = "credential"
	keyTokenURI      = "oauth2-server-uri"
	keyScope         = "scope"
	keyAudience      = "audience"
	keyResource      = "resource"
	keyUser          = "rest.auth.basic.username"
	keyPassword      = "rest.auth.basic.password"
	keySigV4         = "rest.sigv4-enabled"
	keySigningRegion = "rest.signing-region"
	keySigningName   = "rest.signing-name"
	keyAccessKey     = "rest.access-key-id"
	keySecretKey     = "rest.secret-access-key"
	keySessionToken  = "rest.session-token"
)

// The values of keyAuthType.
const (
	authNone  = "none"
	authBasic = "basic"
	authOAuth = "oauth2"
	authSigV4 = "sigv4"
)

// Keys returns the connector's keys for catalogs, stores and TLS, except iceberg.catalog.type and iceberg.catalog.catalog-impl.
func Keys() []connect.Key {
	location := connect.Key{
		Name:       warehouse.Prefix + warehouse.KeyWarehouse,
		Importance: connect.High,
		Doc: "Where the tables are: an existing directory, s3://BUCKET/PATH, abfss://CONTAINER@HOST/PATH or gs://BUCKET/PATH. " +
			"For a REST catalog, it is the name of a warehouse there.",
	}

	return slices.Concat([]connect.Key{location}, restKeys(), warehouse.Keys(), tuningKeys(), warehouse.TLSNames().Keys())
}

// Validate checks the rules that involve several of [Keys], and refuses the other keys after [warehouse.Prefix].
func Validate(config connect.Config) error {
	problems := []error{refuseUnknown(config), warehouse.Validate(config)}

	if strings.EqualFold(config.String(warehouse.Prefix+keyType), typeREST) {
		problems = append(problems, validateREST(config))
	} else {
		problems = append(problems, validateDefault(config))
	}
	return errors.Join(problems...)
}

func restKeys() []connect.Key {
	const low, secret = connect.Low, connect.KeyPassword

	return prefixed([]connect.Key{
		{Name: keyURI, Importance: connect.High, Doc: "The URL of a REST catalog, without /v1."},
		{Name: keyPrefix, Importance: low, Doc: "What follows /v1 in the catalog's paths, unless the catalog says so itself."},
		{Name: keyHeader + "*", Type: secret, Importance: low, Doc: "An HTTP header for each request to the catalog."},
		{Name: keyTimeout, Type: connect.KeyInt, Importance: low, Validate: connect.AtLeast(1),
			Doc: "How long a request to the catalog may take. If not set, it is a minute."},
		{Name: keyAuthType, Values: []string{authNone, authBasic, authOAuth, authSigV4},
			Doc: "How to authenticate to the catalog. If not set, the other keys show it."},

		{Name: keyToken, Type: secret, Doc: "A bearer token for the catalog."},
		{Name: keyCredential, Type: secret, Doc: "CLIENT_ID:SECRET, which is exchanged for OAuth2 tokens."},
		{Name: keyTokenURI, Doc: "The URL that issues tokens. If not set, it is the catalog's /v1/oauth/tokens."},
		{Name: keyScope, Importance: low, Doc: "The scope of tokens. If not set, it is catalog."},
		{Name: keyAudience, Importance: low, Doc: "The audience of tokens."},
		{Name: keyResource, Importance: low, Doc: "The resource of tokens."},

		{Name: keyUser, Importance: low, Doc: "The user name for basic authentication."},
		{Name: keyPassword, Type: secret, Importance: low, Doc: "The password for basic authentication."},

		{Name: keySigV4, Type: connect.KeyBoolean, Importance: low, Doc: "Whether requests are signed for AWS, as Glue needs."},
		{Name: keySigningRegion, Importance: low, Validate: s3.CheckHostPart, Doc: "The region in signatures."},
		{Name: keySigningName, Importance: low, Validate: s3.CheckHostPart,
			Doc: "The service in signatures, such as glue or s3tables. If not set, it is execute-api."},
		{
			Name:       keyAccessKey,
			Importance: low,
			Doc:        "The access key for signatures. Without it, the worker's credentials are used.",
		},
		{Name: keySecretKey, Type: secret, Importance: low, Doc: "The secret key for signatures."},
		{Name: keySessionToken, Type: secret, Importance: low, Doc: "The session token of a temporary key for signatures."},
	})
}

// tuningKeys are the Java client settings that change neither the data nor who may see it.
func tuningKeys() []connect.Key {
	return prefixed(connect.NoEffect(
		"cache-enabled", "cache.*", "clients", "io.manifest.*", "rest-metrics-reporting-enabled", "rest-page-size",
		"rest.client.max-retries", "rest.client.max-connections", "rest.client.connections-per-route",
		"rest.client.connection-timeout-ms", "snapshot-loading-mode",
		"token-refresh-enabled", "token-exchange-enabled", "token-expires-in-ms",
	))
}

func prefixed(keys []connect.Key) []connect.Key {
	for i := range keys {
		keys[i].Name = warehouse.Prefix + keys[i].Name
	}

	return keys
}

func keyError(key, reason string) error {
	return &connect.KeyError{Key: warehouse.Prefix + key, Reason: reason}
}

// setKeys returns the properties that have a value, sorted.
func setKeys(config connect.Config) []string {
	properties := config.Prefixed(warehouse.Prefix)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(properties)), func(key string) bool { return properties[key] == "" })
}

func isAmong(keys []connect.Key, property string) bool {
	return slices.ContainsFunc(keys, func(k connect.Key) bool { return k.Matches(warehouse.Prefix + property) })
}

// refuseUnknown refuses what the worker would only warn about, because such a key may ask for encryption or another identity.
func refuseUnknown(config connect.Config) error {
	known := Keys()

	var problems []error
	for _, key := range setKeys(config) {
		if key != keyType && key != keyClass && !isAmong(known, key) {
			problems = append(problems, keyError(key, "not supported: correct its name, or remove it"))
		}
	}
	return errors.Join(problems...)
}

func validateDefault(config connect.Config) error {
	onlyREST := restKeys()
	for _, key := range setKeys(config) {
		if isAmong(onlyREST, key) {
			return keyError(key, "it needs "+warehouse.Prefix+keyType+"=rest")
		}
	}

	if err := checkWarehouse(config.String(warehouse.Prefix + warehouse.KeyWarehouse)); err != nil {
		return err
	}

	if !warehouse.UsesTLS(config) {
		return warehouse.TLSNames().Unused(config, "use a store with an https:// endpoint")
	}
	return nil
}

func validateREST(config connect.Config) error {
	properties := config.Prefixed(warehouse.Prefix)
	if properties[keyURI] == "" {
		return keyError(keyURI, "a REST catalog needs it")
	}

	// The check of a single key would quote the URL, with any password in it.
	for _, key := range []string{keyURI, keyTokenURI} {
		if err := checkURL(properties[key]); err != nil && properties[key] != "" {
			return keyError(key, err.Error())
		}
	}

	for name, value := range config.Prefixed(warehouse.Prefix + keyHeader) {
		if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			return keyError(keyHeader+name, "expected the name and the value of an HTTP header")
		}
	}

	if err := validateLogin(properties); err != nil {
		return err
	}

	isHTTPS := func(key string) bool { return strings.HasPrefix(strings.ToLower(properties[key]), "https:") }
	if !isHTTPS(keyURI) && !isHTTPS(keyTokenURI) && !isHTTPS("s3.endpoint") {
		return warehouse.TLSNames().Unused(config, "begin "+warehouse.Prefix+keyURI+" with https://")
	}
	return nil
}

// validateLogin refuses a key that the chosen way to authenticate would ignore.
func validateLogin(properties map[string]string) error {
	keysOf := map[string][]string{
		authBasic: {keyUser, keyPassword},
		authOAuth: {keyToken, keyCredential},
		authSigV4: {keyAccessKey, keySecretKey, keySessionToken},
	}

	chosen := authTypeOf(properties)
	for _, other := range slices.Sorted(maps.Keys(keysOf)) {
		for _, key := range keysOf[other] {
			if other != chosen && properties[key] != "" {
				return keyError(key, "it needs "+warehouse.Prefix+keyAuthType+"="+other+", without the keys of other types")
			}
		}
	}

	switch {
	case chosen != authSigV4 && strings.EqualFold(properties[keySigV4], "true"):
		return keyError(keySigV4, "it contradicts "+warehouse.Prefix+keyAuthType)
	case chosen == authBasic && (properties[keyUser] == "" || properties[keyPassword] == ""):
		return keyError(keyPassword, "basic authentication needs it, and "+warehouse.Prefix+keyUser)
	case chosen == authOAuth && properties[keyToken] == "" && properties[keyCredential] == "":
		return keyError(keyCredential, "OAuth2 needs it, or "+warehouse.Prefix+keyToken)
	case (properties[keyAccessKey] == "") != (properties[keySecretKey] == ""):
		return keyError(keySecretKey, "set it together with "+warehouse.Prefix+keyAccessKey)
	case !httpguts.ValidHeaderFieldValue(properties[keyToken]):
		return keyError(keyToken, "expected a token without control characters")
	}
	return nil
}

func authTypeOf(properties map[string]string) string {
	switch {
	case properties[keyAuthType] != "":
		return properties[keyAuthType]
	case strings.EqualFold(properties[keySigV4], "true"):
		return authSigV4
	case properties[keyToken] != "" || properties[keyCredential] != "":
		return authOAuth
	case properties[keyUser] != "":
		return authBasic
	}

	return authNone
}

func checkWarehouse(location string) error {
	if location == "" {
		return keyError(warehouse.KeyWarehouse, "a value is required: a directory, or a location such as s3://BUCKET/PATH")
	}
	if err := warehouse.CheckLocation(location); err != nil {
		return keyError(warehouse.KeyWarehouse, err.Error())
	}

	// Readers take locations for URLs or patterns.
	if strings.ContainsAny(location, "?#*") {
		return keyError(warehouse.KeyWarehouse, "expected a location without ?, # and *")
	}
	return nil
}

// checkURL refuses a login in a URL, which readers of the table are shown.
func checkURL(value string) error {
	if err := httpclient.CheckURL(value); err != nil {
		return err
	}

	if u, _ := url.Parse(value); u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return errors.New("expected a URL without a login and a query")
	}
	return nil
}
