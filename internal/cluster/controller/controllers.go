package controller

import (
	"cmp"
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// registerController decides on the registration of a controller, which says where it can be reached and what it supports
// (KIP-919). The response is a *wire.ControllerRegistrationResponse.
func registerController(req *wire.ControllerRegistrationRequest) Decision {
	return func(img *metadata.Image, _ *Env) ([]metadata.Record, wire.Message, error) {
		resp := &wire.ControllerRegistrationResponse{}
		r := &wire.RegisterControllerRecord{ControllerId: req.ControllerId, IncarnationId: req.IncarnationId}
		var features []metadata.FeatureRange
		for _, f := range req.Features {
			features = append(features, metadata.FeatureRange{Name: f.Name, Min: f.MinSupportedVersion, Max: f.MaxSupportedVersion})
			r.Features = append(r.Features, wire.RegisterControllerRecordControllerFeature{Name: f.Name, MinSupportedVersion: f.MinSupportedVersion, MaxSupportedVersion: f.MaxSupportedVersion})
		}
		slices.SortStableFunc(r.Features, func(a, b wire.RegisterControllerRecordControllerFeature) int { return cmp.Compare(a.Name, b.Name) })
		if err := CheckFeatures(img, "Controller", req.ControllerId, features); err != nil {
			resp.ErrorCode, resp.ErrorMessage = int16(code.Of(err)), code.Message(err)
			return nil, resp, nil
		}
		for _, l := range req.Listeners {
			r.EndPoints = append(r.EndPoints, wire.RegisterControllerRecordControllerEndpoint{Name: l.Name, Host: l.Host, Port: l.Port, SecurityProtocol: l.SecurityProtocol})
		}
		return []metadata.Record{r}, resp, nil
	}
}

// unregisterController removes the registration of a controller. The response is a *wire.UnregisterControllerResponse.
func unregisterController(req *wire.UnregisterControllerRequest) Decision {
	return func(img *metadata.Image, _ *Env) ([]metadata.Record, wire.Message, error) {
		resp := &wire.UnregisterControllerResponse{}
		if !slices.ContainsFunc(img.Controllers(), func(c *wire.RegisterControllerRecord) bool { return c.ControllerId == req.ControllerId }) {
			err := code.Errorf(code.ControllerIdNotRegistered, "Controller %d is not registered.", req.ControllerId)
			resp.ErrorCode, resp.ErrorMessage = int16(code.Of(err)), code.Message(err)
			return nil, resp, nil
		}
		return []metadata.Record{&wire.UnregisterControllerRecord{ControllerId: req.ControllerId}}, resp, nil
	}
}
