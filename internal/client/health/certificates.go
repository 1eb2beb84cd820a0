package health

import (
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
)

// expiryNotice is how long before a certificate expires the check warns. A node's log begins to warn at the same time.
const expiryNotice = 30 * 24 * time.Hour

// checkCertificates looks for brokers whose certificates expire soon. It returns nothing if there are none.
func (s *Cluster) checkCertificates(ctx context.Context, cl *client.Client, brokers []int32) []Result {
	certificates, missed := askEach(ctx, brokers, func(ctx context.Context, id int32) (*x509.Certificate, error) {
		i := slices.IndexFunc(s.Members, func(m Member) bool { return m.ID == id })
		return cl.Config.FirstToExpire(ctx, s.Members[i].Addr())
	})

	return missed.qualify(Certificates, judgeCertificates(brokers, certificates, cl.Now())...)
}

// judgeCertificates takes the certificate of each broker, which is nil if it has none.
func judgeCertificates(brokers []int32, certificates []*x509.Certificate, now time.Time) []Result {
	first, count := -1, 0
	for i, c := range certificates {
		if c == nil || c.NotAfter.Sub(now) >= expiryNotice {
			continue
		}
		count++
		if first < 0 || c.NotAfter.Before(certificates[first].NotAfter) {
			first = i
		}
	}
	if first < 0 {
		return nil
	}
	c, verb := certificates[first], "expires"
	if c.NotAfter.Before(now) {
		verb = "expired"
	}
	detail := fmt.Sprintf("the certificate %s of broker %d %s on %s",
		c.Subject, brokers[first], verb, c.NotAfter.UTC().Format("2006-01-02 15:04 UTC"))
	if count > 1 {
		detail += fmt.Sprintf("; %s in all need a new one", humanize.Count(count, "broker"))
	}
	return []Result{{Certificates, StatusWarning, detail, "renew the certificate in the broker's ssl.keystore.location"}}
}
