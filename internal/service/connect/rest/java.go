package rest

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
)

// JavaTimeout limits a request that may have to start Java's worker.
const JavaTimeout = time.Minute

// caller implements herder.Caller.
type caller struct {
	login   *access.Caller // nil without logins
	patient context.Context
}

// AdmitToJava implements herder.Caller. A plugin can read every file and secret of the worker, and beside a node also
// the logs of all topics. So it takes the right that could grant all others.
func (c caller) AdmitToJava(ctx context.Context, reason string) error {
	if c.login == nil {
		return nil
	}

	allowed, err := c.login.AllowedOnCluster(ctx, kmsg.ACLOperationAlter)
	if err != nil || allowed {
		return err
	}

	return errorf(http.StatusForbidden, "The connector runs in Java because %s. Klamm's file guards do not apply there, so "+
		"only an administrator may configure it, and %s lacks the right to alter the cluster. Ask an administrator.",
		reason, cmp.Or(c.login.Name, "this user"))
}

// Patient implements herder.Caller.
func (c caller) Patient() context.Context { return c.patient }

// InstalledPlugins is like Plugins, and adds the Java plugins of a worker whose classes Klamm lacks. It needs no JVM.
func InstalledPlugins(w *spec.Worker, all bool) ([]Plugin, error) {
	plugins := Plugins(w.Connectors, all)

	installed, err := w.Installation()
	if err != nil {
		return plugins, err
	}

	kinds := []string{"source", "sink"}
	if all {
		kinds = append(kinds, "converter", "header_converter", "transformation", "predicate")
	}

	for _, class := range installed.Index.Classes() {
		kind := string(class.Kind)
		known := slices.ContainsFunc(plugins, func(p Plugin) bool { return p.Class == class.Name && p.Type == kind })
		if !known && slices.Contains(kinds, kind) {
			plugins = append(plugins, Plugin{Class: class.Name, Type: kind, Version: class.Version, Runtime: store.RuntimeJava})
		}
	}

	return plugins, nil
}
