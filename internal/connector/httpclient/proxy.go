package httpclient

import (
	"net"
	"net/url"

	"github.com/klamm/klamm/connect"
)

// ProxyNames are the names of a connector's keys for an HTTP proxy.
type ProxyNames struct{ Host, Port, User, Password string }

// Keys returns the keys to add to the connector's definition.
func (n ProxyNames) Keys() []connect.Key {
	return []connect.Key{
		{Name: n.Host, Importance: connect.Low, Doc: "The host of an HTTP proxy."},
		{Name: n.Port, Type: connect.KeyInt, Default: "8080", Importance: connect.Low, Doc: "The proxy's port."},
		{Name: n.User, Importance: connect.Low, Doc: "The user name for the proxy."},
		{Name: n.Password, Type: connect.KeyPassword, Importance: connect.Low, Doc: "The password for the proxy."},
	}
}

// URL returns the proxy, or nil if none is configured.
func (n ProxyNames) URL(c connect.Config) *url.URL {
	if c.String(n.Host) == "" {
		return nil
	}
	proxy := &url.URL{Scheme: "http", Host: net.JoinHostPort(c.String(n.Host), c.String(n.Port))}
	if user := c.String(n.User); user != "" {
		proxy.User = url.UserPassword(user, c.String(n.Password))
	}
	return proxy
}
