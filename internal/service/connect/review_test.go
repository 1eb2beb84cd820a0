package connect_test

import (
	"context"
	"errors"
	"io/fs"
	"strings"
	"testing"

	sdk "github.com/klamm/klamm/connect"
)

// checkedSink is a sink whose check has the result that its key "target" names.
type checkedSink struct{ sink }

func (checkedSink) Check(_ context.Context, env sdk.Env) error {
	if !env.DryRun {
		return errors.New("this is no dry run")
	}

	return map[string]error{
		"refusing": errors.New("the login " + env.Config.String("pin") + " is wrong"),
		"down":     sdk.Retriable(errors.New("no answer")),
		"missing":  fs.ErrNotExist,
	}[env.Config.String("target")]
}

func TestCreatingAndValidatingRefuseWhatTheOtherSystemRefusesButNoOutage(t *testing.T) {
	c := newCluster(t, checkedSink{sink{put: func(sdk.SinkEnv, []sdk.Record) error { return nil }}})
	w := c.start()

	for target, isRefused := range map[string]bool{"refusing": true, "down": false, "missing": false, "up": false} {
		config := `{"name":"s","connector.class":"Sink","topics":"in","pin":"hunter22","target":"` + target + `"}`
		for _, request := range []string{"PUT /connector-plugins/Sink/config/validate ", "PUT /connectors/s/config "} {
			got := w.do(request + config)
			if strings.Contains(got, "the login [hidden] is wrong") != isRefused || strings.Contains(got, "hunter22") {
				t.Errorf("%s with the target %s gives %.300s", request, target, got)
			}
		}
	}
}
