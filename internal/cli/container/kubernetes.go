package container

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"
)

var errNoObject = errors.New("404 Not Found")

// Kubernetes is the API of Kubernetes, as a pod reaches it.
type Kubernetes struct {
	// Address is host:port.
	Address string
	// Credentials is a directory with the files token and ca.crt of a service account.
	Credentials string
}

// MachineLabel returns a label of a machine.
func (k Kubernetes) MachineLabel(ctx context.Context, machine, label string) (string, error) {
	var node struct {
		Metadata struct{ Labels map[string]string }
	}
	if err := k.get(ctx, "/api/v1/nodes/"+url.PathEscape(machine), &node); err != nil {
		return "", err
	}

	if node.Metadata.Labels[label] == "" {
		return "", fmt.Errorf("machine %s has no label %s; add it, or change the chart's rack.nodeLabel", machine, label)
	}
	return node.Metadata.Labels[label], nil
}

// CheckRestart returns an error if pods with another checksum would stop a ready node of a StatefulSet while another one
// is down. Kubernetes replaces the pods from the highest number on, and waits only for those that it has replaced.
func (k Kubernetes) CheckRestart(ctx context.Context, namespace, name, checksum string) error {
	var set struct {
		Metadata struct{ Annotations map[string]string }
		Spec     struct{ Replicas int }
	}
	within := "/namespaces/" + url.PathEscape(namespace)

	err := k.get(ctx, "/apis/apps/v1"+within+"/statefulsets/"+url.PathEscape(name), &set)
	switch {
	case errors.Is(err, errNoObject):
		return nil // the first installation
	case err != nil || set.Metadata.Annotations["checksum/pods"] == checksum:
		return err
	}

	var down string
	for i := range set.Spec.Replicas {
		pod := fmt.Sprintf("%s-%d", name, i+1)
		isReady, err := k.isReady(ctx, "/api/v1"+within+"/pods/"+url.PathEscape(pod))

		switch {
		case err != nil:
			return err
		case !isReady:
			down = pod
		case down != "":
			return fmt.Errorf("pod %s is not ready, and this upgrade would stop %s too", down, pod)
		}
	}
	return nil
}

func (k Kubernetes) isReady(ctx context.Context, path string) (bool, error) {
	var pod struct {
		Metadata struct{ DeletionTimestamp string }
		Status   struct {
			Conditions []struct{ Type, Status string }
		}
	}
	if err := k.get(ctx, path, &pod); err != nil && !errors.Is(err, errNoObject) {
		return false, err
	}

	for _, c := range pod.Status.Conditions {
		if c.Type == "Ready" && c.Status == "True" {
			return pod.Metadata.DeletionTimestamp == "", nil
		}
	}
	return false, nil
}

func (k Kubernetes) get(ctx context.Context, path string, object any) error {
	token, err := os.ReadFile(filepath.Join(k.Credentials, "token"))
	if err != nil {
		return err
	}
	authorities, err := os.ReadFile(filepath.Join(k.Credentials, "ca.crt"))
	if err != nil {
		return err
	}

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authorities)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	client := http.Client{Timeout: 30 * time.Second, Transport: transport}
	defer client.CloseIdleConnections()

	target := "https://" + k.Address + path
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))

	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	switch response.StatusCode {
	case http.StatusOK:
		err = json.NewDecoder(io.LimitReader(response.Body, 4<<20)).Decode(object)
	case http.StatusNotFound:
		err = errNoObject
	default:
		err = fmt.Errorf("%s; the pod's service account must be allowed to get it", response.Status)
	}

	if err != nil {
		return fmt.Errorf("GET %s: %w", target, err)
	}
	return nil
}
