package console

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/console/openid"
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

// The keys that only a file sets.
const (
	keyPathPrefix  = "path.prefix"
	keyDescriptors = "protobuf.descriptors"
	// keyClusters is followed by the id of a further cluster, a dot, and a key.
	keyClusters = "clusters."
)

// Options configure a Service.
type Options struct {
	HTTP service.HTTPOptions
	// OpenID names the provider at which users log in, if there is one.
	OpenID openid.Options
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
	// Descriptors is the path of a Protobuf FileDescriptorSet, or "".
	Descriptors string
	// HistoryInterval is the time between the samples that the charts keep. 0 keeps none.
	HistoryInterval time.Duration

	// PathPrefix is the path under which a proxy serves the console, such as /kafka, or "".
	PathPrefix string
	// Clusters are further clusters by their ids. They use the listeners and the prefix of the first.
	Clusters map[string]*Options
}

func newOptions() *Options {
	return &Options{
		HTTP:     service.NewHTTPOptions(),
		OpenID:   openid.NewOptions(),
		Client:   map[string]string{},
		Registry: map[string]string{},
	}
}

// ParseOptions reads the properties of a console. Errors put prefix before a key.
func ParseOptions(properties map[string]string, prefix string) (Options, error) {
	own, others, err := splitClusters(properties, prefix)
	errs := []error{err}

	o := newOptions()
	o.HTTP.HTTP2 = true
	o.keys().SetDefaults()
	errs = append(errs, o.parse(own, prefix))

	o.Clusters = map[string]*Options{}
	for _, id := range slices.Sorted(maps.Keys(others)) {
		other := newOptions()
		other.Name = id
		other.ReadOnly = o.ReadOnly
		other.HistoryInterval = o.HistoryInterval

		otherPrefix := prefix + keyClusters + id + "."
		errs = append(errs, other.parse(others[id], otherPrefix))
		if other.Client["bootstrap.servers"] == "" {
			errs = append(errs, fmt.Errorf("%sbootstrap.servers is missing", otherPrefix))
		}
		o.Clusters[id] = other
	}
	return *o, errors.Join(errs...)
}

// splitClusters separates the properties by cluster: the first one, and each further one.
func splitClusters(
	properties map[string]string, prefix string,
) (own map[string]string, others map[string]map[string]string, err error) {
	own, others = map[string]string{}, map[string]map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		rest, isOther := strings.CutPrefix(key, keyClusters)
		id, name, _ := strings.Cut(rest, ".")
		switch {
		case !isOther:
			own[key] = properties[key]
		case !isPlainName(id):
			err = fmt.Errorf("%s%s: the id of a cluster may have only letters, digits, dashes and underscores", prefix, key)
		case strings.HasPrefix(name, "listeners") || name == keyPathPrefix:
			err = fmt.Errorf("%s%s: all clusters share %s; set it without %s%s", prefix, key, name, keyClusters, id)
		case others[id] == nil:
			others[id] = map[string]string{name: properties[key]}
		default:
			others[id][name] = properties[key]
		}
	}

	return own, others, err
}

func (o *Options) parse(properties map[string]string, prefix string) error {
	_, err := o.keys().Parse(properties, prefix, refuseUndeclared()) // no key warns
	return err
}

func parseColour(text string) (string, error) {
	if !slices.Contains([]string{"", "red", "yellow", "green", "blue"}, text) {
		return "", fmt.Errorf("%q is not red, yellow, green or blue", text)
	}
	return text, nil
}

func parseServiceURL(text string) (string, error) {
	u, err := url.Parse(text)
	if text != "" && (err != nil || u.Host == "" || u.User != nil || u.Scheme != "http" && u.Scheme != "https") {
		return "", errors.New("expected a URL such as http://localhost:8083, without a login; each user's own is sent")
	}
	return strings.TrimRight(text, "/"), nil
}

// isPlainName reports whether a name needs no escapes in a URL, a cookie or HTML.
func isPlainName(name string) bool {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
	return name != "" && strings.Trim(name, plain) == ""
}

func parsePathPrefix(text string) (string, error) {
	path := strings.Trim(text, "/")
	if path == "" {
		return "", nil
	}

	segments := strings.Split(path, "/")
	if slices.ContainsFunc(segments, func(segment string) bool { return !isPlainName(segment) }) {
		return "", fmt.Errorf("%q is not a path such as /kafka, of letters, digits, dashes and underscores", text)
	}
	if slices.Contains([]string{"api", "assets", "clusters"}, segments[0]) {
		return "", fmt.Errorf("the console uses /%s itself; choose another path", segments[0])
	}
	return "/" + path, nil
}

func parseHistoryInterval(text string) (time.Duration, error) {
	ms, err := strconv.ParseInt(text, 10, 32)
	if err != nil || ms != 0 && ms < 100 {
		return 0, fmt.Errorf("%q is not 0, or a number of milliseconds from 100 on", text)
	}

	return time.Duration(ms) * time.Millisecond, nil
}
