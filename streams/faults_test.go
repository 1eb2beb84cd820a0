package streams_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/streams"
)

func TestAPolicyViolationEndsTheApplication(t *testing.T) {
	c := startCluster(t)
	if _, err := c.broker.Inject(klamm.Fault{API: "Produce", Topic: "word-counts", Error: "POLICY_VIOLATION"}); err != nil {
		t.Fatal(err)
	}
	c.write(10)

	config := c.config()
	app, err := streams.New(wordCount(), config)
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	if err := app.Run(ctx); !errors.Is(err, kerr.PolicyViolation) || !strings.Contains(err.Error(), "write to topic") {
		t.Errorf("got %v", err)
	}
}
