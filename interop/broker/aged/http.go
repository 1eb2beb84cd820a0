//go:build linux

package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
)

// get returns the body of a page. Any status but 200 is an error.
func get(ctx context.Context, client *http.Client, url string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}

	return send(client, request)
}

// send returns the body of the response to a request. Any status but 200 is an error.
func send(client *http.Client, request *http.Request) ([]byte, error) {
	// Nodes restart, and a connection that was kept from before would fail with EOF.
	request.Close = true

	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", request.URL, err)
	}
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s answers %s: %.500s", request.URL, response.Status, bytes.TrimSpace(body))
	}

	return body, nil
}

// tlsConfig returns a configuration that trusts the cluster's nodes.
func (c *cluster) tlsConfig() (*tls.Config, error) {
	authority, err := os.ReadFile(c.Authority())
	if err != nil {
		return nil, err
	}

	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(authority) {
		return nil, fmt.Errorf("%s has no certificate", c.Authority())
	}

	return &tls.Config{RootCAs: roots}, nil
}
