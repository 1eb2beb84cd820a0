package cli

import (
	"testing"

	"github.com/klamm/klamm/internal/cli/app"
)

func TestNoOpenNodeIsPrintedForASecureCluster(t *testing.T) {
	t.Parallel()
	secure := startDeclaredCluster(t)

	// This client uses the only listener without a login.
	mixed := startOpenCluster(t,
		"listeners=PLAINTEXT://127.0.0.1:0,USERS://localhost:0",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT",
		"listener.name.users.sasl.enabled.mechanisms=SCRAM-SHA-512")

	for _, c := range []declaredCluster{secure, mixed} {
		if out := c.expect(app.ExitRefused, "", "node add 4 --print-config 10.0.0.4:9092", "klamm init --secure"); out != "" {
			t.Errorf("it printed\n%s", out)
		}
	}
}
