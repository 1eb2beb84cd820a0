package container

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// MachineLabel returns a label of a machine, from the API of Kubernetes at address (host:port). The directory
// credentials has the files token and ca.crt of a service account.
func MachineLabel(ctx context.Context, address, credentials, machine, label string) (string, error) {
	token, err := os.ReadFile(filepath.Join(credentials, "token"))
	if err != nil {
		return "", err
	}
	authorities, err := os.ReadFile(filepath.Join(credentials, "ca.crt"))
	if err != nil {
		return "", err
	}

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authorities)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	client := http.Client{Timeout: 30 * time.Second, Transport: transport}
	defer client.CloseIdleConnections()

	target := "https://" + address + "/api/v1/nodes/" + url.PathEscape(machine)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return "", err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))

	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("GET %s: %s; the pod's service account must be allowed to get nodes", target, response.Status)
	}

	var node struct {
		Metadata struct{ Labels map[string]string }
	}
	if err := json.NewDecoder(io.LimitReader(response.Body, 4<<20)).Decode(&node); err != nil {
		return "", fmt.Errorf("GET %s: %w", target, err)
	}
	if node.Metadata.Labels[label] == "" {
		return "", fmt.Errorf("machine %s has no label %s; add it, or change the chart's rack.nodeLabel", machine, label)
	}
	return node.Metadata.Labels[label], nil
}
