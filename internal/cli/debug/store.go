package debug

import (
	"context"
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
	// storePatience limits the check of a store from this machine.
	storePatience = 10 * time.Second
	storeWorks    = "writing, reading, listing and deleting work in "
)

// checkConfiguredStore tries the store of a configuration from this machine, so that no node has to run.
func checkConfiguredStore(ctx context.Context, o objectstore.Options, file string) check {
	try := "correct the rsm.config keys in " + file + ", or the store's policy"
	store, err := objectstore.Open(o)
	if err != nil {
		return check{"config_store", bad, err.Error(), try}
	}

	ctx, cancel := context.WithTimeout(ctx, storePatience)
	defer cancel()
	failures := objectstore.Check(ctx, store, fmt.Sprintf("checks/doctor-%d", time.Now().UnixNano()))
	if failures != nil {
		return check{"config_store", bad, strings.Join(client.Map(failures, error.Error), "\n"), try}
	}
	return check{"config_store", ok, storeWorks + objectstore.Name(store), ""}
}

// checkStore has each broker try its store. It returns nothing if there is none, or if the client may not ask.
func checkStore(ctx context.Context, cl *client.Client) []check {
	status, err := tiers.Describe(ctx, cl, tiers.Options{Check: true})
	if err != nil || !status.Enabled() {
		return nil
	}

	var failures, stores []string
	for _, b := range status.Brokers {
		for _, f := range b.Checks {
			failures = append(failures, fmt.Sprintf("broker %d: %s", b.ID, f.Error))
		}
		switch {
		case b.Err != nil:
			failures = append(failures, fmt.Sprintf("broker %d does not say: %s", b.ID, b.Unknown))
		case b.Store == "":
			failures = append(failures, fmt.Sprintf("broker %d has no store, although others have one", b.ID))
		case !slices.Contains(stores, b.Store):
			stores = append(stores, b.Store)
		}
	}

	if failures != nil {
		return []check{{"store", bad, strings.Join(failures, "\n"),
			"correct the rsm.config keys, or the store's policy"}}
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
