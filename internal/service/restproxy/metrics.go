package restproxy

import "github.com/prometheus/client_golang/prometheus"

// metrics count records.
type metrics struct {
	produced, failed, delivered prometheus.Counter
}

// newMetrics registers the proxy's metrics. registry may be nil.
func newMetrics(registry prometheus.Registerer, instances, streams *quota) metrics {
	records := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "klamm_rest_records_total",
		Help: "Records that the REST proxy has produced, has failed to produce, or has delivered to clients.",
	}, []string{"result"})
	openInstances := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "klamm_rest_consumer_instances",
		Help: "Consumer instances of the REST proxy.",
	}, instances.used)
	openStreams := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "klamm_rest_streams",
		Help: "Open event streams, WebSockets and streams of v3's produce.",
	}, streams.used)

	if registry != nil {
		registry.MustRegister(records, openInstances, openStreams)
	}
	return metrics{
		produced:  records.WithLabelValues("produced"),
		failed:    records.WithLabelValues("failed"),
		delivered: records.WithLabelValues("delivered"),
	}
}
