package connect

import (
	"fmt"
	"net/netip"
)

// CheckListener returns an error unless the worker lets connectors listen on an address. Call it before listening on a configured
// one. Loopback is always allowed.
func (e Env) CheckListener(address netip.AddrPort) error {
	if address.Addr().IsLoopback() || e.AllowsListener != nil && e.AllowsListener(address) {
		return nil
	}
	return fmt.Errorf("connectors may not listen on %s: it is not loopback; "+
		"add it to the worker's klamm.connect.allowed.listeners", address)
}
