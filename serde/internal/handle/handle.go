// Package handle gives the packages below serde the client inside a serde.Registry, which keeps it out of the public API.
package handle

import "github.com/klamm/klamm/internal/data/registryclient"

// Client returns the client of a *serde.Registry. Package serde sets it.
var Client func(registry any) *registryclient.Client
