//go:build unix

package rig

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/klamm/klamm/internal/client/health"
)

// Health returns the checks of klamm cluster health, which is told nothing but the brokers and a login.
func (s *Site) Health(ctx context.Context) (report health.Report, err error) {
	out, exit := s.Output(ctx, From("run-in-production.md", "cluster health", "-o", "json"))
	if err := json.Unmarshal([]byte(out), &report); err != nil {
		return nil, cmp.Or(exit, err)
	}
	if (exit == nil) != (report.Err() == nil) {
		return nil, fmt.Errorf("the exit code of health does not fit its checks: %v, %v", exit, report)
	}

	return report, nil
}

// Complaints returns the checks that are not ok.
func Complaints(report health.Report) (err error) {
	for _, k := range report {
		if k.Status != "ok" {
			err = errors.Join(err, fmt.Errorf("%s is %s: %s; try: %s", k.Check, k.Status, k.Detail, k.Try))
		}
	}

	return err
}
