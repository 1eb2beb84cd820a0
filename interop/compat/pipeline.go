//go:build linux

package main

import (
	"context"
	"os"
	"strings"

	"github.com/rogpeppe/go-internal/txtar"
)

// runPipeline runs a file of the folder pipelines. A section called "step NAME" is a script whose standard output is
// compared, and any other section is a file.
func (t *trial) runPipeline(ctx context.Context, text string) error {
	if err := t.startNode(ctx, defaultBroker, noExpiry...); err != nil {
		return err
	}

	for _, section := range txtar.Parse([]byte(text)).Files {
		if strings.HasPrefix(section.Name, "step ") {
			t.got[section.Name] = outcome(shell(ctx, string(section.Data)))
		} else if err := os.WriteFile(section.Name, section.Data, 0o600); err != nil {
			return err
		}
	}
	return nil
}
