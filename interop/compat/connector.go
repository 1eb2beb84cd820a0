//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/klamm/klamm/internal/cli/transcript"
)

const connectorMarker = "\nconnector.class="

// runConnectors has a worker validate the connector files on a page. Those that need no other system also run in guides.
func (t *trial) runConnectors(ctx context.Context, text string) error {
	if err := t.startNode(ctx, defaultBroker); err != nil {
		return err
	}

	for _, b := range transcript.Blocks(text) {
		if !strings.HasPrefix(b.Info, "properties") || !strings.Contains("\n"+b.Text, connectorMarker) {
			continue
		}
		if err := os.WriteFile("connector.properties", []byte(b.Text), 0o600); err != nil {
			return err
		}

		// A refusal is compared too: a missing server or file must stay the only complaint.
		out, _ := shell(ctx, "klamm connect create connector.properties --dry-run 2>&1")
		t.got[fmt.Sprint("line ", b.Line+1)] = transcript.Normal(neutral(out))
	}
	return nil
}
