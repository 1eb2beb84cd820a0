package services

import (
	"context"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/kafka/incarnation"
)

const (
	// restoreInterval is how often a service that runs alone asks whether the cluster was restored.
	restoreInterval = time.Second
	// askTimeout limits one such request.
	askTimeout = 5 * time.Second
)

// followRestores outdates the service whenever a restore of the cluster begins, until ctx ends. Its successor finds
// that the topics serve nobody, and waits. So it is ready as soon as the restore ends.
func (i *Instance) followRestores(ctx context.Context) {
	await := i.env.AwaitIncarnation
	if await == nil {
		await = i.pollIncarnation
	}

	var known *incarnation.Info
	var latest string // the id of the latest restore
	for {
		now, err := await(ctx, known)
		if err != nil {
			return
		}

		wasRestoring := i.restoring.Swap(now.Restoring)
		if known != nil && now.Replaces(latest) && !i.Kind.Stateless {
			i.env.Logger.Info("a restore has replaced the cluster's topics, so the service starts again",
				"event", "service_reloading", "incarnation", now.ID)
			i.life.Load().outdate()
		}
		if now.ID != "" {
			latest = now.ID
		}
		known = &now

		if now.Restoring != wasRestoring {
			i.Health.Check(ctx)
		}
	}
}

// pollIncarnation is service.Env.AwaitIncarnation for any cluster. It fails at once for a service that can connect only
// with the logins of its users.
func (i *Instance) pollIncarnation(ctx context.Context, known *incarnation.Info) (incarnation.Info, error) {
	config, err := i.clientConfig()
	if err != nil {
		return incarnation.Info{}, err
	}

	for {
		// The service's health reports failures. A new client finds a new cluster at the same address.
		if now, err := pollWhileConnected(ctx, config, known); err == nil {
			return now, nil
		}
		if !client.Sleep(ctx, restoreInterval) {
			return incarnation.Info{}, ctx.Err()
		}
	}
}

func pollWhileConnected(ctx context.Context, config *client.Config, known *incarnation.Info) (incarnation.Info, error) {
	cl, err := config.Connect(ctx)
	if err != nil {
		return incarnation.Info{}, err
	}
	defer cl.Close()

	for {
		limited, cancel := context.WithTimeout(ctx, askTimeout)
		now, err := incarnation.Fetch(limited, cl)
		cancel()
		if err != nil || known == nil || now != *known {
			return now, err
		}

		if !client.Sleep(ctx, restoreInterval) {
			return now, ctx.Err()
		}
	}
}
