package grow

import "github.com/prometheus/client_golang/prometheus"

// collector exports the growths for which this broker is responsible, so that each topic has one series in the cluster.
type collector struct {
	engine *Engine
	held   *prometheus.Desc
}

func newCollector(e *Engine) collector {
	const help = "New partitions of the topic that show no records to consumers yet."
	return collector{engine: e, held: prometheus.NewDesc("klamm_topic_held_partitions", help, []string{"topic"}, nil)}
}

// Describe implements prometheus.Collector.
func (c collector) Describe(to chan<- *prometheus.Desc) { to <- c.held }

// Collect implements prometheus.Collector.
func (c collector) Collect(to chan<- prometheus.Metric) {
	s := c.engine.state.Load()
	if s == nil {
		return
	}

	for id := range s.growing {
		if t := s.image.TopicByID(id); t.Growth.KeepsOrder() && t.FirstLeader() == c.engine.cfg.NodeID {
			to <- prometheus.MustNewConstMetric(c.held, prometheus.GaugeValue, float64(len(t.Growth.Held)), t.Name)
		}
	}
}
