package health

import (
	"net"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/client"
)

func TestACertificateThatExpiresSoonIsAWarning(t *testing.T) {
	broker := httptest.NewTLSServer(nil)
	defer broker.Close()
	config, err := client.NewConfig(map[string]string{"security.protocol": "SSL", "enable.ssl.certificate.verification": "false"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	addr := broker.Listener.Addr().(*net.TCPAddr)
	s := &Cluster{Members: []Member{{ID: 7, Host: addr.IP.String(), Port: int32(addr.Port)}}}
	for days, want := range map[int]string{31: "", 1: "of broker 7 expires on", -1: "of broker 7 expired on"} {
		now := broker.Certificate().NotAfter.AddDate(0, 0, -days)
		got := s.expiringCertificates(t.Context(), &client.Client{Config: config, Now: func() time.Time { return now }})
		if (len(got) == 0) != (want == "") || want != "" && (got[0].Status != StatusWarning || !strings.Contains(got[0].Detail, want)) {
			t.Errorf("%d days before the end: %+v, want %q", days, got, want)
		}
	}
}
