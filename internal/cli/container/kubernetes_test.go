package container

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// fakeKubernetes answers with the objects by their paths. An object that is a number is an HTTP status.
func fakeKubernetes(t *testing.T, objects map[string]any) Kubernetes {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch object := objects[r.URL.Path].(type) {
		case string:
			fmt.Fprint(w, object)
		case int:
			w.WriteHeader(object)
		default:
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(server.Close)

	k := Kubernetes{Address: server.Listener.Addr().String(), Credentials: t.TempDir()}
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for name, content := range map[string][]byte{"token": []byte("t"), "ca.crt": authority} {
		if err := os.WriteFile(filepath.Join(k.Credentials, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return k
}

func TestARestartMayNotStopASecondNode(t *testing.T) {
	const (
		set    = `{"metadata": {"annotations": {"checksum/pods": "old"}}, "spec": {"replicas": 3}}`
		status = `"status": {"conditions": [{"type": "Ready", "status": "True"}]}}`
		ready  = `{` + status
		ending = `{"metadata": {"deletionTimestamp": "2027-01-01T00:00:00Z"}, ` + status
		down   = `{"status": {"conditions": [{"type": "Ready", "status": "False"}]}}`
	)

	for name, c := range map[string]struct {
		set      any
		pods     [3]any
		checksum string
		want     string
	}{
		"the first installation":       {},
		"all are ready":                {set: set, pods: [3]any{ready, ready, ready}},
		"the pods stay":                {set: set, pods: [3]any{down, ready, ready}, checksum: "old"},
		"the first to restart is down": {set: set, pods: [3]any{ready, ready, down}},
		"another one is down":          {set: set, pods: [3]any{down, ready, ready}, want: "k-1 is not ready"},
		"another one is missing":       {set: set, pods: [3]any{ready, nil, ready}, want: "would stop k-3"},
		"another one is ending":        {set: set, pods: [3]any{ending, ready, ready}, want: "k-1 is not ready"},
		"no right to the set":          {set: http.StatusForbidden, want: "403"},
		"no right to a pod":            {set: set, pods: [3]any{ready, ready, http.StatusForbidden}, want: "403"},
	} {
		objects := map[string]any{"/apis/apps/v1/namespaces/shop/statefulsets/k": c.set}
		for i, pod := range c.pods {
			objects[fmt.Sprint("/api/v1/namespaces/shop/pods/k-", i+1)] = pod
		}

		err := fakeKubernetes(t, objects).CheckRestart(t.Context(), "shop", "k", c.checksum)
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}
