//go:build unix

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// compareOffsets waits until both workers have stored the same position for a variant. Only with a heartbeat does Debezium store one
// after a commit.
func compareOffsets(ctx context.Context, variant string, java, ours *worker) error {
	err := launcher.Retry(ctx, func() error {
		want, javaErr := java.offset(ctx, "java_"+variant)
		got, oursErr := ours.offset(ctx, "ours_"+variant)
		if err := errors.Join(javaErr, oursErr); err != nil {
			return err
		}

		for _, field := range []string{"file", "pos", "gtids", "server_id"} {
			if got[field] == nil || got[field] != want[field] {
				return fmt.Errorf("%s has the offset %v where Debezium has %v", variant, got, want)
			}
		}
		return nil
	})
	if err == nil {
		fmt.Println("ok offsets-" + variant)
	}
	return err
}

func (w *worker) offset(ctx context.Context, connector string) (map[string]any, error) {
	request, _ := http.NewRequestWithContext(ctx, "GET", w.url+"/connectors/"+connector+"/offsets", nil)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	var answer struct {
		Offsets []struct{ Offset map[string]any }
	}
	if err := json.NewDecoder(response.Body).Decode(&answer); err != nil || len(answer.Offsets) == 0 {
		return nil, errors.Join(err, fmt.Errorf("%s has no offset", connector))
	}
	return answer.Offsets[0].Offset, nil
}
