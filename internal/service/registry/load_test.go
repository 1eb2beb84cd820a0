package registry_test

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"time"
)

// BenchmarkLoad reports how much longer a new instance takes to read 100,000 versions than 10,000.
func BenchmarkLoad(b *testing.B) {
	sizes := []int{10_000, 100_000}
	var brokers []string
	for _, versions := range sizes {
		lines := make([]string, versions)
		for i := range lines {
			subject, version := fmt.Sprintf(`"subject":"topic-%d-value"`, i/10), fmt.Sprintf(`"version":%d`, i%10+1)
			text := fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"id","type":"long"},{"name":"text","type":"string"}]}`, i)
			lines[i] = fmt.Sprintf(`{"keytype":"SCHEMA",%s,%s,"magic":1} {%[1]s,%[2]s,"id":%d,"schema":%q}`, subject, version, i+1, text)
		}
		broker := startBroker(b).Addr()
		produce(b, broker, lines)
		brokers = append(brokers, broker)
	}
	var took [2]time.Duration
	for b.Loop() {
		for i, broker := range brokers {
			took[i] += load(b, broker, sizes[i])
		}
	}
	b.ReportMetric(took[0].Seconds()*1000/float64(b.N), "ms/10k")
	b.ReportMetric(took[1].Seconds()*1000/float64(b.N), "ms/100k")
	b.ReportMetric(float64(took[1])/float64(took[0]), "ratio")
}

func load(b *testing.B, broker string, lastID int) time.Duration {
	r, err := newRegistry(testEnv(map[string]string{"bootstrap.servers": broker}), nil)
	if err != nil {
		b.Fatal(err)
	}
	ctx, stop := context.WithCancel(b.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	wg.Go(func() { r.Run(ctx) })
	runtime.GC()
	began := time.Now()
	instance{t: b, registry: r}.want(fmt.Sprint("GET /schemas/ids/", lastID), "200")
	return time.Since(began)
}
