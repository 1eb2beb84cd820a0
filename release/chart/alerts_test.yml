# For release/test-chart-alerts: the release shop in the namespace kafka has three nodes and Connect.
rule_files: [rules.yml]

tests:
  - name: pods that are replaced within five minutes are not missing
    interval: 1m
    input_series:
      - {series: 'up{job="klamm", namespace="kafka", instance="shop-1"}', values: 1x20}
      - {series: 'up{job="klamm", namespace="kafka", instance="shop-2"}', values: 1x20}
      - {series: 'up{job="klamm", namespace="kafka", instance="shop-3"}', values: 1x9 stale _x3 1x6}
      - {series: 'up{job="klamm-services", namespace="kafka", instance="shop-connect-a"}', values: 1x9 stale}
      - {series: 'up{job="klamm-services", namespace="kafka", instance="shop-connect-b"}', values: _x14 1x6}
    promql_expr_test:
      - expr: max_over_time(ALERTS{alertname="KlammPodsMissing", alertstate="firing"}[20m])
        eval_time: 20m
        exp_samples: []

  - name: no other pod stands in for a node
    interval: 1m
    input_series:
      - {series: 'up{job="klamm", namespace="kafka", instance="shop-1"}', values: 1x20}
      - {series: 'up{job="klamm", namespace="kafka", instance="shop-2"}', values: 1x20}
      - {series: 'up{job="klamm", namespace="kafka", instance="shop-3"}', values: 1x9 stale}
      - {series: 'up{job="klamm-detail", namespace="kafka", instance="shop-1"}', values: 1x20}
      - {series: 'up{job="klamm", namespace="kafka", instance="shop-test-3"}', values: 1x20}
      - {series: 'up{job="klamm", namespace="other", instance="shop-3"}', values: 1x20}
      - {series: 'up{job="klamm-services", namespace="kafka", instance="shop-connect-a"}', values: 1x20}
    promql_expr_test:
      - expr: &critical sum by (component) (ALERTS{alertname="KlammPodsMissing", alertstate="firing", severity="critical"})
        eval_time: 15m
        exp_samples:
          - {labels: '{component="node"}', value: 1}

  - name: all pods are gone
    interval: 1m
    input_series:
      - {series: 'up{job="klamm", namespace="kafka", instance="shop-1"}', values: 1x9 stale}
      - {series: 'up{job="klamm", namespace="kafka", instance="shop-2"}', values: 1x9 stale}
      - {series: 'up{job="klamm", namespace="kafka", instance="shop-3"}', values: 1x9 stale}
      - {series: 'up{job="klamm-services", namespace="kafka", instance="shop-connect-a"}', values: 1x9 stale}
    promql_expr_test:
      - expr: *critical
        eval_time: 15m
        exp_samples:
          - {labels: '{component="node"}', value: 1}
          - {labels: '{component="connect"}', value: 1}
