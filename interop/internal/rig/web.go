//go:build unix

package rig

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"os"
)

// Get returns the body of a page. Any status other than 200 is an error.
func Get(ctx context.Context, client *http.Client, url string) ([]byte, error) {
	return send(ctx, client, http.MethodGet, url, nil)
}

func send(ctx context.Context, client *http.Client, method, url string, content []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(content))
	if err != nil {
		return nil, err
	}
	if content != nil {
		request.Header.Set("Content-Type", "application/json")
	}

	// Nodes restart, and a connection that was kept from before would fail with EOF.
	request.Close = true

	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", url, err)
	}
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s answers %s: %.500s", url, response.Status, bytes.TrimSpace(body))
	}

	return body, nil
}

// TLSConfig returns a configuration that trusts the site's nodes.
func (s *Site) TLSConfig() (*tls.Config, error) {
	authority, err := os.ReadFile(s.Authority())
	if err != nil {
		return nil, err
	}

	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(authority) {
		return nil, fmt.Errorf("%s has no certificate", s.Authority())
	}

	return &tls.Config{RootCAs: roots}, nil
}

// Console is a session in the web console.
type Console struct {
	browser *http.Client
	api     string
}

// LogIn logs in to the console at a URL as the administrator.
func (s *Site) LogIn(ctx context.Context, url string) (*Console, error) {
	config, err := s.TLSConfig()
	if err != nil {
		return nil, err
	}

	jar, _ := cookiejar.New(nil) // it cannot fail without options
	c := &Console{browser: &http.Client{Jar: jar, Transport: &http.Transport{TLSClientConfig: config}}, api: url + "/api/v1"}

	login, _ := json.Marshal(map[string]string{"user": "admin", "password": s.AdminPassword()}) // only strings
	_, err = send(ctx, c.browser, http.MethodPost, c.api+"/login", login)
	return c, err
}

// Get returns the answer for a path of the console's API, such as /groups.
func (c *Console) Get(ctx context.Context, path string) ([]byte, error) {
	return Get(ctx, c.browser, c.api+path)
}

// LogOut ends the session.
func (c *Console) LogOut(ctx context.Context) error {
	_, err := send(ctx, c.browser, http.MethodPost, c.api+"/logout", []byte("{}"))
	return err
}

// GroupRow is a group in a list of the command line or the console.
type GroupRow struct {
	Group string
	// Lag is nil if it is unknown.
	Lag *int64
}
