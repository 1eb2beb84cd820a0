package storage

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/security/aws"
)

const (
	keyProxyURL      = "s3.proxy.url"
	keyProxyUser     = "s3.proxy.user"
	keyProxyPassword = "s3.proxy.password"
)

func proxyKeys() []connect.Key {
	return []connect.Key{
		{Name: keyProxyURL, Importance: connect.Low, Doc: "The HTTP proxy for the store, instead of the worker's."},
		{Name: keyProxyUser, Type: connect.KeyPassword, Importance: connect.Low, Doc: "The user name for the proxy."},
		{Name: keyProxyPassword, Type: connect.KeyPassword, Importance: connect.Low, Doc: "The password for the proxy."},
	}
}

// proxyOf returns the connector's proxy with its credentials, or nil. The keys for those override the URL's.
func proxyOf(config connect.Config) (*url.URL, error) {
	text := config.String(keyProxyURL)
	password := config.String(keyProxyPassword)
	if text == "" && password != "" {
		return nil, &connect.KeyError{Key: keyProxyPassword, Reason: "it needs " + keyProxyURL}
	} else if text == "" {
		return nil, nil
	}

	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" ||
		strings.Trim(u.Path, "/")+u.RawQuery != "" {
		return nil, &connect.KeyError{Key: keyProxyURL, Reason: "expected http://HOST:PORT or https://HOST:PORT"}
	}

	inURL, _ := u.User.Password()
	if user := cmp.Or(config.String(keyProxyUser), u.User.Username()); user != "" {
		u.User = url.UserPassword(user, cmp.Or(password, inURL))
	} else if password != "" {
		return nil, &connect.KeyError{Key: keyProxyPassword, Reason: "it needs " + keyProxyUser}
	}
	return u, nil
}

// isProxyRefusal reports whether a proxy wants other credentials. For a tunnel, only the error's text tells.
func isProxyRefusal(err error) bool {
	if refusal, ok := errors.AsType[*aws.Error](err); ok {
		return refusal.Status == http.StatusProxyAuthRequired
	}
	return err != nil && strings.Contains(err.Error(), http.StatusText(http.StatusProxyAuthRequired))
}
