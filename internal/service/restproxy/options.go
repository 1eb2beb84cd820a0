package restproxy

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/service"
)

// DefaultURL is where a REST proxy listens by default.
const DefaultURL = "http://localhost:8082"

// keyOrigins lists the websites whose pages may use the proxy.
const keyOrigins = "access.control.allow.origin"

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

func newOptions() *Options {
	return &Options{HTTP: service.NewHTTPOptions(), Client: map[string]string{}, Registry: map[string]string{}}
}

// ParseOptions reads the properties of a REST proxy. Errors put prefix before a key.
func ParseOptions(properties map[string]string, prefix string) (Options, error) {
	o := newOptions()
	keys := o.keys()
	keys.SetDefaults()

	_, err := keys.Parse(properties, prefix, service.RefuseUndeclared("the REST proxy", "rest")) // no key warns
	return *o, err
}

// Keys returns the keys that ParseOptions reads. The proxy's own have the names of Confluent's.
func Keys() service.Keys { return newOptions().keys() }

func (o *Options) keys() service.Keys {
	own := service.Keys{
		o.HTTP.ListenersKey(DefaultURL),
		o.HTTP.LoginKeys(),
		o.HTTP.SSLKeys("One of Kafka's ssl settings, for the certificate of the https listeners."),
		{
			Name: keyOrigins, Kind: config.List,
			Doc: "The websites whose pages may use the proxy, such as https://shop.example.com. " +
				"Pages of others are refused.",
			Set: service.SetParsed(&o.Origins, parseOrigins),
		},
		{
			Name: "advertised.listeners",
			Doc:  "The URL of this server in the base_uri of consumer instances. By default, the request's.",
			Set:  service.SetParsed(&o.AdvertisedURL, parseAdvertisedURL),
		},
		{
			Name: "consumer.instance.timeout.ms", Kind: config.Int, Default: "300000", Allowed: "1 or more",
			Doc: "How long a consumer instance may go without a request before it is deleted.",
			Set: service.SetParsed(&o.InstanceTimeout, parseTimeout),
		},
	}
	return append(own, service.RegistryAndClientKeys("the proxy", o.Registry, o.Client)...)
}

func parseTimeout(text string) (time.Duration, error) {
	ms, err := strconv.ParseInt(text, 10, 32)
	if err != nil || ms < 1 {
		return 0, fmt.Errorf("%q is not a number of milliseconds; write 300000", text)
	}
	return time.Duration(ms) * time.Millisecond, nil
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
