// Package advertise lets nodes report other feature levels than their cluster has. Clients then take them for Apache Kafka, or
// for an older release.
package advertise

import (
	"context"
	"log/slog"
	"sync"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// firstWithFeatures is the first version of ApiVersions that has feature levels.
const firstWithFeatures = 3

// Levels is a node.Interceptor. The zero value changes nothing.
type Levels struct {
	byFeature sync.Map
}

// Set makes the nodes report a level from now on.
func (l *Levels) Set(feature string, level int16) { l.byFeature.Store(feature, level) }

// Over implements node.Interceptor.
func (l *Levels) Over(t rpc.Table, _ func(wire.UUID) string, _ *slog.Logger) rpc.Table {
	return table{t, l}
}

type table struct {
	rpc.Table
	levels *Levels
}

// Lookup implements rpc.Table.
func (t table) Lookup(listener string, key int16) *rpc.API {
	api := t.Table.Lookup(listener, key)
	if api == nil || key != new(wire.ApiVersionsRequest).Key() {
		return api
	}

	changed := *api
	changed.Handle = func(ctx context.Context, c *rpc.Call, r *rpc.Reply) {
		start := len(r.Buf)
		api.Handle(ctx, c, r)

		if version := c.Header.Version; version >= firstWithFeatures && version <= api.Max && len(r.Buf) > start {
			r.Buf = append(r.Buf[:start], t.levels.rewrite(r.Buf[start:], version)...)
		}
	}
	return &changed
}

func (l *Levels) rewrite(body []byte, version int16) []byte {
	var response wire.ApiVersionsResponse
	d := wire.NewDecoder(body)
	response.Decode(&d, version)

	for i, f := range response.FinalizedFeatures {
		if level, ok := l.byFeature.Load(f.Name); ok {
			response.FinalizedFeatures[i].MinVersionLevel = level.(int16)
			response.FinalizedFeatures[i].MaxVersionLevel = level.(int16)
		}
	}
	return response.Append(nil, version)
}
