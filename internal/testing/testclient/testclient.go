// Package testclient connects tests to a broker.
package testclient

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
)

// Connect returns a client of the broker at addr, which is closed when the test ends.
func Connect(t testing.TB, addr string, opts ...kgo.Opt) *client.Client {
	t.Helper()
	config, err := client.NewConfig(map[string]string{"bootstrap.servers": addr}, nil)
	if err != nil {
		t.Fatal(err)
	}
	cl, err := config.Connect(t.Context(), opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}
