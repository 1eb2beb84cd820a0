package sasl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"github.com/klamm/klamm/internal/foundation/retryafter"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/security/keystore"
)

// maxKeySetBytes is the size of the largest document with keys.
const maxKeySetBytes = 1 << 20

// Provider is the way to an OAuth provider. Its zero value is ready, and it is safe for concurrent use.
type Provider struct {
	// Dial replaces the network, unless it is nil.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Pauses are those that the provider has asked of any of its clients.
	Pauses retryafter.Pauses
}

// Client returns a client for requests to the provider. As in Kafka, the ssl.* options of the login module say which
// authorities it trusts and which certificate it presents. It keeps no connections open.
func (p *Provider) Client(options map[string]string) (*http.Client, error) {
	settings := keystore.Settings(func(key string) string { return options[key] })
	conf, _, err := settings.Base()
	if err == nil {
		conf.RootCAs, err = settings.Roots()
	}
	if err == nil {
		conf.Certificates, err = settings.KeyPairs()
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", KeyJAAS, err)
	}
	if algorithm, set := options["ssl.endpoint.identification.algorithm"]; set && strings.TrimSpace(algorithm) == "" {
		keystore.SkipHostCheck(conf)
	}

	direct := &http.Transport{
		Proxy:             http.ProxyFromEnvironment,
		DialContext:       p.Dial,
		TLSClientConfig:   conf,
		DisableKeepAlives: true,
	}
	return &http.Client{Transport: p.Pauses.Transport(direct)}, nil
}

// DownloadKeys returns the document in which a provider publishes its keys.
func DownloadKeys(ctx context.Context, client *http.Client, url string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("the provider answers %s", response.Status)
	}
	return text.ReadAll(response.Body, maxKeySetBytes)
}

// ParseKeys returns the public keys in a provider's document, and why each of its other keys cannot be used. Those do not spoil
// the set (RFC 7517, section 5).
func ParseKeys(document string) (set *jose.JSONWebKeySet, unusable []error, err error) {
	var published struct{ Keys []json.RawMessage }
	if err := json.Unmarshal([]byte(document), &published); err != nil {
		return nil, nil, fmt.Errorf("the provider's keys cannot be read: %w", err)
	}

	set = new(jose.JSONWebKeySet)
	for _, raw := range published.Keys {
		if key, err := parseKey(raw); err == nil {
			set.Keys = append(set.Keys, key)
		} else {
			unusable = append(unusable, err)
		}
	}
	return set, unusable, nil
}

// parseKey ignores a key's certificate, which no signature needs. Go refuses some that providers publish, such as those with a
// negative serial number.
func parseKey(raw json.RawMessage) (key jose.JSONWebKey, err error) {
	var members map[string]json.RawMessage
	if err := json.Unmarshal(raw, &members); err != nil {
		return key, err
	}
	maps.DeleteFunc(members, func(name string, _ json.RawMessage) bool { return strings.HasPrefix(name, "x5") })

	bare, _ := json.Marshal(members) // it came from JSON
	if err = key.UnmarshalJSON(bare); err == nil && (!key.IsPublic() || !key.Valid()) {
		err = errors.New("it is not a valid public key")
	}
	if err != nil {
		return key, fmt.Errorf("key %.100s: %w", members["kid"], err)
	}
	return key, nil
}
