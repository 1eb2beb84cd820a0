package herder

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/service/connect/java"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
)

// Caller is the sender of a request, as far as Java's worker needs more of it.
type Caller interface {
	// AdmitToJava returns an error unless the caller may configure a connector that runs in Java for a reason.
	AdmitToJava(ctx context.Context, reason string) error
	// Patient returns the request's context with enough time for a JVM to start.
	Patient() context.Context
}

type callerKey struct{}

// WithCaller returns the context for a request. Without one, a request comes from the worker's own user.
func WithCaller(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

func admitToJava(ctx context.Context, reason string) error {
	if c, ok := ctx.Value(callerKey{}).(Caller); ok {
		return c.AdmitToJava(ctx, reason)
	}

	return nil
}

// patient returns the context for the rest of a request that may have to start a JVM.
func patient(ctx context.Context) context.Context {
	if c, ok := ctx.Value(callerKey{}).(Caller); ok {
		return WithCaller(c.Patient(), c)
	}

	return ctx
}

// placement is the runtime for a configuration that is about to be stored. It is found beforehand, because Java's worker
// may take long, and the config topic cannot wait for it.
type placement struct {
	runtime  store.Runtime
	config   map[string]string
	fromJava bool // the caller may replace a configuration that runs in Java
}

// place finds the runtime for the next configuration of a connector.
func (h *Herder) place(ctx context.Context, name string, next edit) (p placement, err error) {
	snapshot, err := h.configs.Sync(ctx)
	if err != nil {
		return p, err
	}
	if p.config, err = h.edited(snapshot, name, next); err != nil {
		return p, err
	}

	// Another class could show the stored secrets as ordinary values.
	if stored := snapshot[name]; stored.InJava() {
		if err := admitToJava(ctx, stored.Runtime.Reason); err != nil {
			return p, err
		}
		p.fromJava = true
	}

	release, err := ChargeConfig(ctx, p.config)
	if err != nil {
		return p, err
	}
	defer release()

	p.runtime.Name = store.RuntimeKlamm
	validation, err := h.ValidateInJava(ctx, p.config)

	// Operators send the same configuration again and again, and what is stored keeps running.
	if validation == nil && err == nil && !maps.Equal(snapshot[name].Config, p.config) {
		_, err = h.Review(ctx, p.config)
	}

	if validation != nil {
		p.runtime, err = validation.Runtime, validation.Err()

		stored := snapshot[name]
		if spec.IsIcebergSink(p.config) {
			p.runtime.Control = stored.Runtime.Control
		}

		moves := stored.Runtime.Name == store.RuntimeKlamm || ranHere(stored)
		p.runtime.Moved = moves || stored.Runtime.Moved && !maps.Equal(stored.Config, p.config)

		if builtIn, missing := h.o.Worker.Find(strings.TrimSpace(p.config["connector.class"])); moves && missing == nil {
			err = errors.Join(err, validation.CompareDefaults(builtIn.Definition().Keys, p.config))
		}
	}

	if _, isInvalid := errors.AsType[*connect.KeyError](err); isInvalid {
		return p, invalid(err)
	}
	return p, err
}

// covers returns an error if another request has changed the connector in a way that the placement has not seen.
func (p placement) covers(stored store.Connector, config map[string]string) error {
	if stored.InJava() && !p.fromJava || p.runtime.Name == store.RuntimeJava && !maps.Equal(config, p.config) {
		return errorf(http.StatusConflict, "Connector %s was changed by another request; try again.", config["name"])
	}

	return nil
}

// ValidateInJava has Java's worker check a configuration. It returns nil if the connector does not need Java. What can be
// refused without a JVM is an error that joins a *connect.KeyError for each problem.
func (h *Herder) ValidateInJava(ctx context.Context, config map[string]string) (v *java.Validation, err error) {
	previous := h.previous(config)
	reason, err := h.o.Worker.JavaReasonAfter(previous, config)
	if reason == "" {
		return nil, err
	}

	// A validation runs the plugin's code too.
	if err := admitToJava(ctx, reason); err != nil {
		return nil, err
	}
	if err := cmp.Or(h.o.Worker.CheckForJava(config), h.o.Worker.CheckApacheSink(previous, config)); err != nil {
		return nil, err
	}

	// A plugin may log in with the secrets, so a configuration that a user has read and edited needs the stored ones.
	config = maps.Clone(config)
	if stored := h.configs.Snapshot()[config["name"]]; stored.Config["connector.class"] == config["connector.class"] {
		h.o.Worker.Mask(stored).Restore(config, stored.Config)
	}

	err = h.UseJava(ctx, func(ctx context.Context, api *java.API) (err error) {
		v, err = api.Validate(ctx, config)
		return err
	})
	if err != nil {
		return nil, err
	}

	v.Runtime.Reason = reason
	return v, nil
}

// previous returns the connector that a configuration replaces, or zero.
func (h *Herder) previous(config map[string]string) store.Connector {
	stored, exists := h.configs.Snapshot()[config["name"]]
	switch {
	case exists && stored.Runtime.Name == "" && ranHere(stored):
		stored.Runtime.Name = store.RuntimeKlamm
	case !exists && h.o.Mode == Standalone && h.o.Worker.SuitsApacheSink(config):
		// A standalone worker stores nothing, so its file may have run in Java until this start.
		stored.Config = config
	}

	return stored
}

// ranHere reports whether Klamm's worker has made the tasks of a connector.
func ranHere(c store.Connector) bool { return len(c.Tasks) > 0 && isTaskOf(c.Config, c.Tasks[0]) }

// adopt sends a connector to Java if its runtime is open and Java has its plugins. That happens after a takeover from
// Java's workers. It reports whether it has done so; the job then starts again.
func (h *Herder) adopt(ctx context.Context, c store.Connector) (bool, error) {
	if c.Runtime.Name != "" || ranHere(c) {
		return false, nil
	}

	reason, err := h.o.Worker.JavaReasonAfter(c, c.Config)
	if reason == "" {
		return false, err
	}

	// It is not validated, because the other system need not be up for a takeover.
	err = h.UseJava(ctx, func(ctx context.Context, api *java.API) (err error) {
		c.Runtime, err = api.Inspect(ctx, c.Config)
		return err
	})
	if err != nil {
		return false, err
	}
	c.Runtime.Reason = reason

	err = h.update(ctx, func(snapshot store.Snapshot) ([]store.Record, error) {
		if now := snapshot[c.Name]; now.Runtime.Name != "" || !maps.Equal(now.Config, c.Config) {
			return nil, errChanged
		}
		return []store.Record{c.Record()}, nil
	})
	return err == nil, err
}
