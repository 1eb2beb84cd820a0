package console

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/service"
)

// DefaultURL is where a console listens by default.
const DefaultURL = "http://localhost:9021"

// The keys that a node or a flag can set.
const (
	KeyConnectURL = "connect.url"
	KeySQLURL     = "sql.url"
	KeyName       = "cluster.name"
	KeyColour     = "cluster.colour"
	KeyReadOnly   = "read.only"
)

// Options configure a Service.
type Options struct {
	HTTP service.HTTPOptions
	// Client holds the client properties from the console's configuration. The caller merges them into service.Env.Client.
	Client map[string]string
	// Registry holds the URL, the login and the ssl keys of the schema registry, as client.Config.Registry takes them.
	Registry map[string]string
	// ConnectURL and SQLURL are the URLs of a Connect worker and a SQL server. Without one, its page is off.
	ConnectURL, SQLURL string
	// Name is what the page and its confirmations call the cluster; "" means the address of its first broker.
	Name string
	// Colour is the colour of the strip above the page: red, yellow, green or blue. "" means the console's own.
	Colour string
	// ReadOnly refuses every change.
	ReadOnly bool
}

// ParseOptions reads the properties of a console. Errors put prefix before a key.
func ParseOptions(properties map[string]string, prefix string) (Options, error) {
	o := Options{Client: map[string]string{}, Registry: map[string]string{}}
	o.HTTP = service.HTTPOptions{HTTP2: true, SSL: map[string]string{}, Login: map[string]string{}}
	o.HTTP.Listeners, _ = service.ParseListeners(DefaultURL)
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		if err := o.set(key, strings.TrimSpace(properties[key])); err != nil {
			errs = append(errs, fmt.Errorf("%s%s: %w", prefix, key, err))
		}
	}
	return o, errors.Join(errs...)
}

func (o *Options) set(key, value string) (err error) {
	registryKey, isRegistry := client.RegistryProperty(key)
	switch {
	case key == "listeners":
		o.HTTP.Listeners, err = service.ParseListeners(value)
	case key == KeyConnectURL:
		o.ConnectURL, err = parseServiceURL(value)
	case key == KeySQLURL:
		o.SQLURL, err = parseServiceURL(value)
	case key == KeyName:
		o.Name = value
	case key == KeyColour:
		if o.Colour = value; !slices.Contains([]string{"", "red", "yellow", "green", "blue"}, value) {
			return fmt.Errorf("%q is not red, yellow, green or blue", value)
		}
	case key == KeyReadOnly:
		if o.ReadOnly, err = strconv.ParseBool(value); err != nil {
			return fmt.Errorf("%q is not true or false", value)
		}
	case isRegistry:
		o.Registry[registryKey] = value
	case strings.HasPrefix(key, "listeners.https."):
		o.HTTP.SSL[strings.TrimPrefix(key, "listeners.https.")] = value
	case strings.HasPrefix(key, "login."):
		o.HTTP.Login[strings.TrimPrefix(key, "login.")] = value
		return client.CheckProperty(strings.TrimPrefix(key, "login."))
	case client.KnownProperty(key):
		o.Client[key] = value
	default:
		// A misspelled read.only must not leave the console writable.
		return errors.New("the console has no such key; klamm console serve --help lists them")
	}
	return err
}

func parseServiceURL(text string) (string, error) {
	u, err := url.Parse(text)
	if text != "" && (err != nil || u.Host == "" || u.User != nil || u.Scheme != "http" && u.Scheme != "https") {
		return "", errors.New("expected a URL such as http://localhost:8083, without a login; each user's own is sent")
	}
	return strings.TrimRight(text, "/"), nil
}
