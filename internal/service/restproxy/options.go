package restproxy

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/service"
)

// DefaultURL is where a REST proxy listens by default.
const DefaultURL = "http://localhost:8082"

// The proxy's own keys. They have the names of Confluent's.
const (
	keyOrigins         = "access.control.allow.origin"
	keyAdvertised      = "advertised.listeners"
	keyInstanceTimeout = "consumer.instance.timeout.ms"
)

const defaultInstanceTimeout = 5 * time.Minute

// Options configure a Service.
type Options struct {
	HTTP service.HTTPOptions
	// Client holds the client properties from the proxy's configuration. The caller merges them into service.Env.Client.
	Client map[string]string
	// Registry holds the URL, the login and the ssl keys of the schema registry, as client.Config.Registry takes them.
	Registry map[string]string
	// Origins are the websites whose pages may use the proxy, as browsers write them in the Origin header.
	Origins []string
	// AdvertisedURL begins the base_uri of consumer instances. "" means the URL of the request.
	AdvertisedURL string
	// InstanceTimeout is how long a consumer instance outlives its last request.
	InstanceTimeout time.Duration
}

// ParseOptions reads the properties of a REST proxy. Errors put prefix before a key.
func ParseOptions(properties map[string]string, prefix string) (Options, error) {
	o := Options{InstanceTimeout: defaultInstanceTimeout}
	o.HTTP.Listeners, _ = service.ParseListeners(DefaultURL)

	shared := service.SharedOptions{
		Command:  "rest",
		Title:    "the REST proxy",
		HTTP:     &o.HTTP,
		Client:   &o.Client,
		Registry: &o.Registry,
	}
	err := shared.Parse(properties, prefix, o.set)
	return o, err
}

func (o *Options) set(key, value string) (err error) {
	switch key {
	case keyOrigins:
		o.Origins, err = parseOrigins(value)
	case keyAdvertised:
		o.AdvertisedURL, err = parseAdvertisedURL(value)
	case keyInstanceTimeout:
		ms, err := strconv.ParseInt(value, 10, 32)
		if err != nil || ms < 1 {
			return fmt.Errorf("%q is not a number of milliseconds; write 300000", value)
		}
		o.InstanceTimeout = time.Duration(ms) * time.Millisecond
	default:
		return service.ErrNotOwnKey
	}
	return err
}

func parseAdvertisedURL(text string) (string, error) {
	u, err := url.Parse(text)
	if text != "" && (err != nil || !isWebURL(u) || strings.Contains(text, ",")) {
		return "", errors.New("expected one URL, such as https://rest-1.example.com:8082")
	}
	return strings.TrimRight(text, "/"), nil
}

func isWebURL(u *url.URL) bool {
	return (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" && u.User == nil && u.RawQuery == "" && u.Fragment == ""
}

// Keys explains the keys that ParseOptions reads.
func Keys() []service.Key {
	own := []service.Key{
		service.ListenersKey(DefaultURL),
		service.LoginKeys(),
		{Name: "listeners.https.*", Doc: "One of Kafka's ssl keys, for the certificate of the https listeners."},
		{
			Name: keyOrigins, Kind: config.List,
			Doc: "The websites whose pages may use the proxy, such as https://shop.example.com. Pages of others are refused.",
		},
		{Name: keyAdvertised, Doc: "The URL of this server in the base_uri of consumer instances. By default, the request's."},
		{
			Name: keyInstanceTimeout, Kind: config.Int, Default: "300000", Allowed: "1 or more",
			Doc: "How long a consumer instance may go without a request before it is deleted.",
		},
		{
			Name: registryclient.KeyURL, Kind: config.List,
			Doc: "The URLs of the schema registry. By default, the profile's, or the one in the same process.",
		},
	}
	return slices.Concat(own, service.RegistryLoginKeys("the proxy"), service.ClientKeys("", client.KnownProperty))
}
