version: 1

x-tiered: &tiered
  partitions: 2
  config:
    remote.storage.enable: true
    local.retention.ms: 5s

topics:
  shop.web: *tiered
  shop.orders: *tiered
  shop.public.orders:
    partitions: 2
  shop.balances:
    partitions: 2
    config:
      cleanup.policy: compact
      segment.ms: 10s
  receipts:
    partitions: 2
