package debug

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

const (
	// storeTimeout limits the check of a store from this machine.
	storeTimeout = 10 * time.Second
	storeWorks   = "writing, reading, listing and deleting work in "
)

// storeFindings collects what is wrong with a store, and the remedies for just that.
type storeFindings struct{ problems, remedies []string }

func (f *storeFindings) add(problem, remedy string) {
	f.problems = append(f.problems, strings.TrimSuffix(problem, "; "+remedy))
	if !slices.Contains(f.remedies, remedy) {
		f.remedies = append(f.remedies, remedy)
	}
}

func (f *storeFindings) check(name string) check {
	return check{name, bad, strings.Join(f.problems, "\n"), strings.Join(f.remedies, "\n")}
}

// checkConfiguredStore tries the store of a configuration from this machine, so that no node has to run.
func checkConfiguredStore(ctx context.Context, o objectstore.Options, file string) check {
	store, err := objectstore.Open(o)
	if err != nil {
		return check{"config_store", bad, err.Error(), "correct the rsm.config keys in " + file}
	}

	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()

	var found storeFindings
	for _, err := range objectstore.Check(ctx, store, fmt.Sprintf("checks/doctor-%d", time.Now().UnixNano())) {
		var remedy string
		if failed, ok := errors.AsType[*objectstore.Error](err); ok {
			remedy = failed.Remedy
		}
		found.add(err.Error(), cmp.Or(remedy, "check the store, and the rsm.config keys in "+file))
	}
	if found.problems != nil {
		return found.check("config_store")
	}
	return check{"config_store", ok, storeWorks + objectstore.Name(store), ""}
}

// checkStore has each broker try its store. It returns nothing if there is none, or if the client may not ask.
func checkStore(ctx context.Context, cl *client.Client) []check {
	status, err := tiers.Describe(ctx, cl, tiers.Options{Check: true})
	if err != nil || !status.Wanted() {
		return nil
	}

	var found storeFindings
	var stores []string
	for _, b := range status.Brokers {
		for _, f := range b.Checks {
			found.add(fmt.Sprintf("broker %d: %s", b.ID, f.Error),
				cmp.Or(f.Remedy, "check the store, and the rsm.config keys"))
		}
		switch {
		case b.Err != nil:
			found.add(fmt.Sprintf("broker %d does not say: %s", b.ID, b.Unknown), "klamm cluster health")
		case b.Ignored != "":
			found.add(fmt.Sprintf("broker %d has started without its store: %s", b.ID, b.Ignored),
				"correct the broker's file, and restart it")
		case b.Store == "":
			found.add(fmt.Sprintf("broker %d has no store, although the cluster uses tiered storage", b.ID),
				"give all brokers "+objectstore.KeyEnable+"=true and the same rsm.config keys")
		case !slices.Contains(stores, b.Store):
			stores = append(stores, b.Store)
		}
	}
	if unshared := status.Unshared(); unshared != "" {
		found.add(unshared, tiers.ShareRemedy)
	}

	if found.problems != nil {
		return []check{found.check("store")}
	}
	if len(stores) > 1 {
		return []check{{"store", warn, "the brokers name different stores: " + strings.Join(stores, ", "),
			"make sure that these are one and the same, or a new leader will not find the records"}}
	}

	checks := []check{{"store", ok, storeWorks + stores[0], ""}}
	if result := health.JudgeTiers(status, cl.Now()); result.Status != ok {
		checks = append(checks, check{"tiers", warn, result.Detail, "klamm cluster health"})
	}
	return checks
}
