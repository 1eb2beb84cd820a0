package spec

import (
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
)

func TestConnectorsListenOnlyOnLoopbackAndWhereTheWorkerAllows(t *testing.T) {
	w, err := ParseWorker(map[string]string{keyAllowedListeners: "0.0.0.0:514, [2001:db8::1]:4318"}, "", nil)
	if err != nil {
		t.Fatal(err)
	}
	env := (&Connector{Worker: w, trusted: true}).Env(0, slog.New(slog.DiscardHandler))

	for address, allowed := range map[string]bool{
		"127.0.0.1:1": true, "[::1]:1": true, "0.0.0.0:514": true, "[2001:db8::1]:4318": true,
		"0.0.0.0:515": false, "[::]:514": false, "192.0.2.1:514": false,
	} {
		if err := env.CheckListener(netip.MustParseAddrPort(address)); (err == nil) != allowed {
			t.Errorf("%s: got %v", address, err)
		}
	}

	_, err = ParseWorker(map[string]string{keyAllowedListeners: "example.com:514"}, "", nil)
	if !strings.Contains(fmt.Sprint(err), "expected IP addresses") {
		t.Errorf("with a host name: got %v", err)
	}
}
