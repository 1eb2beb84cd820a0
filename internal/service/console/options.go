package console

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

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
	o := Options{HTTP: service.HTTPOptions{HTTP2: true}}
	o.HTTP.Listeners, _ = service.ParseListeners(DefaultURL)

	shared := service.SharedOptions{
		Command:  "console",
		Title:    "the console",
		HTTP:     &o.HTTP,
		Client:   &o.Client,
		Registry: &o.Registry,
	}
	err := shared.Parse(properties, prefix, o.set)
	return o, err
}

func (o *Options) set(key, value string) (err error) {
	switch key {
	case KeyConnectURL:
		o.ConnectURL, err = parseServiceURL(value)
	case KeySQLURL:
		o.SQLURL, err = parseServiceURL(value)
	case KeyName:
		o.Name = value
	case KeyColour:
		if o.Colour = value; !slices.Contains([]string{"", "red", "yellow", "green", "blue"}, value) {
			return fmt.Errorf("%q is not red, yellow, green or blue", value)
		}
	case KeyReadOnly:
		if o.ReadOnly, err = strconv.ParseBool(value); err != nil {
			return fmt.Errorf("%q is not true or false", value)
		}
	default:
		return service.ErrNotOwnKey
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
