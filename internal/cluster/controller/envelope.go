package controller

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Seal puts a request into an envelope (KIP-590), by which a broker of a cluster asks the controller on another node.
func Seal(cluster string, q wire.Message, by Asker) *wire.EnvelopeRequest {
	h := wire.RequestHeader{RequestApiKey: q.Key(), RequestApiVersion: by.Version, ClientId: &by.ClientID}
	e := &wire.EnvelopeRequest{ClientHostAddress: []byte{}, Tags: &wire.Tags{Fields: []wire.Tag{{ID: tagged.AskingBroker, Data: binary.BigEndian.AppendUint32(nil, uint32(by.Broker))}, {ID: tagged.AskingCluster, Data: []byte(cluster)}}}}
	e.RequestData = q.Append(h.Append(nil, wire.RequestHeaderVersion(q.Key(), by.Version)), by.Version)
	if kind, name, ok := strings.Cut(by.Principal, ":"); ok {
		p := wire.DefaultPrincipalData{Type: kind, Name: name}
		e.RequestPrincipal = p.Append([]byte{0, 0}, 0) // after the version
	}
	if a, err := netip.ParseAddr(by.Address); err == nil {
		e.ClientHostAddress = a.AsSlice()
	}
	return e
}

// Unseal returns the request in an envelope, whose memory it shares, and who asks. The error is INCONSISTENT_CLUSTER_ID if the
// broker belongs to another cluster: a new one may have got the address that a controller of that cluster had.
func Unseal(cluster string, e *wire.EnvelopeRequest) (q wire.Message, by Asker, err error) {
	if of, ok := e.Tags.Field(tagged.AskingCluster); ok && string(of) != cluster {
		return nil, Asker{}, code.Errorf(code.InconsistentClusterId, "The broker that asks belongs to cluster %s, and this is a controller of cluster %s.", of, cluster)
	}
	h, body, err := wire.ReadHeader(e.RequestData)
	if err != nil {
		return nil, Asker{}, code.Errorf(code.InvalidRequest, "The header of the request in the envelope is not valid: %v.", err)
	}
	api, ok := wire.APIOf(h.Key)
	if !ok || h.Version < api.Min || h.Version > api.Max {
		return nil, Asker{}, code.Errorf(code.UnsupportedVersion, "This node does not know version %d of the request in the envelope, of type %d. Update it.", h.Version, h.Key)
	}
	q = wire.NewRequest(h.Key)
	d := wire.NewRequestDecoder(body)
	if q.Decode(&d, h.Version); d.Err() != nil {
		return nil, Asker{}, code.Errorf(code.InvalidRequest, "The request in the envelope is not valid: %v.", d.Err())
	}
	by = Asker{Version: h.Version, Broker: AnyReceiver, ClientID: strings.Clone(h.ClientID)}
	if data, ok := e.Tags.Field(tagged.AskingBroker); ok && len(data) == 4 {
		by.Broker = int32(binary.BigEndian.Uint32(data))
	}
	if len(e.RequestPrincipal) > 2 {
		var p wire.DefaultPrincipalData
		d := wire.NewDecoder(e.RequestPrincipal[2:])
		if p.Decode(&d, 0); d.Err() != nil {
			return nil, Asker{}, code.Errorf(code.PrincipalDeserializationFailure, "The principal in the envelope is not valid: %v.", d.Err())
		}
		by.Principal = p.Type + ":" + p.Name
	}
	if a, ok := netip.AddrFromSlice(e.ClientHostAddress); ok {
		by.Address = a.Unmap().String()
	}
	return q, by, nil
}

// SealResponse puts what the controller has answered to a request of the given key and version into an envelope.
func SealResponse(key, version int16, response wire.Message, at int64, err error) *wire.EnvelopeResponse {
	if err != nil {
		e := &wire.EnvelopeResponse{ErrorCode: int16(code.Of(err))}
		if m := code.Message(err); m != nil {
			e.Tags = wire.OneTag(tagged.ErrorMessage, []byte(*m))
		}
		return e
	}
	return &wire.EnvelopeResponse{
		ResponseData: response.Append(wire.AppendResponseHeader(nil, key, version, 0), version),
		Tags:         wire.OneTag(tagged.MetadataOffset, binary.BigEndian.AppendUint64(nil, uint64(at))),
	}
}

// UnsealResponse returns what SealResponse has put into an envelope. The response shares its memory.
func UnsealResponse(key, version int16, e *wire.EnvelopeResponse) (response wire.Message, at int64, err error) {
	if e.ErrorCode != 0 {
		if m, ok := e.Tags.Field(tagged.ErrorMessage); ok {
			return nil, 0, code.Errorf(code.Error(e.ErrorCode), "%s", m)
		}
		return nil, 0, code.Error(e.ErrorCode)
	}

	// The controller has committed the change, so its response must not be refused for its size.
	d := wire.NewStoredDecoder(e.ResponseData)
	new(wire.ResponseHeader).Decode(&d, wire.ResponseHeaderVersion(key, version))
	response = wire.NewResponse(key)
	if response.Decode(&d, version); d.Err() != nil {
		return nil, 0, fmt.Errorf("the response in the envelope is not valid: %w", d.Err())
	}
	if data, ok := e.Tags.Field(tagged.MetadataOffset); ok && len(data) == 8 {
		at = int64(binary.BigEndian.Uint64(data))
	}
	return response, at, nil
}
