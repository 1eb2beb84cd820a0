package spec

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// keyAllowedListeners lists the addresses beyond loopback on which connectors may listen.
const keyAllowedListeners = "allowed.listeners"

// allowsListener compares addresses exactly, so allowing 0.0.0.0 does not depend on the interfaces that the machine has.
func (w *Worker) allowsListener(address netip.AddrPort) bool {
	return slices.ContainsFunc(w.Config.List(keyAllowedListeners), func(element string) bool {
		allowed, _ := netip.ParseAddrPort(element) // checkAddresses has accepted it
		return allowed == address
	})
}

func checkAddresses(list string) error {
	for element := range strings.SplitSeq(list, ",") {
		element = strings.TrimSpace(element)
		if _, err := netip.ParseAddrPort(element); err != nil && element != "" {
			return fmt.Errorf("expected IP addresses with ports, such as 0.0.0.0:514 or [::]:514, not %q", element)
		}
	}
	return nil
}
