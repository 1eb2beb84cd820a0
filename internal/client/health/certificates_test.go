package health

import (
	"crypto/x509"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/client"
)

func TestACertificateThatExpiresSoonIsAWarning(t *testing.T) {
	broker := httptest.NewTLSServer(nil)
	defer broker.Close()
	config, err := client.NewConfig(map[string]string{"security.protocol": "SSL", "enable.ssl.certificate.verification": "false"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := config.FirstToExpire(t.Context(), broker.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}

	for days, want := range map[int]string{31: "", 1: "of broker 7 expires on", -1: "of broker 7 expired on"} {
		now := broker.Certificate().NotAfter.AddDate(0, 0, -days)
		got := judgeCertificates([]int32{7}, []*x509.Certificate{certificate}, now)
		if (len(got) == 0) != (want == "") || want != "" && (got[0].Status != StatusWarning || !strings.Contains(got[0].Detail, want)) {
			t.Errorf("%d days before the end: %+v, want %q", days, got, want)
		}
	}
}
